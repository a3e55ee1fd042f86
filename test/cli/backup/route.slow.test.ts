/** `holdfast cluster backup` on a host that cannot use the leader's advertised address. */
import { once } from "node:events";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { Cluster, holdfast } from "../../support/cluster.ts";
import { unreachableOrigin } from "../stub.ts";

let cluster: Cluster;
let follower: string;

beforeAll(async () => {
  cluster = await Cluster.start();
  const leader = await cluster.leader();
  const node = cluster.nodes.find((one) => one !== leader) ?? leader;
  await cluster.ready(node);
  follower = node.url;
});

afterAll(() => cluster.destroy());

/** Serves the follower under `/locks`, and makes its redirects lead nowhere. */
async function startGateway(isProxying: boolean, brokenDownloads = 0): Promise<string> {
  const nowhere = await unreachableOrigin();
  const server = createServer(({ url = "", headers }, response) => {
    if (!url.startsWith("/locks/")) return void response.writeHead(404).end();
    if (url.endsWith("/backup") && brokenDownloads-- > 0) return void response.destroy();
    if (!isProxying) delete headers["holdfast-pass-on"];
    request(follower + url.slice("/locks".length), { headers }, (message) => {
      if (message.statusCode === 307) message.headers.location = nowhere;
      message.pipe(response.writeHead(message.statusCode ?? 0, message.headers));
    }).end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/locks`;
}

const backUp = (name: string, endpoint: string) =>
  holdfast(["cluster", "backup", join(cluster.directory, name)], [endpoint]);

it("gets the leader's backup through a follower", async () => {
  const { code, stderr } = await backUp("proxied.backup", await startGateway(true));

  expect(code, stderr).toBe(0);
  expect(stderr).not.toContain("serves the backup");
});

it("gets the follower's own backup, with a warning, if the follower does not proxy", async () => {
  const result = await backUp("stale.backup", await startGateway(false));

  expect(result).toMatchObject({ code: 0, stderr: expect.stringContaining("serves the backup") });
});

it("names a wrong path in a node's address", async () => {
  const result = await backUp("stray.backup", `${follower}/anything`);

  expect(result).toMatchObject({ code: 69, stderr: expect.stringContaining("/anything responded with") });
});

it("retries a download that a failover interrupts", async () => {
  expect(await backUp("retried.backup", await startGateway(true, 2))).toMatchObject({ code: 0 });
});
