/** Property tests of the lock machine over random histories. */
import fc from "fast-check";
import { expect, it } from "vitest";
import { apply } from "../../../src/core/locks/machine.ts";
import { createLockState } from "../../../src/core/locks/packed/state.ts";
import type { Claim } from "../../../src/core/locks/records.ts";
import { stateHash } from "../../../src/core/locks/snapshot/hash.ts";
import { check } from "../../support/prop.ts";
import { history, play } from "./histories.ts";

it("all invariants hold after every entry, and replaying the log gives the same state (I1–I6, I12)", () => {
  check(
    fc.property(history, (steps) => {
      const { machine } = play(steps, {});
      const copy = createLockState();
      for (const entry of machine.log) apply(copy, entry);
      expect(stateHash(copy)).toBe(stateHash(machine.state));
    }),
    400,
  );
});

it("the sweep budget changes when a deadline is handled, but never an outcome", () => {
  check(
    fc.property(history, (steps) => {
      const limits = { waitersPerName: 2, sessions: 4 };
      const slow = play(steps, { ...limits, sweepBudget: 1 }).outcomes;
      expect(slow).toEqual(play(steps, { ...limits, sweepBudget: 1_000_000 }).outcomes);
    }),
    400,
  );
});

it("a resource is granted in arrival order, except that shared claims may be reordered if one is a multi-lock claim (I3, I6)", () => {
  check(
    fc.property(history, (steps) => {
      const { machine } = play(steps, {});
      const granted = [...machine.state.claims.values()].filter((c) => c.grant !== undefined);
      for (const name of ["l0", "l1", "p"]) {
        const ofLock = granted
          .filter(
            (c) => c.terms.beside === undefined && c.requested.some((requested) => requested.name === name),
          )
          .sort((a, b) => (a.grant?.fence ?? 0) - (b.grant?.fence ?? 0));
        const isShared = (claim: Claim): boolean =>
          claim.requested.some(
            (requested) =>
              requested.name === name && requested.kind === "lock" && requested.mode === "shared",
          );
        for (const [i, earlier] of ofLock.entries())
          for (const later of ofLock.slice(i + 1))
            if (later.enqueuedRevision < earlier.enqueuedRevision)
              expect([
                isShared(earlier),
                isShared(later),
                earlier.requested.length > 1 || later.requested.length > 1,
              ]).toEqual([true, true, true]);
      }
    }),
    200,
  );
});

it("no claims or resources remain after all sessions have expired", () => {
  check(
    fc.property(history, (steps) => {
      const { machine } = play(steps, { tombstoneMs: 1 });
      machine.semaphore("p", undefined);
      for (let i = 0; i < 100; i++) machine.advance(1_000);
      machine.semaphore("p", undefined);

      expect(machine.state.sessions.size).toBe(0);
      expect(machine.state.heldCount + machine.state.waitingCount).toBe(0);
      expect(machine.state.resources.size).toBe(0);
      expect(machine.state.claims.size).toBe(0);
    }),
    200,
  );
});
