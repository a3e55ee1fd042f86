// The counter of docs/tutorials/first-lock.md. GET reads it and POST sets it, over the socket counter.sock.
import { createServer } from "node:http";
import { text } from "node:stream/consumers";

let value = "0";
let highestFence = 0;

createServer(async (request, response) => {
  const body = await text(request);
  // Nothing is awaited below, so the check and the access are atomic.
  const fence = Number(request.headers["fence"] ?? 0);
  if (!(fence >= highestFence))
    return response.writeHead(409).end(`rejected: fencing token ${fence} is older than ${highestFence}\n`);
  // A read counts too. Otherwise an old holder could write between the new holder's read and its write.
  highestFence = fence;
  if (request.method !== "POST") return response.end(`${value}\n`);
  value = body;
  response.end(`wrote ${value}\n`);
}).listen("counter.sock", () => console.log("the counter is 0"));
