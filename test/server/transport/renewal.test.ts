/** Tests when peer connections are replaced after a certificate change. */

import { X509Certificate } from "node:crypto";
import { expect, it } from "vitest";
import type { NodeCertificates } from "../../../src/server/certs/folder.ts";
import { createAuthority, issueMember, validFor } from "../../../src/server/certs/issue.ts";
import { ConnectionRenewal } from "../../../src/server/transport/renewal.ts";

const validity = validFor(1, new Date());
const authorities = {
  a: createAuthority("test", validity),
  b: createAuthority("test", validity),
  c: createAuthority("test", validity),
};
const member = issueMember(authorities.a, { clusterName: "test", id: "n2", hosts: [] }, validity);
const connection = { certificate: new X509Certificate(member.certificate), openedAtMs: 500 };

const trusting = (...names: (keyof typeof authorities)[]) =>
  ({ ca: names.map((name) => authorities[name].certificate).join(""), member }) as NodeCertificates;

/** Returns how many seconds after the change an older connection is replaced. */
function delayOf({ after = trusting("a", "b"), hangMs = 0, silentSeconds = 0 }) {
  const renewal = new ConnectionRenewal();
  renewal.recordChange(trusting("a", "b"), 0);
  renewal.tick(1_000, 0);
  const changedAtMs = 2_000 + hangMs;
  renewal.recordChange(after, changedAtMs);
  return [...Array(100).keys()].find((i) => {
    renewal.tick(changedAtMs + 1_000 * i, i < silentSeconds ? 4_000 : 2_000);
    return renewal.isDue(connection);
  });
}

it.each([
  ["in a healthy cluster", 0, {}],
  ["after this node has hung", 15, { hangMs: 8_000 }],
  ["after a peer has hung", 19, { silentSeconds: 5 }],
  ["while a peer keeps stalling", 60, { silentSeconds: 100 }],
  ["after a hang, with one more CA", 15, { hangMs: 8_000, after: trusting("b", "c", "a") }],
  ["after a hang, with an unused CA removed", 15, { hangMs: 8_000, after: trusting("a") }],
  ["after a hang, with the peer's CA removed", 0, { hangMs: 8_000, after: trusting("b") }],
  [
    "after a hang, with another identity",
    0,
    { hangMs: 8_000, after: { ...trusting("a", "b"), memberIdentity: "x" } },
  ],
])("%s, connections are replaced after %i s", (_, seconds, situation) => {
  expect(delayOf(situation)).toBe(seconds);
});
