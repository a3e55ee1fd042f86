/** Tests that storing ended claims in packed form has no observable effect. */
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { InvariantError } from "../../../../src/base/assert.ts";
import { apply } from "../../../../src/core/locks/machine.ts";
import { createLockState, tableOf } from "../../../../src/core/locks/packed/state.ts";
import type { Claim } from "../../../../src/core/locks/records.ts";
import { check } from "../../../support/prop.ts";
import { history, play } from "../histories.ts";
import { TestMachine } from "../test-machine.ts";

/** Includes the revisions, because a forgotten ID may be reused, even by the entry that forgot it. */
function keyOf({ id, enqueuedRevision, revision }: Claim): string {
  return `${id} ${enqueuedRevision} ${revision}`;
}

function fieldsOf({ session, ...fields }: Claim): object {
  return { ...fields, session: session.id };
}

describe("an ended claim", () => {
  it("reads back unchanged for as long as it is remembered", () => {
    check(
      fc.property(history, (steps) => {
        const { machine } = play(steps, { rememberedClaimsPerSession: 3, rememberedClaims: 5 });
        const state = createLockState();
        const ended = new Map<string, Claim>();
        for (const entry of machine.log) {
          for (const { claim } of apply(state, entry).changes)
            if (claim.state === "ended") ended.set(keyOf(claim), claim);
          const remembered = new Set(state.remembered.ids());
          for (const claim of state.claims.values()) {
            if (!remembered.has(claim.id)) continue;
            const original = ended.get(keyOf(claim));
            // A claim that ended on creation produced no change, because it never waited for or held a lock.
            if (original === undefined)
              expect(claim).toMatchObject({ grant: undefined, waitDeadline: undefined });
            else expect(fieldsOf(claim)).toStrictEqual(fieldsOf(original));
          }
        }
      }),
    );
  });

  it("fails the invariant check if its session is unknown", () => {
    const b = new TestMachine();
    b.open("s");
    b.acquire("s", "c");
    b.release("s", "c");

    expect(() => tableOf(b.state).ended.check([b.session("s")])).not.toThrow();
    expect(() => tableOf(b.state).ended.check([])).toThrow(InvariantError);
  });

  it("keeps its own request parameters, regardless of other claims in the session", () => {
    const b = new TestMachine();
    b.open("s");
    const metadata = [
      [["host", "a"]],
      [["host", "b"]],
      [["host", "b"]],
      [],
      [
        ["host", "b"],
        ["job", "1"],
      ],
    ] as const;
    for (const [i, one] of metadata.entries()) {
      b.do({
        kind: "acquire",
        sessionId: "s",
        claimId: `c${i}`,
        resources: [{ kind: "lock", name: `l${i}`, mode: i % 2 === 0 ? "exclusive" : "shared" }],
        waitMs: 0,
        lockDelayMs: i === 3 ? 5 : undefined,
        maxHoldMs: undefined,
        minHoldMs: undefined,
        owner: i < 2 ? "thread" : undefined,
        metadata: one,
        cancelOnDisconnect: i !== 4,
      });
      b.release("s", `c${i}`);
    }

    expect(metadata.map((_, i) => b.claim(`c${i}`))).toMatchObject(
      metadata.map((one, i) => ({
        id: `c${i}`,
        requested: [{ kind: "lock", name: `l${i}`, mode: i % 2 === 0 ? "exclusive" : "shared" }],
        terms: {
          lockDelayMs: i === 3 ? 5 : undefined,
          owner: i < 2 ? "thread" : undefined,
          metadata: one,
          cancelOnDisconnect: i !== 4,
        },
        grant: { fence: b.state.fence - 4 + i },
      })),
    );
  });
});
