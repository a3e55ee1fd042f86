/**
 * Claims that last for the whole upgrade, so that every snapshot contains the trailing fields of a claim
 * record. They include numbered permits, a pending revocation, a note, and a waiter that superseded an older
 * one by its `latestNumber`.
 */
import { expect } from "vitest";
import { present } from "../../../src/base/assert.ts";
import type { Api } from "./api.ts";
import { hourMs } from "./workload.ts";

export interface LongLivedClaims {
  /** Checks that the cluster still reports the claims in the state that it originally acknowledged. */
  verify(): Promise<void>;
  /** Checks that the claims still affect later grants as expected. Modifies the claims. */
  resolve(): Promise<void>;
}

/** `name` is used as the lock name and as the prefix for all other names and IDs. */
export async function createLongLivedClaims(api: Api, name: string): Promise<LongLivedClaims> {
  const sessionOf = (role: string): string => `session-of-${name}-${role}`;
  const path = (role: string): string => `/v1/claims/${name}-${role}`;
  const read = (role: string) => api.send(`GET ${path(role)}?pollMs=0`, undefined, [200, 202]);
  const release = (role: string) => api.send(`DELETE ${path(role)}`, { sessionId: sessionOf(role) });
  const acquire = async (role: string, terms: object, expected: number | string) => {
    const sessionId = sessionOf(role);
    await api.send("POST /v1/sessions", { sessionId, ttlMs: hourMs }, [200, 201]);
    const claim = { sessionId, claimId: `${name}-${role}`, onDisconnect: "keep", pollMs: 0, ...terms };
    return api.send("POST /v1/claims", claim, [expected]);
  };
  const permits = (count: number) => ({
    semaphore: `${name}-gpus`,
    capacity: 4,
    permits: count,
    slots: true,
  });
  const waiter = { lock: name, waitMs: hourMs };
  const build = (number: number) => ({ ...waiter, latest: "web", latestNumber: number });
  const note = { note: "row 5000" };

  // This claim's slot is not the lowest one. A node therefore cannot recompute the slot, and must read it
  // from the snapshot.
  await acquire("low-slots", permits(2), 200);
  const slot = await acquire("high-slot", permits(1), 200);
  await release("low-slots");
  const holder = await acquire("holder", { lock: name }, 200);
  await api.send(`POST ${path("holder")}:note`, { sessionId: sessionOf("holder"), ...note });
  await api.send(`POST ${path("holder")}:revoke`, { inMs: hourMs, reason: "hotfix" });
  await acquire("old-build", build(5), 202);
  await acquire("other", waiter, 202);
  await acquire("new-build", build(7), 202);

  return {
    async verify() {
      const { resources } = slot;
      const revoke = { reason: "hotfix" };
      expect(await read("high-slot")).toMatchObject({ state: "held", fence: slot.fence, resources });
      expect(await read("holder")).toMatchObject({ state: "held", fence: holder.fence, revoke });
      expect(await read("old-build")).toMatchObject({ state: "ended", reason: "superseded" });
      expect(await read("new-build")).toMatchObject({ state: "waiting", position: 1 });
      expect(await read("other")).toMatchObject({ state: "waiting", position: 2 });
      expect(await api.send(`GET /v1/locks/${name}`)).toMatchObject({ state: "held", ...note });
    },
    async resolve() {
      const rest = await acquire("other-slots", permits(3), 200);
      const slots = [rest, slot].flatMap(({ resources }) => resources?.[0]?.slots ?? []);
      expect(new Set(slots).size).toBe(4);
      await acquire("late-build", build(6), "superseded");
      await release("holder");
      const next = await read("new-build");
      expect(next).toMatchObject({ state: "held", resources: [{ lock: name, ...note }] });
      expect(next.fence).toBeGreaterThan(present(holder.fence, "the fencing token"));
    },
  };
}
