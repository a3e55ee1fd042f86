/** Tests when peer connections are replaced after a certificate change. */
import { expect, it } from "vitest";
import { Renewal } from "../../../src/server/transport/renewal.ts";

const trusting = (...names: string[]) => ({
  ca: names.map((name) => `-----BEGIN CERTIFICATE-----\n${name}\n-----END CERTIFICATE-----\n`).join(""),
  memberIdentity: undefined as string | undefined,
});

/** Returns how many seconds after the change an older connection is replaced. */
function delayOf({ after = trusting("a", "b"), hangMs = 0, silentSeconds = 0 }) {
  const renewal = new Renewal();
  renewal.recordChange(trusting("a", "b"), 0);
  renewal.tick(1_000, 0);
  const changedAtMs = 2_000 + hangMs;
  renewal.recordChange(after, changedAtMs);
  return [...Array(100).keys()].find(
    (i) => renewal.tick(changedAtMs + 1_000 * i, i < silentSeconds ? 4_000 : 2_000) === changedAtMs,
  );
}

it.each([
  ["in a healthy cluster", 0, {}],
  ["after this node has hung", 15, { hangMs: 8_000 }],
  ["after a peer has hung", 19, { silentSeconds: 5 }],
  ["while a peer keeps stalling", 60, { silentSeconds: 100 }],
  ["after a hang, with one more CA", 15, { hangMs: 8_000, after: trusting("b", "c", "a") }],
  ["after a hang, with one CA removed", 0, { hangMs: 8_000, after: trusting("a") }],
  [
    "after a hang, with another identity",
    0,
    { hangMs: 8_000, after: { ...trusting("a", "b"), memberIdentity: "x" } },
  ],
])("%s, connections are replaced after %i s", (_, seconds, situation) => {
  expect(delayOf(situation)).toBe(seconds);
});
