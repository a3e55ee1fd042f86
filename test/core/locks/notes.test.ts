/**
 * Tests lock notes (Guarantees §4). `model.test.ts` checks them against the naive model with random
 * operations.
 */
import { describe, expect, it } from "vitest";
import { newestVersion } from "../../../src/core/locks/machine.ts";
import { TestMachine } from "./test-machine.ts";

function held(version = newestVersion): TestMachine {
  const b = new TestMachine({ claims: 4, claimsPerSession: 4 });
  b.do({ kind: "raise-version", version });
  b.open("s", { lockDelayMs: 0 });
  b.acquire("s", "c");
  return b;
}

const noteOf = ({ state }: TestMachine, name = "a"): string | undefined => state.notes.get(name)?.text;

it("a note outlives its hold, and only the next holder can change it", () => {
  const b = held();
  b.note("s", "c", "one");
  b.release("s", "c");
  expect(b.note("s", "c", "late").kind).toBe("claim-ended");
  expect(noteOf(b)).toBe("one");

  b.acquire("s", "d");
  b.note("s", "d", "two");
  expect(b.state.notes.get("a")).toMatchObject({ text: "two", fence: b.claim("d").grant?.fence });
});

it("a delayed duplicate of a note write changes nothing, even if the note has since been cleared", () => {
  const b = held();
  const seen = b.claim("c").revision;
  b.note("s", "c", "one", { seen });
  expect(b.note("s", "c", "one", { seen }).kind).toBe("noted");
  b.note("s", "c", "", { seen: b.claim("c").revision });
  expect(b.note("s", "c", "one", { seen }).kind).toBe("note-conflict");
  expect(noteOf(b)).toBeUndefined();
});

it("a no-op note write still causes a conflict for a delayed write with the same `seen` revision", () => {
  const b = held();
  b.note("s", "c", "a");
  const seen = b.claim("c").revision;
  b.note("s", "c", "a", { seen });
  expect(b.note("s", "c", "b", { seen }).kind).toBe("note-conflict");
});

it("a note write must specify the lock if the hold covers several locks, and is rejected for a shared hold", () => {
  const b = held();
  const mode = "exclusive" as const;
  b.acquire("s", "two", { resources: ["x", "y"].map((name) => ({ kind: "lock", name, mode })) });
  b.acquire("s", "shared", { lock: "z", mode: "shared" });

  expect(b.note("s", "two", "?").kind).toBe("not-writable");
  expect(b.note("s", "shared", "?").kind).toBe("not-writable");
  expect(b.note("s", "two", "here", { name: "y" }).kind).toBe("noted");
  expect([noteOf(b, "x"), noteOf(b, "y")]).toEqual([undefined, "here"]);
});

describe("a note", () => {
  it("counts toward the cluster's claim limit, but can still be changed once the limit is reached", () => {
    const b = held();
    for (const name of ["x", "y"]) b.acquire("s", name, { lock: name });
    expect(b.note("s", "c", "fits").kind).toBe("noted");
    expect(b.note("s", "x", "one more")).toMatchObject({ kind: "quota", limit: "claims" });
    expect(b.acquire("s", "z", { lock: "z" })).toMatchObject({ kind: "quota", limit: "claims" });
    expect(b.note("s", "c", "changed").kind).toBe("noted");
    expect(b.note("s", "c", "").kind).toBe("noted");
    expect(b.note("s", "x", "one more").kind).toBe("noted");
  });

  it("counts toward the claim limit of the token that last wrote it", () => {
    const b = new TestMachine();
    b.raiseVersion();
    for (const [id, token] of [
      ["s", "few"],
      ["t", "other"],
    ] as const) {
      b.open(id, { realm: b.token(token, { claimsMax: 2 }) });
      b.acquire(id, id, { lock: id });
    }
    expect(b.note("s", "s", "mine").kind).toBe("noted");
    expect(b.acquire("s", "more", { lock: "more" })).toMatchObject({ kind: "quota", token: "few" });
    b.release("s", "s");
    b.release("t", "t");
    b.acquire("t", "t2", { lock: "s" });
    b.note("t", "t2", "taken over");
    expect(b.acquire("s", "again", { lock: "again" }).kind).toBe("claim");
    expect(b.acquire("t", "again2", { lock: "again2" })).toMatchObject({ kind: "quota", token: "other" });
  });
});

