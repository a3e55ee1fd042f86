/** How the memory budget is shared between access tokens, and when ended claims give way. */
import { describe, expect, it } from "vitest";
import { liveBytes, retainedBytes } from "../../../src/core/locks/limits/memory-usage.ts";
import { newestVersion } from "../../../src/core/locks/machine.ts";
import {
  exceedsBudget,
  exceedsTextLimit,
  followerBudgetOf,
  forgetProposals,
  fullnessOf,
  usedBytes,
} from "../../../src/server/node/state-budget.ts";
import { TestMachine } from "../../core/locks/test-machine.ts";
import { forgetFreeFormVersion } from "../../support/versions.ts";
import { DriverFixture } from "./harness.ts";

const budget = 400_000;

function machine(): TestMachine {
  const b = new TestMachine();
  b.checksEach = false;
  b.raiseVersion();
  return b;
}

const opening = (realm?: string) =>
  ({
    kind: "open-session",
    sessionId: "new",
    sessionRef: "new",
    ttlMs: 1,
    lockDelayMs: 0,
    label: "",
    metadata: [],
    realm,
  }) as const;

const fits = ({ state }: TestMachine, realm?: string) =>
  !exceedsBudget(state, opening(realm), { count: 0, textLength: 0, extraBytes: 0 }, budget);

/** Acquires locks until the token is rejected, and returns the used fraction of the budget. */
function leak(b: TestMachine, name: string): number {
  const realm = b.token(name);
  b.open(name, { realm });
  for (let i = 0; fits(b, realm); i++) b.acquire(name, name + i, { lock: name + i });
  return usedBytes(b.state, budget) / budget;
}

describe("an access token", () => {
  it("gets 90% of the memory that the others leave", () => {
    const b = machine();

    expect(leak(b, "first")).toBeCloseTo(0.9);
    expect(leak(b, "second")).toBeCloseTo(0.99);
    expect(fits(b)).toBe(true);
  });

  it("cannot lock out the others with ended claims on top of its share", () => {
    const b = machine();
    leak(b, "leaky");

    for (let i = 0; i < 500; i++) b.release("leaky", `ended${i}`);

    expect(usedBytes(b.state, budget)).toBeGreaterThan(budget);
    expect([fits(b), fits(b, b.token("other"))]).toEqual([true, true]);
  });

  it("gets 90% of the limit on labels and metadata", () => {
    const b = machine();
    const realms = [b.token("wordy"), b.token("other"), undefined] as const;
    b.open("s", { realm: realms[0], metadata: [["k", "x".repeat(880)]] });

    expect(realms.map((realm) => exceedsTextLimit(b.state, opening(realm), 50, 1_000))).toEqual([
      true,
      false,
      false,
    ]);
  });
});

describe("numbered ended claims beyond the budget", () => {
  function fill() {
    const fixture = new DriverFixture({ stateBytes: 20_000, knownVersion: newestVersion }).lead();
    fixture.open("s");
    fixture.settle();
    const { state } = fixture.node.staleView();
    for (let n = 1; n <= 90; n++) fixture.release("s", `${state.sessions.get("s")?.ref}_${n}`);
    fixture.settle();
    const claims = Array.from({ length: 12 }, (_, i) => fixture.acquire("s", `c${i}`, 60_000));
    fixture.settle();
    fixture.pass(1_000);
    expect(claims.map(({ reply }) => reply?.kind)).toEqual(Array(12).fill("applied"));
    return { state, entries: fixture.kinds().filter((kind) => kind === "forget-claims").length };
  }

  it("give way to live claims", () => {
    const { state, entries } = fill();

    expect(liveBytes(state) + retainedBytes(state)).toBeLessThan(20_000);
    expect(state.remembered.size).toBeGreaterThan(0);
    expect(entries).toBe(1);
  });

  it("give way despite the barriers of other claims", () => {
    const b = machine();
    b.open("s");
    b.acquire("s", "free-form", { minHoldMs: 1_000 });
    b.release("s", "free-form");
    b.release("s", `${b.session("s").ref}_1`);

    expect(forgetProposals(b.state, 1)).toMatchObject([{ count: 1 }]);
  });

  it("cost no entries while their barriers keep them", () => {
    const b = machine();
    b.open("s");
    const id = `${b.session("s").ref}_1`;
    b.acquire("s", id, { minHoldMs: 1_000 });
    b.release("s", id);
    expect(forgetProposals(b.state, 1)).toEqual([]);

    b.advance(1_000);

    expect(forgetProposals(b.state, 1)).toMatchObject([{ count: 1 }]);
  });
});

