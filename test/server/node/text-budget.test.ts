/** The limit on labels, owners and metadata rejects only what would add to them. */
import { describe, expect, it } from "vitest";
import { newestVersion } from "../../../src/core/locks/machine.ts";
import type { Proposal } from "../../../src/server/node/contract.ts";
import { DriverFixture } from "./harness.ts";

const text = "x".repeat(100);
const terms = { sessionId: "s", lockDelayMs: 0, metadata: [] };
const open: Proposal = { kind: "open-session", ...terms, sessionRef: "s", ttlMs: 60_000, label: text };
const acquire: Proposal = {
  kind: "acquire",
  ...terms,
  claimId: "c",
  resources: [{ kind: "lock", name: "a", mode: "exclusive" }],
  waitMs: 0,
  maxHoldMs: undefined,
  minHoldMs: undefined,
  owner: text,
  cancelOnDisconnect: false,
};

function fullLeader() {
  const fixture = new DriverFixture({ textLength: 320, knownVersion: newestVersion }).lead();
  fixture.pass(100);
  const propose = (proposal: Proposal) => {
    const box = fixture.propose(proposal);
    fixture.settle();
    return box.reply?.kind;
  };
  const setKey = (effect: "new" | "changed", value: string) => {
    const seen = fixture.node.staleView().state.resources.get("k")?.revision ?? 0;
    return propose({
      kind: "change-keys",
      keys: [{ name: "k", seen, effect, value: [["value", value]], leaseMs: 1_000 }],
    });
  };
  expect([propose(open), propose(acquire), setKey("new", text)]).toEqual(["applied", "applied", "applied"]);
  return { fixture, propose, setKey };
}

describe("a leader at its limit for labels and metadata", () => {
  it("renews a Redis key", () => {
    const { fixture, setKey } = fullLeader();

    for (let i = 0; i < 4; i++) {
      setKey("changed", text);
      fixture.pass(500);
    }

    expect(fixture.node.staleView().state.resources.get("k")?.holders.size).toBe(1);
  });

  it("lets a Redis value shrink, but not grow", () => {
    const { setKey } = fullLeader();

    expect([setKey("changed", text + text), setKey("changed", text.slice(1))]).toEqual([
      "overloaded",
      "applied",
    ]);
  });

  it("accepts retries, but no new session or claim", () => {
    const { propose } = fullLeader();

    expect([open, acquire].map(propose)).toEqual(["applied", "applied"]);
    expect(propose({ ...open, sessionId: "t" })).toBe("overloaded");
    expect(propose({ ...acquire, claimId: "d" })).toBe("overloaded");
  });
});
