/** An operator ends hand-backs through the CLI and HTTP, on a node that forgets ended claims and sessions at once. */
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { firstToken, type ServerFixture, securedAccess, startServer } from "../server/frontend/harness.ts";
import { argumentsOf } from "../support/manual.ts";
import { run } from "./process.ts";
import { createStub } from "./stub.ts";

const settings = { tombstones: 0, rememberedClaims: 0, lockDelayMs: 0 };
const audited: object[] = [];
let server: ServerFixture;

beforeAll(async () => {
  server = await startServer({
    settings,
    http: { access: () => securedAccess, audit: (entry) => void audited.push(entry) },
  });
});
afterAll(() => server.close());

const send = (method: string, path: string, body?: object, token = firstToken) =>
  server.request(method, `/v1/${path}`, body, { "holdfast-token": token });
const cli = (args: readonly string[]) =>
  run(args, { inProcess: true, environment: { HOLDFAST_ENDPOINTS: server.url, HOLDFAST_TOKEN: firstToken } });
const vouch = (name: string, ...more: readonly string[]) =>
  cli(["revoke", name, "--reason", "dead", "--holder-is-gone", ...more]);
const stateOf = async (name: string) =>
  (await send("GET", `locks/${encodeURIComponent(name)}`)).body["state"];

async function hold(claim: object) {
  const { sessionId, sessionRef } = (await send("POST", "sessions", { ttlMs: 86_400_000 })).body;
  const { body } = await send("POST", "claims", { sessionId, ...claim });
  expect(body["state"]).toBe("held");
  return { sessionRef, claimId: String(body["claimId"]), fence: Number(body["fence"]) };
}

/** Leaves a hand-back of one day, and returns its fencing token. */
async function abandon(claim: object): Promise<number> {
  const { sessionRef, claimId, fence } = await hold(claim);
  await send("POST", `sessions/${sessionRef}:kill`, { reason: "stuck" });
  await send("POST", "sessions", { ttlMs: 86_400_000 });
  expect(server.node.staleView().state.claims.get(claimId)).toBeUndefined();
  return fence;
}

describe("revoke --holder-is-gone", () => {
  it("frees all locks of a forgotten hold, which show lists, and is audited", async () => {
    const fence = await abandon({ resources: [{ lock: "one" }, { lock: "two" }] });
    expect((await cli(["show", "one"])).stdout).toMatch(new RegExp(`hand-backs\n.*\n +${fence}`));

    expect(await vouch("two")).toMatchObject({ code: 0 });

    expect([await stateOf("one"), await stateOf("two")]).toEqual(["free", "free"]);
    expect(audited.at(-1)).toMatchObject({ did: "end-hand-back", on: "two", status: 200 });
  });

  it.each(["it's $HOME", "-x"])(
    "works as a plain revoke of %s recommends it, and spares the next holder",
    async (lock) => {
      await hold({ lock });
      const { stdout } = await cli(["revoke", "--reason", "it hangs", "--", lock]);
      const advice = argumentsOf(stdout.trim().split("\n").at(-1) ?? "");

      await cli(advice);
      await hold({ lock });

      expect(await cli(advice)).toMatchObject({
        code: 0,
        stdout: expect.stringContaining("nothing was changed"),
      });
      expect(await stateOf(lock)).toBe("held");
    },
  );

  it.each([
    ["locks", "shared", { lock: "shared", mode: "shared" }],
    ["semaphores", "pool", { semaphore: "pool", capacity: 3 }],
  ])("requires a choice among the holders and hand-backs of %s", async (path, name, claim) => {
    const [first, second, live] = [await abandon(claim), await abandon(claim), await hold(claim)];

    const { code, stderr } = await vouch(name);
    await vouch(name, "--fence", String(second));

    expect([code, stderr.match(/--(claim|fence) \S+/g)]).toEqual([
      64,
      [`--claim ${live.claimId}`, `--fence ${first}`, `--fence ${second}`],
    ]);
    expect((await send("GET", `${path}/${name}`)).body).toMatchObject({
      holders: [{ fence: live.fence }],
      handBacks: [{ fence: first }],
    });
  });

  it("finds a hand-back by --claim after a snapshot load", async () => {
    const claim = { lock: "loaded", mode: "shared" };
    const other = await abandon(claim);
    const { claimId, fence } = await hold(claim);
    await cli(["revoke", "loaded", "--reason", "it hangs"]);
    // A snapshot omits the barrier's claim.
    Object.assign(server.node.staleView().state.barriers.get(fence) ?? {}, { claimId: undefined });

    expect(await vouch("loaded", "--claim", "unknown")).toMatchObject({ code: 1 });
    expect(await vouch("loaded", "--claim", claimId)).toMatchObject({ code: 0 });

    expect((await send("GET", "locks/loaded")).body).toMatchObject({ handBacks: [{ fence: other }] });
  });

  it("does not shorten --at-least", async () => {
    await abandon({ lock: "hourly", minHoldMs: 3_600_000 });

    expect((await vouch("hourly")).stdout).toContain("--at-least time ends in");
    expect(await vouch("hourly")).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("cannot be shortened"),
    });
    expect(await stateOf("hourly")).toBe("delayed");
  });

  it("does not end a hand-back at once if --in asks for a grace period", async () => {
    await abandon({ lock: "graceful" });

    expect(await vouch("graceful", "--in", "5m")).toMatchObject({
      code: 64,
      stderr: expect.stringContaining("omit --in"),
    });
    expect(await stateOf("graceful")).toBe("delayed");
  });

  it("is required to end a hand-back", async () => {
    const fence = await abandon({ lock: "kept" });

    const { code, stderr } = await cli(["revoke", "kept", "--reason", "x", "--fence", String(fence)]);

    expect([code, await stateOf("kept")]).toEqual([1, "delayed"]);
    expect(stderr).toContain(`--fence ${fence} --holder-is-gone`);
  });
});

