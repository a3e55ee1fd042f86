/**
 * Tests docs/bridges/opentofu.mjs against a secured cluster, using both the requests that OpenTofu sends and
 * invalid requests. `npm run clients` tests the bridge with OpenTofu itself.
 */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { connect } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, expect, it } from "vitest";
import { endAll, run, startFile, until } from "../cli/process.ts";
import { Cluster, statusOf } from "../e2e/cluster.ts";
import { freePorts } from "../support/ports.ts";
import { root } from "../support/root.ts";

const bridge = join(root, "docs/bridges/opentofu.mjs");
let cluster: Cluster;
let port: number;
/** Environment variables for connecting with the admin token. */
let access: Readonly<Record<string, string>>;
const states = (): string => join(cluster.directory, "states");

beforeAll(async () => {
  const edit = (yaml: string): string => yaml.replace("lockDelayMs: 5000", "lockDelayMs: 500");
  cluster = await Cluster.create({ inProcess: true, size: 1, edit });
  const inDirectory = (name: string): string => join(cluster.directory, name);
  await run(["cert", "--config", cluster.configPath]);
  const yaml = readFileSync(cluster.configPath, "utf8");
  writeFileSync(cluster.configPath, yaml.replace(/^(# )?security: .*$/m, "security: { tls: tls }"));
  for (const node of cluster.nodes) node.start();
  access = {
    HOLDFAST_ENDPOINTS: cluster.urls.join().replaceAll("http:", "https:"),
    HOLDFAST_CA: inDirectory("tls/ca.crt"),
    HOLDFAST_TOKEN_FILE: inDirectory("tls/admin.token"),
  };
  // With `--timeout`, the command waits until the nodes are listening.
  const args = [
    "token",
    "set",
    "tofu",
    "acquire:tofu/",
    "--to",
    inDirectory("tofu.token"),
    "--timeout",
    "1m",
  ];
  const created = await run(args, { environment: access });
  expect(created).toMatchObject({ code: 0 });
  mkdirSync(states());
  [port = 0] = await freePorts(1);
  const environment = { ...access, HOLDFAST_TOKEN_FILE: inDirectory("tofu.token") };
  startFile(process.execPath, [bridge, states(), String(port)], { environment });
  await until(async () => (await statusOf(`http://127.0.0.1:${port}/none`)) === 404);
});

afterAll(async () => {
  await endAll();
  await cluster.destroy();
});

interface BridgeResponse {
  readonly status: number | undefined;
  readonly body: string;
}

/**
 * Sends a request without normalizing its path. If `content-length` is given explicitly, the request is left
 * unfinished.
 */
function send(
  method: string,
  path: string,
  body = "",
  headers: Readonly<Record<string, string>> = {},
): Promise<BridgeResponse> {
  return new Promise((resolve, reject) => {
    const length =
      "transfer-encoding" in headers ? {} : { "content-length": String(Buffer.byteLength(body)) };
    const sent = request(
      { port, host: "127.0.0.1", method, path, headers: { ...length, ...headers } },
      (response) => {
        void text(response).then((body) => {
          resolve({ status: response.statusCode, body });
          sent.destroy();
        });
      },
    );
    sent.on("error", reject);
    sent.write(body);
    if (headers["content-length"] === undefined) sent.end();
  });
}

const lock = (path: string, ID: string): Promise<BridgeResponse> =>
  send("LOCK", path, JSON.stringify({ ID, Who: `${ID}@web3` }));
const unlock = (path: string, ID: string): Promise<BridgeResponse> =>
  send("UNLOCK", path, JSON.stringify({ ID }));
const write = (path: string, ID: string, state: string): Promise<BridgeResponse> =>
  send("POST", `${path}?ID=${ID}`, state);

it("the OpenTofu bridge accepts a state upload only from the run that holds the lock", async () => {
  const state = JSON.stringify({ serial: 1, name: "Größe ".repeat(100_000) });

  expect((await lock("/shop/prod", "ann")).status).toBe(200);
  // OpenTofu retries when a response is lost.
  expect((await lock("/shop/prod", "ann")).status).toBe(200);
  const rejected = await lock("/shop/prod", "bob");
  expect(rejected.status).toBe(409);
  expect(JSON.parse(rejected.body)).toMatchObject({ ID: "ann", Who: "ann@web3" });
  expect((await write("/shop/prod", "bob", "{}")).status).toBe(409);
  expect((await send("POST", "/shop/prod", "{}")).status).toBe(400);
  expect((await write("/shop/prod", "ann", state)).status).toBe(200);
  expect(await send("GET", "/shop/prod")).toEqual({ status: 200, body: state });

  expect((await unlock("/shop/prod", "bob")).status).toBe(409);
  expect((await unlock("/shop/prod", "ann")).status).toBe(200);
  expect((await write("/shop/prod", "ann", "{}")).status).toBe(409);
  expect((await lock("/shop/prod", "bob")).status).toBe(200);
  expect((await unlock("/shop/prod", "bob")).status).toBe(200);
  expect(await send("GET", "/shop/prod")).toEqual({ status: 200, body: state });
});

it("the OpenTofu bridge handles pipelined requests in order", async () => {
  const requests = [
    "LOCK /turns ann",
    "POST /turns?ID=ann ann",
    "UNLOCK /turns ann",
    "LOCK /turns bob",
    "POST /turns?ID=bob bob",
  ];
  const socket = connect(port, "127.0.0.1");
  for (const [i, line] of requests.entries()) {
    const [method, path, ID] = line.split(" ");
    const body = JSON.stringify({ ID });
    const connection = i === requests.length - 1 ? "close" : "keep-alive";
    const headers = `host: localhost\r\nconnection: ${connection}\r\ncontent-length: ${body.length}`;
    socket.write(`${method} ${path} HTTP/1.1\r\n${headers}\r\n\r\n${body}`);
  }

  expect((await text(socket)).match(/(?<=HTTP\/1.1 )\d+/g)).toEqual(requests.map(() => "200"));
  expect((await send("GET", "/turns")).body).toBe('{"ID":"bob"}');
});

it("the OpenTofu bridge rejects a state upload from a run whose lock was revoked", async () => {
  await lock("/taken", "ann");
  expect(await run(["revoke", "tofu/taken", "--reason", "hotfix"], { environment: access })).toMatchObject({
    code: 0,
  });

  expect((await write("/taken", "ann", "{}")).status).toBe(500);
  expect((await write("/taken", "ann", "{}")).status).toBe(409);
  // No other run may start until the revoked run unlocks, because the revoked run is still working.
  expect((await lock("/taken", "bob")).status).toBe(409);
  await unlock("/taken", "ann");
  await until(async () => (await lock("/taken", "bob")).status === 200);
});

it("the OpenTofu bridge reports the holder of a lock that was acquired outside OpenTofu", async () => {
  const args = ["acquire", "tofu/frozen", "--as", "freeze by ann", "--ttl", "1h"];
  expect(await run(args, { environment: access })).toMatchObject({ code: 0 });

  const { status, body } = await lock("/frozen", "bob");

  expect(status).toBe(409);
  expect(JSON.parse(body).Info).toContain("freeze by ann");
});

it("the OpenTofu bridge stores each state in its own file, even for paths with traversal or escapes", async () => {
  const paths = ["/a/b", "/a-b", "/a%2Fb", "/%2e%2e%2fa", "/../../c", "//[", "/"];
  for (const path of paths) {
    await lock(path, "ann");
    await write(path, "ann", path);
  }

  for (const path of paths.slice(0, 5)) expect((await send("GET", path)).body).toBe(path);
  const files = ["%252e%252e%252fa", "a%252Fb", "a%2Fb", "a-b", "c"].map((name) => `${name}.tfstate`);
  expect(readdirSync(states())).toEqual(expect.arrayContaining(files));
  expect(readdirSync(cluster.directory).filter((name) => name.endsWith(".tfstate"))).toEqual([]);
});

it("the OpenTofu bridge rejects invalid bodies and unknown hosts", async () => {
  const rejected = [
    await send("POST", "/big?ID=ann", "", { "content-length": "100000001" }),
    await send("POST", "/big?ID=ann", "{}", { "transfer-encoding": "chunked" }),
    await send("GET", "/shop/prod", "", { host: `evil.example:${port}` }),
    await send("LOCK", "/big", "no JSON"),
  ];

  expect(rejected.map(({ status }) => status)).toEqual([413, 413, 421, 500]);
});

it("the OpenTofu bridge never reports an unreadable state as missing", async () => {
  mkdirSync(join(states(), "broken.tfstate"));

  expect((await send("GET", "/broken")).status).toBe(500);
  expect((await startFile(process.execPath, [bridge, join(states(), "none")]).ended).code).not.toBe(0);
});
