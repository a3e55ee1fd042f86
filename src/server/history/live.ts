/** Finds the claims that have not ended, in the node's applied state. */
import { type Scan, stepItems } from "../../base/scan.ts";
import type { Claim, LiveResource, ReadableState } from "../../core/locks/records.ts";
import type { HistoryQuery, LiveClaims, LiveRecord, Present } from "./contract.ts";
import { isMatchUntil } from "./reading.ts";
import { liveRecordOf } from "./records.ts";
import type { Waits } from "./waits.ts";

/** About 4,000 claims. */
const liveBytesMax = 1_000_000;

/**
 * Returns the claims as they are in the scan's last step. A search of the journal that begins in the same step
 * therefore finds exactly those that ended meanwhile.
 */
export function* scanLive(query: HistoryQuery, present: () => Present, waits: Waits): Scan<LiveClaims> {
  let now = present();
  const { state } = now;
  const ids = new Set<string>();
  let bytes = 0;
  const matchOf = (claim: Claim | undefined): LiveRecord | undefined => {
    if (claim === undefined || claim.state === "ended") return undefined;
    const record = liveRecordOf(claim, now, waits);
    return isMatchUntil(query, record, now.wallMs) ? record : undefined;
  };
  const visit = (claim: Claim): void => {
    const record = ids.has(claim.id) ? undefined : matchOf(claim);
    if (record === undefined) return;
    bytes += JSON.stringify(record).length;
    if (bytes <= liveBytesMax) ids.add(claim.id);
  };
  const isWanted = (name: string): boolean => bytes <= liveBytesMax && query.isWanted(name);
  if (query.isFailedOnly !== true) yield* scanClaims(state, { ...query, isWanted }, visit);
  now = present();
  return {
    records: [...ids].flatMap((id) => matchOf(now.state.claims.get(id)) ?? []),
    // A snapshot may have replaced the state.
    isComplete: bytes <= liveBytesMax && now.state === state,
  };
}

/** May visit a claim more than once. */
function* scanClaims(
  { resources, idleHolds }: ReadableState,
  { prefix, isExact, isWanted }: HistoryQuery,
  visit: (claim: Claim) => void,
): Scan {
  let work = 0;
  function* scanResources(all: Iterable<LiveResource | undefined>, waitersMin: number): Scan {
    for (const resource of all) {
      if (resource !== undefined && resource.queue.size >= waitersMin && isWanted(resource.name))
        for (const claim of [...resource.holders, ...resource.queue]) {
          visit(claim);
          if (++work % stepItems === 0) yield;
        }
      if (++work % stepItems === 0) yield;
    }
  }
  if (isExact === true) return yield* scanResources([resources.get(prefix)], 0);
  const visitHolders = (name: string): void => {
    if (isWanted(name)) for (const claim of resources.get(name)?.holders ?? []) visit(claim);
  };
  function* scanAll(): Scan {
    yield* idleHolds.scanNames(visitHolders);
    yield* scanResources(resources.busy(), 0);
  }
  // Contended names come first, in case not all claims fit.
  yield* scanResources(resources.busy(), 1);
  yield* idleHolds.scanWithMoves(scanAll(), visitHolders);
}
