/** Tests POST /v1/sequencers:check (every status, and malformed input) and POST /v1/claims/{id}:sign. */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { encodeSequencer, parseSequencer } from "../../../../../src/api/sequencer.ts";
import {
  createVerifier,
  publicPartOf,
  sequencerKeyOf,
  signSequencer,
} from "../../../../../src/fencing/signature.ts";
import { createAuthority, validFor } from "../../../../../src/server/certs/issue.ts";
import { type ApiTestResponse, type Json, type ServerFixture, startServer } from "../../harness.ts";

const key = sequencerKeyOf(createAuthority("c", validFor(1, new Date())).key);
let server: ServerFixture;
let names = 0;
let mine: string;

beforeAll(async () => {
  server = await startServer({ http: { sign: (sequencer) => signSequencer(sequencer, key) } });
  mine = await server.openSession();
});

afterAll(() => server.close());

interface Held {
  readonly name: string;
  readonly claimId: string;
  readonly fence: number;
  readonly sequencer: string;
}

async function hold(fields: object, sessionId = mine): Promise<Held> {
  const claimId = `seq-${++names}`;
  const { body } = await server.request("POST", "/v1/claims", { sessionId, claimId, ...fields });
  const [resource] = body["resources"] as { lock?: string; semaphore?: string; sequencer: string }[];
  const { lock = "", semaphore = lock, sequencer = "" } = resource ?? {};
  return { name: semaphore, claimId, fence: body["fence"] as number, sequencer };
}

const release = (claimId: string): Promise<ApiTestResponse> =>
  server.request("DELETE", `/v1/claims/${claimId}`, { sessionId: mine });

async function check(...sequencers: readonly string[]): Promise<readonly Json[]> {
  const { status, body } = await server.request("POST", "/v1/sequencers:check", { sequencers });
  expect([status, Object.keys(body)]).toEqual([200, ["results", "revision"]]);
  return body["results"] as readonly Json[];
}

describe("a sequencer's status", () => {
  it("reflects the state of its claim and is returned with the resource's newest fencing token", async () => {
    const first = await hold({ lock: "one/name" });
    await release(first.claimId);
    const afterRelease = await check(first.sequencer);
    const second = await hold({ lock: "one/name", mode: "shared" });
    const permits = await hold({ semaphore: "one:pool", permits: 2, capacity: 3 });
    const fields = { clusterId: "test-cluster", mode: "shared", claimId: second.claimId } as const;

    const results = await check(
      first.sequencer,
      second.sequencer,
      permits.sequencer,
      encodeSequencer({ ...fields, name: "elsewhere", fence: second.fence }),
    );

    expect(afterRelease).toEqual([{ status: "released", name: "one/name", fence: first.fence }]);
    expect(results).toEqual([
      { status: "superseded", name: "one/name", fence: first.fence, currentFence: second.fence },
      { status: "current", name: "one/name", fence: second.fence, currentFence: second.fence },
      { status: "current", name: "one:pool", fence: permits.fence, currentFence: permits.fence },
      { status: "unknown", name: "elsewhere", fence: second.fence },
    ]);
  });

  it("is `malformed` if the string is not an intact sequencer in the current format", async () => {
    const { sequencer } = await hold({ lock: "malformed" });
    const bad = [
      "",
      "hf1",
      "hf1..00000000",
      "not a sequencer",
      "\ud83d",
      sequencer.slice(0, -1),
      sequencer.slice(1),
      `${sequencer}0`,
      ` ${sequencer}`,
      sequencer.replace("hf1.", "hf2."),
      sequencer.toUpperCase(),
      sequencer.replace(/.$/, (digit) => (digit === "0" ? "1" : "0")),
      sequencer.replace(/^hf1\.(.)/, (_all, letter: string) => `hf1.${letter === "A" ? "B" : "A"}`),
      "x".repeat(4_096),
    ];

    const results = await check(...bad);

    expect(results).toEqual(bad.map(() => ({ status: "malformed" })));
  });
});

describe("a sequencer check", () => {
  it.each([
    [{}],
    [{ sequencers: [] }],
    [{ sequencers: [1] }],
    [{ sequencers: "hf1." }],
    [{ sequencers: ["x".repeat(4_097)] }],
    [{ sequencers: ["a"], strict: true }],
    [{ sequencers: Array.from({ length: 65 }, () => "a") }],
  ])("rejects the body %j", async (body) => {
    const response = await server.request("POST", "/v1/sequencers:check", body);

    expect([response.status, response.body["code"]]).toEqual([422, "invalid"]);
  });

  it("accepts 64 sequencers, even for the longest names, and returns results in order", async () => {
    const held = await hold({ lock: "🔒".repeat(128), claimId: "c".repeat(64) });

    const results = await check(...Array.from({ length: 64 }, (_, i) => (i === 7 ? held.sequencer : "x")));

    expect(results.map(({ status }) => status)).toEqual(
      Array.from({ length: 64 }, (_, i) => (i === 7 ? "current" : "malformed")),
    );
    expect(parseSequencer(held.sequencer)?.name).toBe("🔒".repeat(128));
  });

  it("does not reveal the session ID, and neither does the sequencer itself", async () => {
    const { sequencer } = await hold({ lock: "secret" });
    const text = Buffer.from(sequencer.split(".")[1] ?? "", "base64url").toString();

    expect(JSON.stringify(await check(sequencer))).not.toContain(mine);
    expect(text).toContain("secret");
    expect(text).not.toContain(mine);
  });
});

describe("a signed sequencer", () => {
  const sign = (claimId: string, sessionId: string, at = server) =>
    at.request("POST", `/v1/claims/${claimId}:sign`, { sessionId });

  it("is issued only to the holding session and verifies both offline and online", async () => {
    const { claimId, fence, name } = await hold({ lock: "signed/lock" });
    const { status, body } = await sign(claimId, mine);
    const [{ sequencer = "" } = {}] = body["resources"] as { sequencer?: string }[];

    expect([status, createVerifier(publicPartOf(key))(sequencer)]).toEqual([200, true]);
    expect(await check(sequencer)).toEqual([{ status: "current", name, fence, currentFence: fence }]);
    const otherSession = await server.openSession();
    expect((await sign(claimId, otherSession)).body["code"]).toBe("not-holder");
    expect((await sign("nobody-made-this", mine)).status).toBe(404);
    const waiting = await server.request("POST", "/v1/claims", {
      sessionId: otherSession,
      claimId: "signed-waiting",
      lock: name,
      waitMs: 60_000,
      pollMs: 0,
    });
    expect([waiting.status, (await sign("signed-waiting", otherSession)).body["code"]]).toEqual([
      202,
      "invalid",
    ]);
    await release(claimId);
    expect((await sign(claimId, mine)).body["code"]).toBe("claim-ended");
  });

  it("is unavailable on a node without a signing key, and the error explains how to fix that", async () => {
    const keyless = await startServer();
    try {
      const sessionId = await keyless.openSession();
      await keyless.request("POST", "/v1/claims", { sessionId, claimId: "a", lock: "a" });
      const { status, body } = await sign("a", sessionId, keyless);

      expect([status, body["detail"]]).toEqual([422, expect.stringContaining("holdfast cert")]);
    } finally {
      await keyless.close();
    }
  });
});
