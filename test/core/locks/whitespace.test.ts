/**
 * Names are trimmed: `nightly ` means `nightly`, so stray whitespace cannot give two clients separate locks.
 */
import { describe, expect, it } from "vitest";
import { TestMachine } from "./test-machine.ts";

/** Creates a lock machine at a version that trims names. */
function machine(): TestMachine {
  const b = new TestMachine({ lockDelayMs: 0 });
  b.raiseVersion();
  b.open("one");
  b.open("two");
  return b;
}

function names({ state }: TestMachine): readonly string[] {
  return [...state.resources.values()].map(({ name }) => name);
}

const claim = (state: string) => ({ kind: "claim", claim: { state } });

it.each(["nightly ", " nightly", "\u00a0nightly\u3000", "\ufeffnightly"])(
  'the name %j refers to the lock "nightly"',
  (name) => {
    const b = machine();
    expect(b.acquire("one", "c", { lock: name })).toMatchObject(claim("held"));
    expect(b.acquire("two", "d", { lock: "nightly" })).toMatchObject(claim("ended"));
    expect(names(b)).toEqual(["nightly"]);
  },
);

it("whitespace is also trimmed around path segments and in semaphore names", () => {
  const b = machine();
  b.acquire("one", "c", { lock: "prod /web" });
  expect(b.acquire("two", "d", { lock: "prod/ web" })).toMatchObject(claim("ended"));
  b.semaphore("pool ", 1);
  expect(b.acquire("one", "e", { semaphore: "pool" })).toMatchObject(claim("held"));
  expect(b.acquire("two", "f", { semaphore: "pool " })).toMatchObject(claim("ended"));
});

it.each([" ", "a/ /b", " _x", "a/.. "])(
  "the name %j is not trimmed, because the result would be invalid",
  (name) => {
    const b = machine();
    b.acquire("one", "c", { lock: name });
    expect(names(b)).toEqual([name]);
  },
);

it("an untrimmed lock name from an earlier version stays in effect while the lock is held", () => {
  const b = new TestMachine({ lockDelayMs: 0 });
  for (const id of ["one", "two"]) b.open(id);
  b.acquire("one", "c", { lock: "nightly " });
  b.raiseVersion();

  expect(b.acquire("two", "d", { lock: "nightly " })).toMatchObject(claim("ended"));
  // A retry is the same request, even if its name now resolves to a different lock.
  b.release("one", "c");
  expect(b.acquire("two", "d", { lock: "nightly " })).toMatchObject(claim("ended"));
  expect(b.acquire("two", "e", { lock: "nightly " })).toMatchObject(claim("held"));
  expect(names(b)).toEqual(["nightly"]);
});

describe("a Redis key with whitespace around its name", () => {
  const setKey = (b: TestMachine) =>
    b.do({
      kind: "change-keys",
      keys: [{ name: "job ", seen: 0, effect: "new", value: [["value", "x"]], leaseMs: 5_000 }],
    });

  it("can no longer be created", () => {
    const b = machine();

    expect(setKey(b).kind).toBe("keys-moved");
    expect(names(b)).toEqual([]);
  });

  it("that was created by an earlier version does not allow two holders of the same lock", () => {
    const b = new TestMachine({ lockDelayMs: 0 });
    b.do({ kind: "raise-version", version: 8 });
    for (const id of ["one", "two"]) b.open(id, { ttlMs: 60_000 });
    b.acquire("one", "c", { lock: "job " });
    expect(setKey(b).kind).toBe("keys-changed");
    b.raiseVersion();

    b.acquire("two", "d", { lock: "job ", waitMs: 60_000 });
    b.advance(5_000);

    expect([b.stateOf("c"), b.stateOf("d")]).toEqual(["held", "waiting"]);
  });
});
