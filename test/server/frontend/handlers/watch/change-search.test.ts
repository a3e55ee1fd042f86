/** Tests the cost of one scan of the change log, measured in resource names visited. */
import fc from "fast-check";
import { expect, it } from "vitest";
import { type Caller, createRoleFilter, hasRole, roles } from "../../../../../src/api/access.ts";
import { present } from "../../../../../src/base/assert.ts";
import { ChangeJsonCache } from "../../../../../src/server/frontend/handlers/watch/change-json.ts";
import {
  ChangeFilter,
  type ChangeScanResult,
  changesAfter,
  LatestChangesScan,
} from "../../../../../src/server/frontend/handlers/watch/change-search.ts";
import type { Change, Changes } from "../../../../../src/server/node/change-feed.ts";
import { check } from "../../../../support/prop.ts";

const resourcesPerClaim = 64;
/** Once a scan has visited this many names, it stops at the end of the current revision. */
const scanNamesMax = 20_000;

/** Builds changes for multi-resource claims. Every hundredth claim includes a lock under `open/`. */
function changesOf(count: number): Changes {
  const list = Array.from({ length: count }, (_, i) => ({
    revision: Math.floor(i / 2) + 1,
    wallMs: 0,
    state: "held",
    claimId: `c-${i}`,
    label: "",
    requested: Array.from({ length: resourcesPerClaim }, (__, n) => ({
      kind: "lock",
      name: `${i % 100 === 0 && n === 0 ? "open" : "app"}/${i}/${n}`,
      mode: "exclusive",
    })),
  })) as unknown as readonly Change[];
  const indexAfter = (revision: number): number => list.filter((one) => one.revision <= revision).length;
  return { list, completeAfter: 0, indexAfter } as unknown as Changes;
}

const grants = Array.from({ length: 64 }, (_, i) => ({ role: "read", names: `team${i}/` }) as const);
const filterFor = (caller: Caller): ChangeFilter => new ChangeFilter(caller, {});
const reader = filterFor({ grants: [...grants, { role: "read", names: "open/" }] });

const idsIn = ({ serialized: texts }: Pick<ChangeScanResult, "serialized">): readonly string[] =>
  texts.changes.map((text) => JSON.parse(text).claimId);

it("a change log scan stops at a revision boundary, and the next scan resumes there", () => {
  const changes = changesOf(2_500);
  const cache = new ChangeJsonCache();
  const found: string[] = [];
  const scans: ChangeScanResult[] = [];

  for (let since = 0, hasMore = true; hasMore; ) {
    const scan = changesAfter(changes, { since, now: 1_250 }, reader, cache);
    found.push(...idsIn(scan));
    scans.push(scan);
    ({ revision: since, hasMore } = scan);
  }

  expect(found).toEqual(Array.from({ length: 25 }, (_, i) => `c-${100 * i}`));
  expect(scans.length).toBe(8);
  for (const { names } of scans) expect(names).toBeLessThan(scanNamesMax + 2 * resourcesPerClaim);
});

it("a search for the newest changes is split into bounded scans, and only the last scan returns results", () => {
  const changes = changesOf(2_500);
  const cache = new ChangeJsonCache();
  const newest = new LatestChangesScan(20, 1_250);
  const scans = [newest.resume(changes, reader, cache)];
  while (scans.at(-1)?.hasMore === true) scans.push(newest.resume(changes, reader, cache));

  expect(idsIn(present(scans.at(-1), "a scan"))).toEqual(
    Array.from({ length: 20 }, (_, i) => `c-${100 * (i + 5)}`),
  );
  expect(scans.slice(0, -1).flatMap(({ serialized: texts }) => texts.changes)).toEqual([]);
  for (const { names } of scans) expect(names).toBeLessThan(scanNamesMax + 2 * resourcesPerClaim);
});

it("the precompiled permission check agrees with hasRole for any grants and name", () => {
  const name = fc.array(fc.constantFrom("a", "b", "ab", "é"), { minLength: 1, maxLength: 4 });
  const names = fc.oneof(
    name.map((parts) => parts.join("/")),
    name.map((parts) => `${parts.join("/")}/`),
    fc.constant("*"),
  );
  const grant = fc.record({ role: fc.constantFrom(...roles), names });
  check(
    fc.property(fc.array(grant, { maxLength: 6 }), names, (given, requested) => {
      expect(createRoleFilter({ grants: given }, "read")(requested)).toBe(
        hasRole({ grants: given }, "read", requested),
      );
    }),
    2_000,
    200,
  );
});
