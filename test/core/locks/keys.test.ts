/**
 * Tests Redis keys in the lock machine. Keys are ordinary locks, change atomically, and leave no records
 * behind.
 */
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { Source } from "../../../src/core/codec/fields.ts";
import { decodeImageRecord, encodeImageRecord } from "../../../src/core/codec/image.ts";
import type { KeyChange } from "../../../src/core/locks/commands.ts";
import { apply, timeLogIntervalMs } from "../../../src/core/locks/machine.ts";
import type { Outcome } from "../../../src/core/locks/outcomes.ts";
import type { MachineState } from "../../../src/core/locks/records.ts";
import { stateHash } from "../../../src/core/locks/snapshot/hash.ts";
import { imageOf } from "../../../src/core/locks/snapshot/image.ts";
import { ImageReader } from "../../../src/core/locks/snapshot/image-reader.ts";
import { prepareRestore } from "../../../src/core/locks/snapshot/restored.ts";
import { check } from "../../support/prop.ts";
import { scaled } from "../../support/scale.ts";
import { TestMachine } from "./test-machine.ts";

type KeyChangeSpec = Pick<KeyChange, "name" | "effect"> & {
  readonly value?: string;
  readonly leaseMs?: KeyChange["leaseMs"];
};

function keyChangeOf(machine: TestMachine, { name, effect, value, leaseMs }: KeyChangeSpec): KeyChange {
  const seen = machine.state.resources.get(name)?.revision ?? 0;
  return { name, seen, effect, value: value === undefined ? [] : [["value", value]], leaseMs };
}

function change(machine: TestMachine, ...keys: readonly KeyChangeSpec[]): Outcome {
  return machine.do({ kind: "change-keys", keys: keys.map((key) => keyChangeOf(machine, key)) });
}

function holdOf({ state }: TestMachine, name: string) {
  return state.resources.get(name)?.holders.first();
}

function copyOf(state: MachineState): MachineState {
  const reader = new ImageReader({ idleEntries: 2 });
  reader.begin(state.version);
  for (const record of imageOf(state)) {
    const bytes = encodeImageRecord(record).slice();
    reader.add(decodeImageRecord(new Source(bytes)));
  }
  return reader.end();
}

const taken = { effect: "new", value: "me", leaseMs: 5_000 } as const;

describe("a Redis key", () => {
  it("blocks other claims until its lease expires, and then leaves no record", () => {
    const machine = new TestMachine();
    const before = machine.state.claims.size;
    change(machine, { name: "a", ...taken });
    machine.open("s");
    machine.acquire("s", "c", { waitMs: 60_000 });

    machine.advance(4_999);
    const early = machine.state.claims.get("c")?.state;
    machine.advance(1);

    expect([early, machine.state.claims.get("c")?.state]).toEqual(["waiting", "held"]);
    expect(machine.state.claims.size).toBe(before + 1);
    expect(machine.state.remembered.size).toBe(0);
  });

  it("keeps its fencing token when its value or lease changes, and gets a new one when replaced", () => {
    const machine = new TestMachine();
    change(machine, { name: "a", ...taken });
    const first = holdOf(machine, "a")?.grant?.fence ?? 0;
    machine.advance(4_000);
    change(machine, { name: "a", effect: "changed", value: "you", leaseMs: 3_000 });
    machine.advance(2_999);
    const changed = holdOf(machine, "a");
    change(machine, { name: "a", effect: "changed", value: "you", leaseMs: undefined });
    machine.advance(1_000_000);
    const lasting = holdOf(machine, "a");
    change(machine, { name: "a", effect: "new", value: "third" });

    expect(changed).toMatchObject({ grant: { fence: first }, terms: { metadata: [["value", "you"]] } });
    expect(lasting?.grant?.fence).toBe(first);
    expect(holdOf(machine, "a")?.grant?.fence).toBeGreaterThan(first);
  });

  it("is granted to a waiting HTTP client in the same entry that deletes it", () => {
    const machine = new TestMachine();
    change(machine, { name: "a", ...taken });
    machine.open("s");
    machine.acquire("s", "c", { waitMs: 60_000 });

    const outcome = change(machine, { name: "a", effect: "freed" });

    expect(outcome).toEqual({ kind: "keys-changed" });
    expect(machine.state.claims.get("c")?.state).toBe("held");
  });

  it("belongs to a session that cannot be killed and that survives a restore", () => {
    const machine = new TestMachine();
    change(machine, { name: "a", ...taken });

    const killed = machine.do({ kind: "kill-session", sessionRef: "_keys", note: "" });
    prepareRestore(machine.state);

    expect(killed).toEqual({ kind: "session-unknown" });
    expect(holdOf(machine, "a")?.state).toBe("held");
  });

  it("makes the leader log the cluster time often enough for the key's lease to expire", () => {
    const machine = new TestMachine();
    change(machine, { name: "a", ...taken });

    expect(timeLogIntervalMs(machine.state)).toBeLessThanOrEqual(5_000);
  });
});