describe("a run-once job", () => {
  /** Runs the job under a new hold unless it is already done. Returns whether it ran. */
  function job(b: TestMachine, key: string, work = (_claim: string): boolean => true): boolean {
    const id = `c${b.state.revision}`;
    b.acquire("s", id, { lock: "job" });
    const outcome = b.reserve("s", id, key);
    const isDue = outcome.kind === "note-reserved" && !outcome.isDone;
    if (isDue && work(id)) b.note("s", id, key, { isKey: true });
    b.release("s", id);
    return isDue;
  }

  it("counts as done while its key is among the last 400 recorded, even if failed jobs wrote notes in between", () => {
    const b = held();
    b.checksEach = false;
    for (let day = 0; day < 400; day++) {
      job(b, `day ${day}`, (id) => b.note("s", id, `row ${day}`).kind !== "noted");
      expect(job(b, `day ${day}`)).toBe(true);
    }

    expect(["day 0", "day 399", "row 399", "day 1", "day 0"].map((key) => job(b, key))).toEqual([
      false,
      false,
      true,
      false,
      true,
    ]);
  });

  it("remembers a key that an older client wrote as a plain note, in version 14", () => {
    const b = held(14);
    b.acquire("s", "old", { lock: "job" });
    b.note("s", "old", "monday");
    b.release("s", "old");

    expect([job(b, "tuesday"), job(b, "monday")]).toEqual([true, false]);
  });

  it("stays recorded if another job clears the note, but in version 14 not if that happens outside a job", () => {
    const b = held(14);
    job(b, "monday");
    job(b, "tuesday", (id) => b.note("s", id, "").kind !== "noted");
    expect(job(b, "monday")).toBe(false);

    b.acquire("s", "reset", { lock: "job" });
    b.note("s", "reset", "");

    expect(b.state.notes.size).toBe(0);
  });

  it("is recorded even if a quota is reached while it runs, and leaves no note if it fails", () => {
    const b = held();
    job(b, "fails", () => false);
    expect([b.state.notes.size, b.state.noteBytes]).toEqual([0, 0]);

    b.reserve("s", "c", "monday");
    for (const name of ["x", "y"]) b.acquire("s", name, { lock: name });

    expect(b.reserve("s", "x", "monday")).toMatchObject({ kind: "quota", limit: "claims" });
    expect(b.note("s", "c", "monday", { isKey: true, bytesMax: 0 }).kind).toBe("noted");
  });
});

it("a note write with `replaces` is an idempotent compare-and-set", () => {
  const b = held();
  const writes = [
    ["1", ""],
    ["1", ""],
    ["3", "2"],
    ["2", "1"],
  ] as const;

  const outcomes = writes.map(([text, replaces]) => b.note("s", "c", text, { replaces }).kind);

  expect(outcomes).toEqual(["noted", "noted", "note-changed", "noted"]);
  expect(noteOf(b)).toBe("2");
});

describe("the memory budget for notes", () => {
  const bytesMax = 4_000;
  const long = "x".repeat(1_500);

  function tokens(): TestMachine {
    const b = new TestMachine();
    b.raiseVersion();
    for (const id of ["one", "two", "three"]) {
      b.open(id, { realm: b.token(id) });
      for (const lock of [`${id}/a`, `${id}/b`]) b.acquire(id, lock, { lock });
    }
    return b;
  }

  it("limits each token to half of the budget, and all tokens combined to the whole budget", () => {
    const b = tokens();
    const write = (id: string, lock: string) => b.note(id, `${id}/${lock}`, long, { bytesMax });

    expect(write("one", "a").kind).toBe("noted");
    expect(write("one", "b")).toEqual({ kind: "quota", limit: "noteBytes", max: 2_000, token: "one" });
    expect(write("two", "a").kind).toBe("noted");
    expect(write("three", "a")).toEqual({ kind: "quota", limit: "noteBytes", max: 4_000 });
  });

  it("never prevents a note from being shortened or removed", () => {
    const b = tokens();
    b.note("one", "one/a", long);

    for (const text of ["short", ""])
      expect(b.note("one", "one/a", text, { bytesMax: 0 }).kind).toBe("noted");
    expect(b.state.noteBytes).toBe(0);
  });
});

it("an operator's note removal skips a note that was rewritten after it was selected", () => {
  const b = held();
  b.note("s", "c", "new");
  const { wallMs = 0 } = b.state.notes.get("a") ?? {};

  expect(b.do({ kind: "remove-notes", notes: [{ name: "a", wallMs: wallMs - 1 }] })).toMatchObject({
    count: 0,
  });
  expect(b.removeNote("a")).toMatchObject({ count: 1 });
  expect(b.state.notes.size).toBe(0);
});

it("an upgrade moves the note of a lock name with whitespace to the trimmed name", () => {
  const b = new TestMachine();
  b.open("s");
  b.acquire("s", "c", { lock: "job " });
  b.do({ kind: "raise-version", version: 8 });
  b.note("s", "c", "before");

  b.raiseVersion();
  const moved = noteOf(b, "job");
  b.note("s", "c", "after");

  expect([moved, noteOf(b, "job"), b.state.notes.size]).toEqual(["before", "after", 1]);
});

it("among waiters with the same `latest` key, the highest number wins, regardless of arrival order", () => {
  const b = held();
  const wait = { waitMs: 9_000, latest: "web" };
  b.acquire("s", "two", { ...wait, latestNumber: 2 });
  b.acquire("s", "one", { ...wait, latestNumber: 1 });
  expect([b.stateOf("two"), b.stateOf("one")]).toEqual(["waiting", "ended: superseded"]);
  b.acquire("s", "three", { ...wait, latestNumber: 3 });
  expect([b.stateOf("two"), b.stateOf("three")]).toEqual(["ended: superseded", "waiting"]);
  b.acquire("s", "again", { ...wait, latestNumber: 3 });
  expect([b.stateOf("three"), b.stateOf("again")]).toEqual(["ended: superseded", "waiting"]);
});
