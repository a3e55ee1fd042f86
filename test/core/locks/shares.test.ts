/** Tests per-token quotas (Guarantees §10), which were added in lock machine version 4. */
import { describe, expect, it } from "vitest";
import { TestMachine } from "./test-machine.ts";

function machine(settings = {}): TestMachine {
  const b = new TestMachine(settings);
  b.raiseVersion();
  return b;
}

const day = { ttlMs: 86_400_000 };

describe("a token's sessions", () => {
  it("are limited to 90% of the cluster limit, leaving capacity for other callers", () => {
    const b = machine({ sessions: 10 });
    const greedy = { ...day, realm: b.token("greedy") };

    const opened = Array.from({ length: 11 }, (_, i) => b.open(`g${i}`, greedy));

    const rejection = { kind: "quota", limit: "sessionsMax", max: 9, token: "greedy" };
    expect(opened.map(({ kind }) => kind)).toEqual([...Array(9).fill("session"), "quota", "quota"]);
    expect(opened.at(-1)).toEqual(rejection);
    expect(b.open("o", { realm: b.token("other") })).toMatchObject({ kind: "session" });
    expect(b.open("late")).toMatchObject({ kind: "quota", limit: "sessions" });
  });

  it("can have their own limit, which is adjustable and removable at any time", () => {
    const b = machine();
    const realm = b.token("ci", { sessionsMax: 1 });
    b.open("one", { realm });
    const rejected = b.open("two", { realm });
    b.token("ci", { sessionsMax: 2 });
    const more = b.open("two", { realm });
    b.token("ci", { sessionsMax: 0 });
    const none = b.open("three", { realm });
    b.token("ci");

    expect([rejected, more, none]).toMatchObject([{ max: 1 }, { kind: "session" }, { max: 0 }]);
    expect(b.open("one", { realm })).toMatchObject({ kind: "session", created: false });
    expect(b.open("three", { realm })).toMatchObject({ kind: "session" });
  });

  it("stop counting toward the limit once they expire, even before the sweep", () => {
    const b = machine({ sweepBudget: 1 });
    const realm = b.token("ci", { sessionsMax: 3 });
    for (const id of ["a", "b", "c"]) b.open(id, { realm });
    b.time += 60_000;

    expect(b.open("d", { realm })).toMatchObject({ kind: "session" });
  });

  it("cannot be opened after the token is deleted, and do not count toward a new token of the same name", () => {
    const b = machine({ sessions: 10 });
    const realm = b.token("ci");
    b.open("old", { ...day, realm });
    b.do({ kind: "delete-token", name: "ci" });
    b.time++;

    expect(b.open("late", { realm })).toEqual({ kind: "token-unknown", name: "ci" });
    const next = b.token("ci", { sessionsMax: 1 });
    expect(b.open("late", { realm })).toEqual({ kind: "token-unknown", name: "ci" });
    expect(b.open("new", { realm: next })).toMatchObject({ kind: "session" });
    expect([...b.state.shares.keys()]).toEqual([realm, next]);
  });
});

describe("a token's claims", () => {
  it("are limited to 90% of the cluster limit, counting held and waiting claims across all its sessions", () => {
    const b = machine({ claims: 10, claimsPerSession: 10 });
    const realm = b.token("greedy");
    for (const id of ["a", "b"]) b.open(id, { realm });
    b.open("o");

    for (let i = 0; i < 9; i++) b.acquire(i % 2 === 0 ? "a" : "b", `c${i}`, { waitMs: 1_000 });

    const rejection = { kind: "quota", limit: "claimsMax", max: 9, token: "greedy" };
    expect(b.acquire("b", "c9", { lock: "z" })).toEqual(rejection);
    expect(b.acquire("o", "o1", { lock: "o" })).toMatchObject({ kind: "claim" });
    b.release("a", "c0");
    expect(b.acquire("b", "c9", { lock: "z" })).toMatchObject({ kind: "claim" });
  });

  it("include the barriers of ended holds, so short holds cannot exhaust the cluster's capacity", () => {
    const b = machine();
    const realm = b.token("ci", { claimsMax: 1 });
    b.open("a", { ttlMs: 60_000, realm });
    b.acquire("a", "short", { lock: "x", maxHoldMs: 1 });
    b.advance(10);
    b.close("a");
    b.open("b", { ttlMs: 60_000, realm });

    expect(b.barriers("x")).toMatchObject([{ reason: "hand-back" }]);
    expect(b.acquire("b", "next", { lock: "y" })).toMatchObject({ kind: "quota", limit: "claimsMax" });
    b.advance(60_000);
    b.open("c", { realm });
    expect(b.acquire("c", "next", { lock: "y" })).toMatchObject({ kind: "claim" });
  });
});

it("all Redis keys share one claim quota, equal to the quota of a single token", () => {
  const b = machine({ claims: 10, claimsPerSession: 10 });
  b.open("s", { realm: b.token("ci") });
  const key = (name: string) => ({ name, seen: 0, effect: "new", value: [], leaseMs: undefined }) as const;
  const keys = Array.from({ length: 9 }, (_, i) => key(`k${i}`));

  expect(b.do({ kind: "change-keys", keys: [...keys, key("k9")] })).toMatchObject({ kind: "quota", max: 9 });
  expect(b.do({ kind: "change-keys", keys })).toEqual({ kind: "keys-changed" });
  expect(b.acquire("s", "c")).toMatchObject({ kind: "claim" });
  expect(b.do({ kind: "change-keys", keys: [key("k9")] })).toMatchObject({ kind: "quota" });
});

it("a token's usage record is dropped when its usage reaches zero, so deleted tokens use no memory", () => {
  const b = machine();
  const realm = b.token("ci");
  b.open("a", { realm });
  b.acquire("a", "c");
  b.do({ kind: "delete-token", name: "ci" });
  const before = { ...b.state.shares.get(realm) };
  b.kill("a");
  b.advance(60_000);

  expect(before).toMatchObject({ sessions: 1, claims: 1 });
  expect(b.state.shares.size).toBe(0);
});
