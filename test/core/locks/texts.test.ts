/**
 * Tests memory accounting for client-supplied strings. In all other tests too, `checkLockState` verifies the
 * tracked total against the records after every entry.
 */
import { expect, it } from "vitest";
import { TestMachine } from "./test-machine.ts";

const metadata = [["url", "http://x"]] as const;

it("textLength counts only the strings of live sessions and claims", () => {
  const b = new TestMachine();
  b.raiseVersion();
  const lengths = [b.state.textLength];
  const record = (): unknown => lengths.push(b.state.textLength);
  b.open("s", { label: "four" });
  record();
  b.acquire("s", "c", { owner: "me", metadata });
  record();
  b.acquire("s", "refused", { metadata });
  record();
  const key = { name: "k", seen: 0, leaseMs: undefined } as const;
  b.do({ kind: "change-keys", keys: [{ ...key, effect: "new", value: [["value", "12345"]] }] });
  record();
  const { revision } = b.state;
  b.do({
    kind: "change-keys",
    keys: [{ ...key, seen: revision, effect: "changed", value: [["value", "1"]] }],
  });
  record();
  b.release("s", "c");
  record();
  b.close("s");
  record();

  // The session that owns all Redis keys has the label `redis`.
  expect(lengths).toEqual([0, 4, 17, 17, 32, 28, 15, 11]);
});

it("from version 4, an ended claim keeps neither its own metadata nor that of its blockers", () => {
  const keptIn = (isNewest: boolean): readonly unknown[] => {
    const b = new TestMachine();
    if (isNewest) b.raiseVersion();
    b.open("s");
    b.acquire("s", "c", { metadata });
    b.acquire("s", "refused", { metadata });
    b.release("s", "c");
    const [blocker] = b.claim("refused").end?.rejection?.blockedBy ?? [];
    return [b.claim("c").terms.metadata, b.claim("refused").terms.metadata, blocker?.metadata];
  };

  expect(keptIn(true)).toEqual([[], [], []]);
  expect(keptIn(false)).toEqual([metadata, metadata, metadata]);
});
