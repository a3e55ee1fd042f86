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
import { Bench } from "./bench.ts";

type KeyChangeSpec = Pick<KeyChange, "name" | "effect"> & {
  readonly value?: string;
  readonly leaseMs?: KeyChange["leaseMs"];
};

function keyChangeOf(bench: Bench, { name, effect, value, leaseMs }: KeyChangeSpec): KeyChange {
  const seen = bench.state.resources.get(name)?.revision ?? 0;
  return { name, seen, effect, value: value === undefined ? [] : [["value", value]], leaseMs };
}

function change(bench: Bench, ...keys: readonly KeyChangeSpec[]): Outcome {
  return bench.do({ kind: "change-keys", keys: keys.map((key) => keyChangeOf(bench, key)) });
}

function holdOf({ state }: Bench, name: string) {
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
    const bench = new Bench();
    const before = bench.state.claims.size;
    change(bench, { name: "a", ...taken });
    bench.open("s");
    bench.acquire("s", "c", { waitMs: 60_000 });

    bench.advance(4_999);
    const early = bench.state.claims.get("c")?.state;
    bench.advance(1);

    expect([early, bench.state.claims.get("c")?.state]).toEqual(["waiting", "held"]);
    expect(bench.state.claims.size).toBe(before + 1);
    expect(bench.state.remembered.size).toBe(0);
  });

  it("keeps its fencing token when its value or lease changes, and gets a new one when replaced", () => {
    const bench = new Bench();
    change(bench, { name: "a", ...taken });
    const first = holdOf(bench, "a")?.grant?.fence ?? 0;
    bench.advance(4_000);
    change(bench, { name: "a", effect: "changed", value: "you", leaseMs: 3_000 });
    bench.advance(2_999);
    const changed = holdOf(bench, "a");
    change(bench, { name: "a", effect: "changed", value: "you", leaseMs: undefined });
    bench.advance(1_000_000);
    const lasting = holdOf(bench, "a");
    change(bench, { name: "a", effect: "new", value: "third" });

    expect(changed).toMatchObject({ grant: { fence: first }, terms: { metadata: [["value", "you"]] } });
    expect(lasting?.grant?.fence).toBe(first);
    expect(holdOf(bench, "a")?.grant?.fence).toBeGreaterThan(first);
  });

  it("is granted to a waiting HTTP client in the same entry that deletes it", () => {
    const bench = new Bench();
    change(bench, { name: "a", ...taken });
    bench.open("s");
    bench.acquire("s", "c", { waitMs: 60_000 });

    const outcome = change(bench, { name: "a", effect: "freed" });

    expect(outcome).toEqual({ kind: "keys-changed" });
    expect(bench.state.claims.get("c")?.state).toBe("held");
  });

  it("belongs to a session that cannot be killed and that survives a restore", () => {
    const bench = new Bench();
    change(bench, { name: "a", ...taken });

    const killed = bench.do({ kind: "kill-session", sessionRef: "_keys", note: "" });
    prepareRestore(bench.state);

    expect(killed).toEqual({ kind: "session-unknown" });
    expect(holdOf(bench, "a")?.state).toBe("held");
  });

  it("makes the leader log the cluster time often enough for the key's lease to expire", () => {
    const bench = new Bench();
    change(bench, { name: "a", ...taken });

    expect(timeLogIntervalMs(bench.state)).toBeLessThanOrEqual(5_000);
  });
});

describe("a change-keys command", () => {
  const cases: readonly (readonly [string, (bench: Bench) => void])[] = [
    ["if one of the locks that it read has changed", (bench) => void bench.acquire("s", "c", { lock: "b" })],
    [
      "if one of its locks has since been acquired over HTTP",
      (bench) => void bench.acquire("s", "c", { lock: "a" }),
    ],
  ];
  it.each(cases)("has no effect %s", (_, interfere) => {
    const bench = new Bench();
    bench.open("s");
    const keys = [
      keyChangeOf(bench, { name: "a", ...taken }),
      keyChangeOf(bench, { name: "b", effect: "same" }),
      keyChangeOf(bench, { name: "c", ...taken }),
    ];
    interfere(bench);

    expect(bench.do({ kind: "change-keys", keys })).toEqual({ kind: "keys-moved" });
    expect(bench.state.resources.get("c")).toBeUndefined();
  });

  it("has no effect if it would take a lock from the holder or bypass waiters", () => {
    const bench = new Bench();
    bench.open("s");
    bench.acquire("s", "c", { lock: "http" });
    change(bench, { name: "key", ...taken });
    bench.acquire("s", "d", { lock: "key", waitMs: 60_000 });
    const { fence } = bench.state;

    for (const [name, effect] of [
      ["http", "freed"],
      ["http", "changed"],
      ["http", "new"],
      ["key", "new"],
      ["free", "freed"],
      ["free", "changed"],
    ] as const)
      expect(change(bench, { name, effect, value: "me" })).toEqual({ kind: "keys-moved" });
    expect(bench.state.fence).toBe(fence);
  });

  it("has no effect if it would exceed the claim limit, not counting expired keys", () => {
    const bench = new Bench({ claims: 2 });
    change(bench, { name: "a", ...taken }, { name: "b", ...taken });

    const full = change(bench, { name: "c", ...taken });
    const inPlace = change(bench, { name: "a", effect: "freed" }, { name: "c", ...taken });
    bench.time += 5_000;
    const later = change(bench, { name: "d", ...taken }, { name: "e", ...taken });

    expect(full).toEqual({ kind: "quota", limit: "claims", max: 2 });
    expect([inPlace, later]).toEqual([{ kind: "keys-changed" }, { kind: "keys-changed" }]);
  });
});

/** Returns `key`, adjusted to a change that is valid for the lock's current state. */
function toValidChange(bench: Bench, key: KeyChangeSpec): KeyChangeSpec {
  const { holders, queue } = bench.state.resources.get(key.name) ?? {};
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
      const bench = new Bench();
      bench.open("s", { ttlMs: 1_000_000 });
      steps.forEach((each, i) => {
        if ("keys" in each) {
          if (change(bench, ...each.keys.map((key) => toValidChange(bench, key))).kind === "keys-changed")
            changed++;
        } else if ("acquire" in each)
          bench.acquire("s", `c${i}`, { lock: each.acquire, waitMs: each.waitMs });
        else bench.advance(each.pass);
      });
      const copy = copyOf(bench.state);
      expect(stateHash(copy)).toBe(stateHash(bench.state));
      bench.advance(2_000);
      apply(copy, bench.log.at(-1) as (typeof bench.log)[number]);
      expect(stateHash(copy)).toBe(stateHash(bench.state));
    }),
    2_000,
  );
  expect(changed).toBeGreaterThan(scaled(2_000));
});