describe("ended claims with free-form IDs", () => {
  /** Returns a machine whose free-form claims take this much of the budget. */
  function withFreeForm(share: number, b = machine()): TestMachine {
    b.do({ kind: "set-settings", changes: [["rememberedClaimsPerSession", 100_000]] });
    b.open("s");
    for (let i = 0; b.state.remembered.bytes < share * budget; i++) b.release("s", `free${i}`);
    return b;
  }

  function forget(b: TestMachine): void {
    for (const proposal of forgetProposals(b.state, budget)) b.do(proposal);
  }

  const shareOf = ({ state: { remembered } }: TestMachine) =>
    (remembered.bytes - remembered.numberedBytes) / budget;

  it("stay while forgetting newer numbered claims is enough", () => {
    const b = withFreeForm(0.9);
    for (let n = 1; n <= 1_000; n++) b.release("s", `${b.session("s").ref}_${n}`);

    forget(b);

    expect(shareOf(b)).toBeGreaterThanOrEqual(0.9);
    expect(liveBytes(b.state) + retainedBytes(b.state)).toBeLessThan(budget);
  });

  it.each([1.1, 5])("are forgotten, oldest first, if they take %d times the budget", (share) => {
    const b = withFreeForm(share);
    const before = [...b.state.remembered.ids()];

    forget(b);

    expect(shareOf(b)).toBeCloseTo(0.95, 1);
    expect([...b.state.remembered.ids()]).toEqual(before.slice(-b.state.remembered.size));
  });

  it("keep half of the budget during a leak", () => {
    const b = withFreeForm(0.9);
    leak(b, "leaky");

    forget(b);

    expect(shareOf(b)).toBeCloseTo(0.5, 1);
  });

  it("stay during an upgrade", () => {
    const old = new TestMachine();
    old.checksEach = false;
    old.do({ kind: "raise-version", version: forgetFreeFormVersion - 1 });

    expect(forgetProposals(withFreeForm(2, old).state, budget)).toEqual([]);
  });

  it("make a member report that it is full only if its leader has more memory", () => {
    const limits = { stateBytes: budget, textLength: Infinity };
    const [equal, smaller] = [withFreeForm(1.1), withFreeForm(1.3)];
    expect([equal, smaller].map(({ state }) => fullnessOf(state, limits) >= 0.85)).toEqual([false, true]);

    const followerBudget = followerBudgetOf(smaller.state, { count: 0, textLength: 0, extraBytes: 0 });
    for (const proposal of forgetProposals(smaller.state, 100 * budget, followerBudget)) smaller.do(proposal);

    expect(fullnessOf(smaller.state, limits)).toBeLessThan(0.85);
  });
});

describe("a full state", () => {
  const token = (name: string, grantCount: number) =>
    ({
      kind: "set-token",
      name,
      hash: name.padEnd(64, "0"),
      isNewSecret: true,
      grants: Array.from({ length: grantCount }, (_, i) => [`${i}/`, "read"] as const),
      expiresWallMs: undefined,
    }) as const;
  const semaphore = (name: string) => ({ kind: "set-semaphore", name, capacity: 2 }) as const;

  it("rejects new semaphores and large access tokens, but not small tokens or changes that add nothing", () => {
    const b = machine();
    b.do(token("known", 64));
    b.do(semaphore("known"));
    b.open("user");
    b.acquire("user", "user-1", { semaphore: "claimed", permits: 1, capacity: 1 });
    const proposals = [
      semaphore("new"),
      token("new", 64),
      semaphore("known"),
      token("known", 64),
      token("new", 2),
      semaphore("claimed"),
    ];

    const pending = { count: 0, textLength: 0, extraBytes: 0 };
    const rejected = proposals.map((proposal) => exceedsBudget(b.state, proposal, pending, 1_000));

    expect(rejected).toEqual([true, true, false, false, false, false]);
  });

  it("is not overfilled by a burst of sessions with many metadata keys", () => {
    const fixture = new DriverFixture({ stateBytes: budget }).lead();
    const metadata = Array.from({ length: 500 }, (_, i) => [`${100 + i}`, ""] as const);

    for (let i = 0; i < 50; i++) {
      const sessionId = `s${i}`.padEnd(16, "-");
      fixture.node.propose(
        { ...opening(), sessionId, sessionRef: sessionId, ttlMs: 60_000, metadata },
        () => undefined,
      );
    }
    fixture.settle();

    expect(usedBytes(fixture.node.staleView().state, budget) / budget).toSatisfy(
      (used: number) => used > 0.9 && used < 1.2,
    );
  });
});
