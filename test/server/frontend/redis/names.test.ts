import fc from "fast-check";
import { expect, it } from "vitest";
import { lockNameErrorOf } from "../../../../src/api/names.ts";
import { trimName } from "../../../../src/base/trim-name.ts";
import { lockNameOf, storedNameOf } from "../../../../src/server/frontend/redis/names.ts";
import { TestMachine } from "../../../core/locks/test-machine.ts";
import { check } from "../../../support/prop.ts";

const latin = (text: string): string => Buffer.from(text).toString("latin1");

it.each([
  ["jobs/42", "jobs/42"],
  ["lock:{user}:7", "lock:{user}:7"],
  ["App\\Jobs", "App%5CJobs"],
  ["Zürich", "Zürich"],
  ["100%", "100%25"],
  ["_own", "%5Fown"],
  ["/a//b/", "%2Fa%2F/b%2F"],
  ["a/../b/.", "a/%2E%2E/b/%2E"],
  ["a\nb", "a%0Ab"],
  ["\n\u0308", "%0A%CC%88"],
  ["", "%"],
])("the Redis key %j maps to the lock %j", (key, name) => {
  expect(lockNameOf(latin(key), 0)).toBe(name);
  expect(lockNameOf(latin(key), 3)).toBe(`db3/${name}`);
});

it("Redis key bytes that are not valid UTF-8 are percent-encoded in the lock name", () => {
  expect(lockNameOf("\x85\xff", 0)).toBe("%85%FF");
  expect(lockNameOf(latin("\x85"), 0)).toBe("%C2%85");
});

it.each([
  ["job ", "job%20"],
  ["  a / b", "%20 a%20/%20b"],
  ["\u00a0a b", "%C2%A0a b"],
])("the key %j is stored as %j, which is unaffected by whitespace trimming", (key, name) => {
  const machine = new TestMachine();
  machine.raiseVersion();

  expect(storedNameOf(lockNameOf(latin(key), 0), machine.state)).toBe(name);
});

it("a pre-upgrade key with unescaped whitespace keeps its old lock name until it expires", () => {
  const machine = new TestMachine();
  const stored = () => storedNameOf("job ", machine.state);
  const value = [["value", "x"]] as const;
  machine.do({
    kind: "change-keys",
    keys: [{ name: "job ", seen: 0, effect: "new", value, leaseMs: 5_000 }],
  });

  machine.raiseVersion();
  const during = stored();
  machine.advance(5_000);

  expect([during, stored()]).toEqual(["job ", "job%20"]);
});

it("every Redis key maps to a distinct valid lock name", () => {
  const machine = new TestMachine();
  machine.raiseVersion();
  const byte = fc.oneof(
    fc.constantFrom(..."%/._\\a0EF\x85\xc2\xc3\xbc\u00cc\u0088\n 2"),
    fc.integer({ min: 0, max: 255 }).map((code) => String.fromCharCode(code)),
  );
  const key = fc.string({ unit: byte, maxLength: 6 });
  const keys = new Map<string, string>();
  check(
    fc.property(key, (one) => {
      const name = storedNameOf(lockNameOf(one, 0), machine.state);
      expect(trimName(name)).toBe(name);
      expect(lockNameErrorOf(name)).toBeUndefined();
      expect(keys.get(name) ?? one).toBe(one);
      keys.set(name, one);
    }),
    20_000,
  );
});
