import { describe, expect, it } from "vitest";
import { checkHistory } from "./all.ts";
import { generateHistory } from "./generate.ts";
import type { Bug } from "./service.ts";

/** Maps each of the model service's seeded bugs to the rules that it must violate within a few histories. */
const rulesFor: Readonly<Record<Bug, readonly string[]>> = {
  "readers do not exclude writers": ["I1-exclusion"],
  "lock-delay is skipped": ["I8-lock-delay"],
  "waiters are granted in LIFO order": ["I6-fifo"],
  "sessions expire after half their TTL": ["L9-never-early"],
  "sessions never expire": ["L10-never-late"],
  "one permit too many": ["I2-permits"],
  "shared holds are not released": ["witness-look"],
  "readers share a fencing token": ["I3-one-fence"],
  "ended claims are forgotten": ["I4-one-end"],
  "ended sessions are granted locks": ["witness-claim"],
  "every other try-lock is rejected": ["witness-refusal"],
};

describe("history checkers on a model service with a seeded bug", () => {
  for (const [bug, rules] of Object.entries(rulesFor)) {
    it(`report the bug "${bug}" as a violation of ${rules.join(" and ")} within a few histories`, () => {
      const violated = new Set<string>();
      for (let seed = 1; seed <= 8 && !rules.every((rule) => violated.has(rule)); seed++) {
        const history = generateHistory({ seed, clients: 5, operations: 800, bug: bug as Bug });

        for (const { rule } of checkHistory(history)) violated.add(rule);
      }

      expect([...violated]).toEqual(expect.arrayContaining([...rules]));
    });
  }
});
