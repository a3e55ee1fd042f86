/** Whole clusters whose members differ in something that only their own host knows. */
import { Cron } from "croner";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { usedBytes } from "../../../src/server/node/state-budget.ts";
import type { SimHttpResponse, SimMember } from "./member.ts";
import type { MemberTraits } from "./plan.ts";
import { Scene } from "./scene.ts";
import { operatorToken } from "./token-operator.ts";

const [small, large] = [400_000, 40_000_000];

class UnequalCluster extends Scene {
  #names = 0;

  constructor(traits: readonly MemberTraits[], leader: number) {
    super({ traits, hasTokens: true, wholeEvery: 1_000 }, 2);
    this.advance(200);
    this.transferTo(leader);
  }

  member(index: number): SimMember {
    return this.world.members[index] as SimMember;
  }

  transferTo(index: number): void {
    this.send(operatorToken, "cluster:transfer-leadership", { to: this.member(index).name });
    this.until(() => this.world.leader() === this.member(index), 5_000);
  }

  /** Follows leader changes, but does not retry on overload. */
  send(token: string, path: string, body: object, method = "POST"): SimHttpResponse {
    this.until(() => this.world.leader() !== undefined, 10_000);
    const responses: SimHttpResponse[] = [];
    this.leader.request(
      { method, target: `/v1/${path}`, headers: { "holdfast-token": token }, body },
      (one) => responses.push(one),
    );
    this.until(() => responses.length > 0, 10_000);
    const response = responses[0] as SimHttpResponse;
    if (!/leader|indeterminate/.test(String(response.body["code"]))) return response;
    this.advance(50);
    return this.send(token, path, body, method);
  }

  /** Creates an access token with one session. */
  caller(name: string, usesJwt = false) {
    const grants = [{ role: "acquire", names: "*" }];
    const secret = String(this.send(operatorToken, `tokens/${name}`, { grants }, "PUT").body["token"]);
    const token = usesJwt ? `ey${name}` : secret;
    const { sessionId } = this.send(token, "sessions", { ttlMs: 600_000 }).body;
    const send = (path: string, body: object, method?: string) =>
      this.send(token, path, { sessionId, ...body }, method).status;
    const acquire = (lock: string, text = "") => send("claims", { lock, claimId: lock, metadata: { text } });
    const startJob = (lock: string) => [
      acquire(lock),
      send(`claims/${lock}:reserve-note`, { note: "today" }),
      send(`claims/${lock}:start-attempt`, { attemptId: lock, overdueAfterMs: 60_000 }),
    ];
    const finishJob = (lock: string, note = "today") => [
      send(`claims/${lock}:note`, { note, once: true, attemptId: lock }),
      send(`claims/${lock}`, { outcome: "succeeded" }, "DELETE"),
    ];
    return {
      startJob,
      finishJob,
      acquire,
      withdraw: (claimId: string) => send(`claims/${claimId}`, {}, "DELETE"),
      renew: () => this.send(token, `sessions/${sessionId}:keepalive`, {}).status,
      /** Leaves a long poll pending. */
      wait: (lock: string) =>
        this.leader.request(
          {
            method: "POST",
            target: "/v1/claims",
            headers: { "holdfast-token": token },
            body: { sessionId, lock, waitMs: 60_000 },
          },
          () => undefined,
        ),
      /** Starts the job of 03:00 now. */
      startNightly: (claimId: string, timeZone: string) => {
        send("claims", { lock: "nightly", claimId });
        // The members share one process, and with it the cache of scheduled times.
        const startedAtMs = Date.now() + (this.leader === this.member(1) ? 1_000 : 0);
        const schedule = { expression: "0 3 * * *", timeZone, startedAtMs };
        const { body } = this.send(token, `claims/${claimId}:start-attempt`, {
          sessionId,
          attemptId: claimId,
          schedule,
        });
        return body;
      },
      runJob: (lock: string) => [...startJob(lock), ...finishJob(lock)],
      /** Leaks locks for three seconds, and returns the last status. */
      leak: () =>
        Array.from({ length: 100 }, () => {
          this.advance(25);
          return acquire(`leak${this.#names++}`, "x".repeat(3_000));
        }).at(-1),
    };
  }

  /** The state's size, in small budgets. */
  get size(): number {
    return usedBytes(this.state, Infinity) / small;
  }
}

const budgets = (...sizes: readonly number[]) => sizes.map((stateBytes) => ({ stateBytes }));
const succeeded = [200, 200, 200, 200, 200];

describe.each([
  ["small", 0],
  ["large", 2],
])("a leak that starts under a %s leader", (_, leader) => {
  it("stops at the budget of a small majority, until both of them get more memory", () => {
    const growing = { stateBytes: small };
    const cluster = new UnequalCluster([growing, growing, ...budgets(large)], leader);
    const { leak } = cluster.caller("leaky");
    leak();

    expect([leak(), leak()]).toEqual([503, 503]);
    expect(cluster.caller("other").runJob("job")).toEqual(succeeded);
    cluster.world.crash(cluster.member(0), 5_000);
    expect([leak(), leak(), leak()]).toEqual([503, 503, 503]);
    expect(cluster.size).toBeLessThan(1.2);

    growing.stateBytes = large;
    cluster.world.crash(cluster.member(0), 1_000);
    cluster.advance(3_000);
    expect(leak()).toBe(503);
    cluster.world.crash(cluster.member(1), 1_000);
    cluster.advance(3_000);
    expect(leak()).toBe(200);
  });

  it("outgrows one small member only while that is down", () => {
    const cluster = new UnequalCluster(budgets(small, large, large), leader);
    const { leak } = cluster.caller("leaky");
    leak();
    expect([leak(), leak()]).toEqual([503, 503]);
    expect(cluster.size).toBeLessThan(1.2);
    expect(cluster.caller("other").runJob("job")).toEqual(succeeded);

    cluster.world.crash(cluster.member(0), 1e9);
    cluster.advance(10_000);

    expect(leak()).toBe(200);
  });
});

