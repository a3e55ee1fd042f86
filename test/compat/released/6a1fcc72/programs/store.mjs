// Stores one report. PUT replaces it unless a higher fencing token has written. Check and write are atomic on one thread.
import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";

let kept = existsSync("report.json")
  ? JSON.parse(readFileSync("report.json", "utf8"))
  : { fence: 0, text: "" };

createServer(async (request, response) => {
  if (request.method !== "PUT") return response.end(JSON.stringify(kept));
  let text = "";
  for await (const part of request) text += part;
  const fence = Number(request.headers["fence"]);
  if (!(fence >= kept.fence))
    return response.writeHead(409).end(`fence ${fence} is older than ${kept.fence}`);
  kept = { fence, text };
  writeFileSync("report.new", JSON.stringify(kept));
  renameSync("report.new", "report.json");
  response.end("kept");
}).listen(Number(process.env["PORT"] ?? 8080), "127.0.0.1");
