/** Tests JWTs against one real node, whose issuer's keys are in a file. */
import { once } from "node:events";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { Redis } from "ioredis";
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from "vitest";
import { exportGithubToken } from "../../src/cli/github-token.ts";
import { createHoldfast } from "../../src/index.ts";
import { type CliResult, commandLine, run } from "../cli/process.ts";
import type { ClusterNode } from "../support/cluster.ts";
import { claimsAt, issuerConfig, Signer } from "../support/jwt.ts";
import { SecuredCluster } from "../support/secured-cluster.ts";
import { until } from "../support/wait.ts";

const signer = new Signer("first");
let secured: SecuredCluster;
let node: ClusterNode;

const path = (name: string): string => join(secured.cluster.directory, name);
const jwtWith = (changes: object = {}, by = signer): string =>
  by.sign({ ...claimsAt(Date.now()), exp: 4_000_000_000, ...changes });
const publish = (...signers: readonly Signer[]): void =>
  writeFileSync(path("jwks.json"), JSON.stringify({ keys: signers.map(({ jwk }) => jwk) }));

function runWith(jwt: string, ...args: readonly string[]): Promise<CliResult> {
  return run(args, { environment: { ...secured.environment(), HOLDFAST_TOKEN: jwt } });
}

async function queueOf(name: string): Promise<readonly unknown[]> {
  return JSON.parse(await secured.admin("show", name, "-o", "json")).queue ?? [];
}

async function reloadKeys(...signers: readonly Signer[]): Promise<void> {
  publish(...signers);
  await secured.reload(node);
  await until(() => node.stderr.includes("issuer-keys"));
}

beforeAll(async () => {
  secured = await SecuredCluster.create(1);
  node = secured.cluster.node("n1");
  await secured.start();
  expect((await runWith(jwtWith(), "whoami")).stderr).toContain("trusts no JWT issuer");
  secured.configure({ issuers: [{ ...issuerConfig, keys: { file: "jwks.json" } }] });
  await reloadKeys(signer);
  await secured.admin("token", "set", "ci.12.deploy", "acquire:ci/", "--no-secret");
});

afterAll(() => secured.cluster.destroy());