describe("revoke", () => {
  it("finds a holder by --claim beyond those that the lock lists, but not under another name", async () => {
    const claim = { lock: "crowded", mode: "shared" };
    for (let i = 0; i < 100; i++) await hold(claim);
    const { claimId } = await hold(claim);

    expect(await vouch("another", "--claim", claimId)).toMatchObject({ code: 1 });
    expect(await vouch("crowded", "--claim", claimId)).toMatchObject({ code: 0 });

    expect((await send("GET", `claims/${claimId}`)).body).toMatchObject({ reason: "revoked" });
  });

  it("says how to free a Redis key", async () => {
    const holders = [{ claimId: "key:7", sessionRef: "_keys", label: "redis", fence: 7 }];
    const node = await createStub(() => ({ status: 200, body: { lock: "a", holders } }));
    onTestFinished(() => node.close());

    expect(await vouch("a", "--endpoint", node.origin)).toMatchObject({
      code: 64,
      stderr: expect.stringContaining("del KEY"),
    });
  });
});

describe("over HTTP", () => {
  it("ending a hand-back needs the operate role for every resource of the hold", async () => {
    const grants = [{ role: "operate", names: "app/" }];
    const token = String((await send("PUT", "tokens/app", { grants })).body["token"]);
    const fence = await abandon({ resources: [{ lock: "app/a" }, { lock: "secret" }] });

    const partial = await send("POST", "hand-backs/app/a:end", { fence, reason: "x" }, token);
    const unrelated = await send("POST", "hand-backs/app/b:end", { fence, reason: "x" }, token);

    expect([partial.status, unrelated.body["ended"], await stateOf("secret")]).toEqual([
      403,
      false,
      "delayed",
    ]);
    expect(JSON.stringify(partial.body)).not.toContain("secret");
  });

  it("a live hold has no hand-back, and survives a revoke of an earlier hold with its claim ID", async () => {
    const earlier = await abandon({ lock: "before", claimId: "reused" });
    const { fence } = await hold({ lock: "live", claimId: "reused" });

    const ended = await send("POST", "hand-backs/live:end", { fence, reason: "x" });
    const revoked = await send("POST", "claims/reused:revoke", { fence: earlier, reason: "x" });

    expect([ended.status, revoked.status, await stateOf("live")]).toEqual([422, 404, "held"]);
  });
});

it.each([
  { lock: "crowded-lock", mode: "shared" },
  { semaphore: "crowded-pool", capacity: 200 },
])("revoke --fence finds the 101st holder of %o", async (claim) => {
  const { sessionId } = (await send("POST", "sessions", { ttlMs: 86_400_000 })).body;
  await send("POST", "batch", { operations: Array(100).fill({ op: "acquire", sessionId, ...claim }) });
  const { claimId, fence } = await hold(claim);

  expect(await vouch(claim.lock ?? claim.semaphore, "--fence", String(fence))).toMatchObject({ code: 0 });

  expect(server.node.staleView().state.claims.get(claimId)?.state).not.toBe("held");
});
