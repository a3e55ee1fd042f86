import { expect, it } from "vitest";
import { checkHistory } from "../check/all.ts";
import { encodeHistory } from "../check/format.ts";
import type { Use } from "../check/history.ts";
import { Resource } from "../check/resource.ts";
import { controlHistory, historyOf, unfencedName } from "./workers.ts";

function resourceWith(uses: Use[]): Resource {
  const isFenced = (name: string): boolean => name !== unfencedName;
  return new Resource({ isFenced, now: () => 0, used: (use) => uses.push(use) });
}

function paused(name: string): readonly Use[] {
  const uses: Use[] = [];
  const resource = resourceWith(uses);
  const by = (client: string, fence: number) => ({ client, name, mode: "exclusive" as const, fence });
  const first = resource.use(by("sleeper", 5), undefined);
  resource.use(by("rival", 6), resource.use(by("rival", 6), undefined));
  resource.use(by("sleeper", 5), first);
  return uses;
}

it("a stale fencing token is rejected by a fenced resource, but causes a violation on an unfenced resource", () => {
  const unguarded = paused(unfencedName);
  const guarded = paused("guarded");
  const spec = { lockDelayMs: 200, semaphores: [["pool", 4]] as const };
  const history = historyOf({ reports: [], uses: guarded, healthy: [], spec });

  expect(guarded.map(({ accepted }) => accepted)).toEqual([true, false]);
  expect(checkHistory(history)).toEqual([]);
  expect(unguarded.map(({ accepted }) => accepted)).toEqual([true, true]);
  expect(checkHistory(controlHistory(unguarded)).map(({ rule }) => rule)).toContain("I11-fenced");
  expect(encodeHistory(history).trim().split("\n").length).toBe(3);
});

it("a fenced resource accepts shared accesses in any order, but rejects an access that conflicts with a newer fencing token", () => {
  const resource = resourceWith([]);
  const isAccepted = (mode: "exclusive" | "shared", fence: number) =>
    resource.use({ client: "c", name: "n", mode, fence }, undefined) !== undefined;

  expect([isAccepted("shared", 7), isAccepted("shared", 6), isAccepted("exclusive", 6)]).toEqual([
    true,
    true,
    false,
  ]);
  expect([isAccepted("exclusive", 8), isAccepted("shared", 7), isAccepted("shared", 9)]).toEqual([
    true,
    false,
    true,
  ]);
});
