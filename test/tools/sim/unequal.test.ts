/** Whole clusters whose members differ in something that only their own host knows. */
import { describe, expect, it } from "vitest";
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
    return /leader|indeterminate/.test(String(response.body["code"]))
      ? this.send(token, path, body, method)
      : response;
  }

  /** Creates an access token with one session. */
  caller(name: string) {
    const grants = [{ role: "acquire", names: "*" }];
    const token = String(this.send(operatorToken, `tokens/${name}`, { grants }, "PUT").body["token"]);
    const { sessionId } = this.send(token, "sessions", { ttlMs: 600_000 }).body;
    const send = (path: string, body: object, method?: string) =>
      this.send(token, path, { sessionId, ...body }, method).status;
    const acquire = (lock: string, text = "") => send("claims", { lock, claimId: lock, metadata: { text } });
    const startJob = (lock: string) => [
      acquire(lock),
      send(`claims/${lock}:reserve-note`, { note: "today" }),
      send(`claims/${lock}:start-attempt`, { attemptId: lock, overdueAfterMs: 60_000 }),
    ];
    const finishJob = (lock: string) => [
      send(`claims/${lock}:note`, { note: "today", once: true, attemptId: lock }),
      send(`claims/${lock}`, { outcome: "succeeded" }, "DELETE"),
    ];
    return {
      startJob,
      finishJob,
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
  it("stops at the budget of a small majority, until one of them gets more memory", () => {
    const growing = { stateBytes: small };
    const cluster = new UnequalCluster([growing, ...budgets(small, large)], leader);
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
    expect(leak()).toBe(200);
  });

  it("outgrows one small member only while the quorum does not need it", () => {
    const cluster = new UnequalCluster(budgets(small, large, large), leader);
    const { leak } = cluster.caller("leaky");
    leak();
    expect(leak()).toBe(200);

    cluster.world.crash(cluster.leader, 1e9);

    expect(leak()).toBe(503);
    expect(cluster.caller("other").runJob("job")).toEqual(succeeded);
  });
});

describe("a small majority under a large leader", () => {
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