describe("a small majority under a large leader", () => {
  it("is not overfilled by ended claims with free-form IDs", () => {
    const cluster = new UnequalCluster(budgets(small / 8, small / 8, large), 2);
    const { withdraw, acquire } = cluster.caller("plain");

    for (let i = 0; i < 600; i++) {
      cluster.advance(25);
      withdraw(`withdrawn${i}`);
    }

    expect(cluster.size).toBeLessThan(1.5 / 8);
    expect(acquire("free")).toBe(200);
  });

  it("is not overfilled by many small consumers", () => {
    const cluster = new UnequalCluster(budgets(small, small, large), 2);

    for (let i = 0; i < 10; i++) cluster.caller(`leaky${i}`).leak();

    expect(cluster.size).toBeLessThan(1.3);
  });

  it("is not overfilled by notes, and a job that has started still records its key", () => {
    const cluster = new UnequalCluster(budgets(small, small, large), 2);
    const [leaky, other] = [cluster.caller("leaky"), cluster.caller("other")];
    other.startJob("job");

    for (let i = 0; i < 200; i++) leaky.startJob(`leak${i}`);

    expect(cluster.state.noteBytes / small).toBeLessThan(1.3);
    expect(other.finishJob("job")).toEqual([200, 200]);
  });
});

it.each<MemberTraits>([{ jobsMax: 0 }, { noteBytesMax: 1 }, { stateBytes: 1 }, { hasWrongClock: true }])(
  "a job that has started succeeds under a new leader with %o",
  (odd) => {
    const cluster = new UnequalCluster([{}, odd, {}], 0);
    const { startJob, finishJob } = cluster.caller("cron");
    const started = startJob("job");

    cluster.transferTo(1);

    expect([...started, ...finishJob("job")]).toEqual(succeeded);
    expect(cluster.state.jobs.get("job")?.runs).toMatchObject([{ outcome: "succeeded" }]);
  },
);

it.each([
  [1, true],
  [3, false],
])("with %i wrong clocks of three, the leader yields: %s", (count, yields) => {
  const cluster = new UnequalCluster(Array(count).fill({ hasWrongClock: true }), 0);
  const before = cluster.count("leader elected");

  cluster.advance(30_000);

  expect(cluster.count("leader elected") - before).toBe(Number(yields));
});

it("a leader without an issuer's keys yields, and a job with a JWT then finishes", () => {
  const cluster = new UnequalCluster(
    [true, false, true].map((hasIssuerKeys) => ({ hasIssuerKeys })),
    0,
  );
  const { startJob, finishJob } = cluster.caller("ci", true);
  const started = startJob("job");

  cluster.transferTo(1);

  expect([...started, ...finishJob("job")]).toEqual(succeeded);
  expect(cluster.leader.name).not.toBe(cluster.member(1).name);
});

it("a job renews and finishes under a new leader whose lower limit on requests is used up", () => {
  const cluster = new UnequalCluster([{}, { requests: 4 }, {}], 0);
  const { startJob, finishJob, acquire, renew, wait } = cluster.caller("cron");
  cluster.caller("other").acquire("busy");
  const started = startJob("job");

  cluster.transferTo(1);
  for (let i = 0; i < 4; i++) wait("busy");

  expect([acquire("new"), renew()]).toEqual([503, 200]);
  expect([...started, ...finishJob("job")]).toEqual(succeeded);
  cluster.world.crash(cluster.leader, 1e9);
  expect(acquire("new")).toBe(200);
});

describe("with one member's zone rules an hour behind", () => {
  const [zone, key] = ["America/Phoenix", "2023-11-14T10:00:00Z"];

  /** Member 1 has the odd rules. It is 03:00 by those of the others. */
  function start(leader: number) {
    const cluster = new UnequalCluster([], leader);
    onTestFinished(() => void vi.restoreAllMocks());
    vi.spyOn(Date, "now").mockReturnValue(Date.parse(key));
    for (const method of ["nextRun", "previousRuns"] as const) {
      const original = Cron.prototype[method];
      vi.spyOn(Cron.prototype, method).mockImplementation(function (this: Cron, ...args: unknown[]) {
        if (cluster.leader === cluster.member(1)) this.options.timezone = "Etc/GMT+8";
        return Reflect.apply(original, this, args);
      });
    }
    return { cluster, ...cluster.caller("cron") };
  }

  it("a job finishes under that member, which then rejects a spare host that sends no UTC offset", () => {
    const { cluster, startNightly, finishJob } = start(0);
    expect(startNightly("a", zone)).toMatchObject({ due: true, jobKey: key, warnings: [] });

    cluster.transferTo(1);

    expect(finishJob("a", key)).toEqual([200, 200]);
    expect(startNightly("b", zone)).toMatchObject({ code: "superseded" });
  });

  it("a job that starts under that member warns, and is due again under the next leader", () => {
    const { cluster, startNightly, finishJob } = start(1);
    const jobKey = "2023-11-13T11:00:00Z";
    expect(startNightly("a", zone)).toMatchObject({ due: true, jobKey, warnings: [{ code: "late-start" }] });

    cluster.transferTo(0);

    expect(finishJob("a", jobKey)).toEqual([200, 200]);
    expect(startNightly("b", zone)).toMatchObject({ due: true, jobKey: key });
  });
});