describe("a change-keys command", () => {
  const cases: readonly (readonly [string, (machine: TestMachine) => void])[] = [
    [
      "if one of the locks that it read has changed",
      (machine) => void machine.acquire("s", "c", { lock: "b" }),
    ],
    [
      "if one of its locks has since been acquired over HTTP",
      (machine) => void machine.acquire("s", "c", { lock: "a" }),
    ],
  ];
  it.each(cases)("has no effect %s", (_, interfere) => {
    const machine = new TestMachine();
    machine.open("s");
    const keys = [
      keyChangeOf(machine, { name: "a", ...taken }),
      keyChangeOf(machine, { name: "b", effect: "same" }),
      keyChangeOf(machine, { name: "c", ...taken }),
    ];
    interfere(machine);

    expect(machine.do({ kind: "change-keys", keys })).toEqual({ kind: "keys-moved" });
    expect(machine.state.resources.get("c")).toBeUndefined();
  });

  it("has no effect if it would take a lock from the holder or bypass waiters", () => {
    const machine = new TestMachine();
    machine.open("s");
    machine.acquire("s", "c", { lock: "http" });
    change(machine, { name: "key", ...taken });
    machine.acquire("s", "d", { lock: "key", waitMs: 60_000 });
    const { fence } = machine.state;

    for (const [name, effect] of [
      ["http", "freed"],
      ["http", "changed"],
      ["http", "new"],
      ["key", "new"],
      ["free", "freed"],
      ["free", "changed"],
    ] as const)
      expect(change(machine, { name, effect, value: "me" })).toEqual({ kind: "keys-moved" });
    expect(machine.state.fence).toBe(fence);
  });

  it("has no effect if it would exceed the claim limit, not counting expired keys", () => {
    const machine = new TestMachine({ claims: 2 });
    change(machine, { name: "a", ...taken }, { name: "b", ...taken });

    const full = change(machine, { name: "c", ...taken });
    const inPlace = change(machine, { name: "a", effect: "freed" }, { name: "c", ...taken });
    machine.time += 5_000;
    const later = change(machine, { name: "d", ...taken }, { name: "e", ...taken });

    expect(full).toEqual({ kind: "quota", limit: "claims", max: 2 });
    expect([inPlace, later]).toEqual([{ kind: "keys-changed" }, { kind: "keys-changed" }]);
  });
});

/** Returns `key`, adjusted to a change that is valid for the lock's current state. */
function toValidChange(machine: TestMachine, key: KeyChangeSpec): KeyChangeSpec {
  const { holders, queue } = machine.state.resources.get(key.name) ?? {};
  const holder = holders?.first();
  if (holder === undefined)
    return { ...key, effect: queue === undefined && key.effect !== "same" ? "new" : "same" };
  const isBypassing = key.effect === "new" && (queue?.size ?? 0) > 0;
  return holder.id.startsWith("key:") && !isBypassing ? key : { ...key, effect: "same" };
}

/** The harness checks every invariant after each entry. */
it("any mix of Redis keys and other claims behaves the same after a snapshot is restored", () => {
  const name = fc.constantFrom("a", "b", "c", "d");
  const step = fc.oneof(
    fc.record({
      keys: fc.uniqueArray(
        fc.record({
          name,
          effect: fc.constantFrom("same" as const, "freed" as const, "changed" as const, "new" as const),
          value: fc.constantFrom("me", "you"),
          leaseMs: fc.constantFrom(undefined, 1, 700, 5_000),
        }),
        { selector: (key) => key.name, minLength: 1 },
      ),
    }),
    fc.record({ acquire: name, waitMs: fc.constantFrom(0, 3_000) }),
    fc.record({ pass: fc.constantFrom(0, 1, 600, 4_000) }),
  );
  let changed = 0;
  check(
    fc.property(fc.array(step, { minLength: 5, maxLength: 40 }), (steps) => {
      const machine = new TestMachine();
      machine.open("s", { ttlMs: 1_000_000 });
      steps.forEach((each, i) => {
        if ("keys" in each) {
          if (change(machine, ...each.keys.map((key) => toValidChange(machine, key))).kind === "keys-changed")
            changed++;
        } else if ("acquire" in each)
          machine.acquire("s", `c${i}`, { lock: each.acquire, waitMs: each.waitMs });
        else machine.advance(each.pass);
      });
      const copy = copyOf(machine.state);
      expect(stateHash(copy)).toBe(stateHash(machine.state));
      machine.advance(2_000);
      apply(copy, machine.log.at(-1) as (typeof machine.log)[number]);
      expect(stateHash(copy)).toBe(stateHash(machine.state));
    }),
    2_000,
  );
  expect(changed).toBeGreaterThan(scaled(2_000));
});
