/**
 * Tests Redis clients on a secured cluster: TLS on every connection, including between nodes, and a token as
 * the password.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { Redis } from "ioredis";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { ClusterView } from "../../src/api/types.ts";
import { createAuthority, issue, memberUses, validFor } from "../../src/server/certs/issue.ts";
import { run } from "../cli/process.ts";
import { Cluster } from "../support/cluster.ts";
import { until } from "../support/wait.ts";
import { probe } from "../tools/chaos/probe.ts";

let cluster: Cluster;
const clients: Redis[] = [];
const validity = validFor(30, new Date());
/** A corporate CA that signs only the client-facing certificates. */
const company = createAuthority("company", validity);
const pathOf = (...path: readonly string[]): string => join(cluster.directory, ...path);
const countCas = `
  const tls = require("node:tls");
  const create = tls.createSecureContext;
  tls.createSecureContext = (options) => {
    if (options?.ca) console.error("parsed", String(options.ca).split("BEGIN").length - 1, "CAs");
    return create(options);
  };`;

beforeAll(async () => {
  cluster = await Cluster.create();
  await run(["cert", "--config", cluster.configPath]);
  const text = readFileSync(cluster.configPath, "utf8");
  writeFileSync(cluster.configPath, text.replace(/^(# )?security: .*$/m, "security: { tls: tls }"));
  writeFileSync(pathOf("company.crt"), company.certificate);
  writeFileSync(pathOf("count-cas.cjs"), countCas);
  const environment = {
    NODE_EXTRA_CA_CERTS: pathOf("company.crt"),
    NODE_OPTIONS: `--require ${JSON.stringify(pathOf("count-cas.cjs"))}`,
  };
  for (const node of cluster.nodes) node.start({ environment });
});

afterAll(async () => {
  for (const client of clients) client.disconnect();
  await cluster.destroy();
});

function clientOf(
  node: number,
  password?: string,
  ca = readFileSync(pathOf("tls", "ca.crt"), "utf8"),
): Redis {
  const url = (cluster.urls[node] as string).replace("http:", "rediss:");
  const client = new Redis(url, {
    tls: { ca },
    ...(password === undefined ? {} : { password }),
  });
  client.on("error", () => undefined);
  clients.push(client);
  return client;
}

const errorCodeOf = (reply: Promise<unknown>): Promise<string> =>
  reply.then(
    () => "none",
    (error: Error) => error.message.split(" ")[0] ?? "",
  );

test("a token grants Redis clients access to its key prefix on every node, until the token is deleted", async () => {
  const token = pathOf("jobs.token");
  const access = [
    "--endpoint",
    cluster.urls.map((url) => url.replace("http:", "https:")).join(","),
    "--ca",
    pathOf("tls", "ca.crt"),
    "--token-file",
    pathOf("tls", "admin.token"),
  ];
  const admin = clientOf(0, readFileSync(pathOf("tls", "admin.token"), "utf8").trim());
  expect(await admin.set("anything", "x", "PX", 60_000)).toBe("OK");
  const made = await run(["token", "set", "jobs", "acquire:jobs/", "--to", token, ...access]);
  expect(made).toMatchObject({ code: 0 });

  for (const node of [0, 1, 2]) {
    const client = clientOf(node, readFileSync(token, "utf8").trim());
    expect(await client.set(`jobs/${node}`, "x", "PX", 60_000, "NX")).toBe("OK");
    expect(await errorCodeOf(client.set("other", "x"))).toBe("NOPERM");
    expect(await errorCodeOf(client.get("anything"))).toBe("NOPERM");
  }
  const audited = /audit who=jobs token=(\w+) .*did=redis on="NOPERM .* status=403/;
  await until(() => cluster.nodes.some(({ stderr }) => audited.test(stderr)));
  await run(["token", "delete", "jobs", ...access]);

  expect(await errorCodeOf((clients[1] as Redis).get("jobs/0"))).toBe("NOAUTH");
  expect(await errorCodeOf(clientOf(1).get("jobs/0"))).toBe("NOAUTH");
});

test("proxying does not parse the default CAs, which would block the event loop", async () => {
  const token = readFileSync(pathOf("tls", "admin.token"), "utf8").trim();
  for (const node of [0, 1, 2]) expect(await clientOf(node, token).ping()).toBe("PONG");

  const counts = cluster.nodes.flatMap(({ stderr }) => stderr.match(/parsed \d+ CAs/g) ?? []);
  expect(new Set(counts)).toEqual(new Set(["parsed 1 CAs"]));
});

test("nodes proxy Redis clients even if the client-facing certificates are signed by a different CA", async () => {
  const token = readFileSync(pathOf("tls", "admin.token"), "utf8").trim();
  const both = `${company.certificate}\n${readFileSync(pathOf("tls", "ca.crt"), "utf8")}`;
  // The leader goes first, so that followers without an http.crt must trust one.
  const leaderId = (
    await probe<ClusterView>(
      `${cluster.urls[0]?.replace("http:", "https:")}/v1/cluster`,
      pathOf("tls"),
      60_000,
    )
  )?.leader;
  expect(cluster.nodes.map(({ id }) => id)).toContain(leaderId);
  for (const node of cluster.nodes.toSorted(
    (a, b) => Number(b.id === leaderId) - Number(a.id === leaderId),
  )) {
    const subject = { name: node.id, uris: [], hosts: ["127.0.0.1"], uses: memberUses };
    const { certificate, key } = issue(company, subject, validity);
    writeFileSync(pathOf("tls", node.id, "http.key"), key, { mode: 0o600 });
    writeFileSync(pathOf("tls", node.id, "http.crt"), certificate);
    node.signal("SIGHUP");
    await until(() => node.stderr.includes("tls-renewed"));
    for (const i of [0, 1, 2])
      expect(await clientOf(i, token, both).set(`mixed/${node.id}/${i}`, "x")).toBe("OK");
  }

  for (const node of [0, 1, 2])
    expect(await clientOf(node, token, company.certificate).set(`company/${node}`, "x")).toBe("OK");

  // The http.crt files expire long before the certificates that members present to each other.
  const endpoints = cluster.urls.join(",").replaceAll("http:", "https:");
  const access = ["--ca", pathOf("company.crt"), "--token-file", pathOf("tls", "admin.token")];
  const day = validity.to.toISOString().slice(0, 10);
  await until(async () => {
    const { stdout } = await run(["cluster", "status", "--endpoint", endpoints, ...access]);
    return stdout.split("\n").filter((line) => line.includes(day)).length === 3;
  });
});

test("a Redis client without TLS gets an error that suggests rediss://", async () => {
  const { port } = new URL(cluster.urls[1] as string);
  const socket = connect(Number(port), "127.0.0.1").end("*1\r\n$4\r\nPING\r\n");

  expect(await text(socket)).toMatch(/^-ERR .*rediss:\/\//);
});