it("a JWT has its token's grants, and the log shows its subject but never the JWT", async () => {
  const jwts = [jwtWith(), jwtWith({ aud: "other" }), jwtWith({ project: "13" })] as const;

  const whoami = JSON.parse((await runWith(jwts[0], "whoami", "-o", "json")).stdout);
  const denied = await Promise.all(jwts.map((jwt) => runWith(jwt, "show", "billing")));

  expect(whoami).toMatchObject({ name: "ci.12.deploy", subject: "project:12" });
  expect(denied).toMatchObject([
    { code: 77, stderr: expect.stringContaining("lacks the read role") },
    { code: 77, stderr: expect.stringContaining("another audience") },
    { code: 77, stderr: expect.stringContaining('"ci.13.deploy" does not exist') },
  ]);
  await until(() => (node.stderr.match(/ audit .*billing/g)?.length ?? 0) >= 3);
  expect(node.stderr).toMatch(/audit who=ci\.12\.deploy token=jwt subject="?project:12/);
  for (const part of jwts.flatMap((jwt) => jwt.split("."))) expect(node.stderr).not.toContain(part);
});

it("token set --no-secret prints no secret and invalidates the existing one", async () => {
  const secret = (await secured.admin("token", "set", "ci.14.deploy", "read:*")).trim();

  expect(await secured.admin("token", "set", "ci.14.deploy", "--no-secret", "-o", "json")).not.toContain(
    "hft_",
  );

  expect((await runWith(secret, "ls")).code).toBe(77);
  expect((await runWith(jwtWith({ project: "14" }), "ls")).code).toBe(0);
  await secured.admin("token", "delete", "ci.14.deploy");
  expect((await runWith(jwtWith({ project: "14" }), "ls")).code).toBe(77);
});

it("a Redis client authenticates with a large JWT, and is told to retry an unknown key", async () => {
  const { hostname: host, port } = new URL(node.url);
  const tls = { ca: readFileSync(join(secured.tls, "ca.crt")) };
  const redis = new Redis({ host, port: Number(port), tls, enableReadyCheck: false, protocol: 2 });
  onTestFinished(() => redis.disconnect());

  await expect(redis.auth(jwtWith({}, new Signer("unknown")))).rejects.toThrow(/^TRYAGAIN/);
  await redis.auth(jwtWith({ more: "x".repeat(2_500) }));

  expect(await redis.set("ci/redis", "a", "PX", 1_000, "NX")).toBe("OK");
});

it("a JWT of nearly 16 KiB with a long SPIFFE ID holds a lock that survives a backup", async () => {
  const workload = "x".repeat(300);
  const name = `ci.spiffe%3A%2F%2Fa%2Eorg%2F${workload}.deploy`;
  const jwt = jwtWith({ project: `spiffe://a.org/${workload}`, groups: "g".repeat(11_500) });
  await secured.admin("token", "set", name, "acquire:ci/", "--no-secret");

  const acquired = await runWith(jwt, "acquire", "ci/long", "--as", "long", "--ttl", "15s");
  await secured.admin("cluster", "backup", path("long.backup"));
  const byOther = await runWith(jwtWith(), "release", "--as", "long");

  expect(jwt.length).toBeGreaterThan(16_000);
  expect(acquired).toMatchObject({ code: 0 });
  expect(byOther.stderr).toContain("holds no locks under access token ci.12.deploy");
  expect(await secured.admin("token", "delete", name)).toContain(name);
});

it("the CLI gets a JWT from GitHub Actions despite a 503, shares it with its command, and refreshes it", async () => {
  const audiences: unknown[] = [];
  const github = createServer((request, response) => {
    const { searchParams } = new URL(request.url ?? "", "http://127.0.0.1");
    audiences.push(searchParams.get("audience"));
    const isValid = request.headers.authorization === "Bearer job" && searchParams.has("api-version");
    response.statusCode = audiences.length === 1 ? 503 : 200;
    response.end(JSON.stringify(isValid ? { value: jwtWith() } : {}));
  });
  await once(github.listen(0, "127.0.0.1"), "listening");
  const environment = {
    ...secured.environment(""),
    HOLDFAST_OIDC_AUDIENCE: "locks",
    ACTIONS_ID_TOKEN_REQUEST_URL: `http://127.0.0.1:${(github.address() as AddressInfo).port}/?api-version=2.0`,
    ACTIONS_ID_TOKEN_REQUEST_TOKEN: "job",
    RUNNER_TEMP: mkdtempSync(path("runner-")),
  };
  const { HOLDFAST_TOKEN_FILE: _, ...withoutFile }: Record<string, string> = environment;
  onTestFinished(() => {
    vi.useRealTimers();
    vi.unstubAllEnvs();
    github.close().closeAllConnections();
  });

  const ran = await run(["run", "ci/github", "--", "sh", "-c", commandLine(["whoami"])], {
    environment: withoutFile,
    inProcess: false,
  });
  expect(ran).toMatchObject({ code: 0, stdout: expect.stringContaining("ci.12.deploy") });
  expect([audiences, readdirSync(environment.RUNNER_TEMP)]).toEqual([["locks", "locks"], []]);

  for (const [name, value] of Object.entries({ ...environment, HOLDFAST_TOKEN: "" })) vi.stubEnv(name, value);
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  const stop = await exportGithubToken("locks", () => {});
  const current = (): string => readFileSync(process.env["HOLDFAST_TOKEN_FILE"] ?? "", "utf8");
  const first = current();
  vi.advanceTimersByTime(60_000);
  await until(() => current() !== first);
  stop?.();
});

it("a named holder keeps its queue position when its client reconnects with a new JWT", async () => {
  const options = { endpoints: secured.urls, ca: join(secured.tls, "ca.crt") };
  const old = new Signer("old");
  await reloadKeys(signer, old);
  let jwt = jwtWith({}, old);
  const other = createHoldfast({ ...options, token: jwtWith() });
  const named = createHoldfast({ ...options, token: () => jwt, as: "pipeline" });
  const gate = await other.lock("ci/named");
  const waiting = named.lock("ci/named");
  await until(async () => (await queueOf("ci/named")).length === 1);
  const last = createHoldfast({ ...options, token: jwtWith() });
  const lastWaiting = last.lock("ci/named");
  await until(async () => (await queueOf("ci/named")).length === 2);

  await reloadKeys(signer);
  jwt = jwtWith();
  await named.lock("ci/another");

  await gate.release();
  expect(await Promise.race([waiting.then(() => "named"), lastWaiting.then(() => "last")])).toBe("named");
  await named.releaseAll();
  await lastWaiting;
  await Promise.all([named.close(), other.close(), last.close()]);
});

it("an expired JWT keeps its lock and queue position through a restart without the issuer", async () => {
  const options = { endpoints: secured.urls, ca: join(secured.tls, "ca.crt"), ttlMs: 120_000 };
  const admin = createHoldfast({ ...options, token: readFileSync(join(secured.tls, "admin.token"), "utf8") });
  const workload = createHoldfast({ ...options, token: jwtWith() });
  const gate = await admin.lock("ci/gate");
  const held = await workload.lock("ci/held");
  const waiting = workload.lock("ci/gate");
  await until(async () => (await queueOf("ci/gate")).length === 1);

  // Withdrawing the key expires its JWTs.
  const second = new Signer("second");
  await reloadKeys(second);
  await until(() => readFileSync(join(node.dataPath, "issuer-keys.json"), "utf8").includes('"second"'));
  rmSync(path("jwks.json"));
  await node.kill();
  await secured.start();

  await expect(workload.lock("ci/new")).rejects.toThrow(/expired/);
  expect(
    (await runWith(jwtWith({ exp: Math.floor(Date.now() / 1_000) - 5 }, second), "try", "ci/new")).stderr,
  ).toContain("expired");
  expect((await runWith(jwtWith({}, second), "try", "ci/new")).code).toBe(0);
  await gate.release();
  await (await waiting).release();
  await secured.admin("check", held.sequencer);
  await Promise.all([workload.close(), admin.close()]);
});
