/** The commands that contact members by themselves, against a TLS gateway in front of nodes that advertise HTTP. */
import { once } from "node:events";
import { createServer } from "node:http";
import { createServer as createSecureServer } from "node:https";
import type { AddressInfo, Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { authority, issued } from "../support/certificates.ts";
import { run } from "./process.ts";

const headers = { "holdfast-node": "n1", "holdfast-cluster": "c", "content-type": "application/json" };
/** The paths of the requests that have carried the access token. */
let seen: { secure: string[]; plain: string[] };
let [plainAddress, secureAddress] = ["", ""];

const plain = createServer((request, response) => {
  if ("holdfast-token" in request.headers) seen.plain.push(request.url ?? "");
  response.writeHead(200, { ...headers, "holdfast-node": "n3" }).end("{}");
});

const { certificate: cert, key } = issued("n1");
const secure = createSecureServer({ cert, key }, ({ url = "", headers: sent }, response) => {
  if ("holdfast-token" in sent) seen.secure.push(url);
  const members = ["n1", "n2"].map((id) => ({ id, http: `http://${plainAddress}`, role: "voter" }));
  const view = { clusterId: "c", node: "n1", revision: 1, members, configuration: { index: 1 }, items: [] };
  if (!url.includes("/backup")) response.writeHead(200, headers).end(JSON.stringify(view));
  else response.writeHead(307, { ...headers, location: `http://${plainAddress}${url}` }).end("{}");
});

async function listen(server: Server): Promise<string> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

beforeAll(async () => {
  [plainAddress, secureAddress] = await Promise.all([listen(plain), listen(secure)]);
});

afterAll(() => {
  for (const server of [plain, secure]) server.close().closeAllConnections();
});

test.each([
  "cluster status",
  "top --once",
  "cluster backup FILE --timeout 1s",
  "cluster add n3 --peer ADDRESS --http ADDRESS --dry-run",
])("`%s` sends its access token only over TLS", async (command) => {
  seen = { secure: [], plain: [] };
  const environment = {
    HOLDFAST_ENDPOINTS: secureAddress,
    HOLDFAST_CA: authority.certificate,
    HOLDFAST_TOKEN: "hft_secret",
  };
  const file = join(tmpdir(), `holdfast-${process.pid}.backup`);

  await run(command.replaceAll("ADDRESS", plainAddress).replace("FILE", file).split(" "), {
    environment,
    inProcess: false,
  });

  expect(seen.secure).toContain("/v1/cluster");
  expect(seen.plain).toEqual([]);
});
