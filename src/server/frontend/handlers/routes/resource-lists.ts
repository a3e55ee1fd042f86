/** GET /v1/locks and GET /v1/semaphores: list the resources that the caller may read, one page at a time. */

import { createRoleFilter, singleNames } from "../../../../api/access.ts";
import { type Scan, scanEach, stepItems } from "../../../../base/scan.ts";
import type { LiveLock, LiveResource, LiveSemaphore, LockNote } from "../../../../core/locks/records.ts";
import type { Changes } from "../../../node/change-feed.ts";
import type { View } from "../../../node/contract.ts";
import type { Exchange } from "../exchange.ts";
import { respondWithPage } from "../render/pagination.ts";
import { freeLockView, lockStateOf, lockSummary, semaphoreSummary } from "../render/resource-views.ts";
import { createTextFilter } from "../request/list-params.ts";

interface NameFilter {
  readonly isWanted: (name: string) => boolean;
  /** Present if the caller's grants contain no prefixes, in which case no full scan is needed. */
  readonly names: readonly string[] | undefined;
}

function nameFilterOf({
  request: { caller, query },
}: Exchange<"list-locks" | "list-semaphores">): NameFilter {
  const { prefix = "" } = query;
  const mayRead = createRoleFilter(caller, "read");
  const matches = createTextFilter(query.contains);
  return {
    isWanted: (name) => name.startsWith(prefix) && matches(name) && mayRead(name),
    names: singleNames(caller, "read"),
  };
}

export function listLocks(exchange: Exchange<"list-locks">): void {
  const { state: wantedState } = exchange.request.query;
  const { isWanted, names } = nameFilterOf(exchange);
  const isListed = (found: LiveResource, { clusterTimeMs }: View): found is LiveLock =>
    found.kind === "lock" && (wantedState === undefined || lockStateOf(found, clusterTimeMs) === wantedState);
  const find = (name: string, view: View): LiveLock | LockNote | undefined => {
    const found = view.state.resources.get(name);
    if (found !== undefined) return isListed(found, view) ? found : undefined;
    // An unused lock has no record, but is listed as free if it has a note.
    const note = wantedState === "free" ? view.state.notes.get(name) : undefined;
    return note?.text === "" ? undefined : note;
  };
  function* scan(view: View, visit: (name: string) => void): Scan {
    const { idleHolds, resources, notes } = view.state;
    const check = (name: string): void => {
      if (isWanted(name) && find(name, view) !== undefined) visit(name);
    };
    if (names !== undefined) return names.forEach(check);
    function* scanRecords(): Scan {
      if (wantedState === undefined || wantedState === "held")
        yield* idleHolds.scanNames((name) => isWanted(name) && visit(name));
      yield* scanEach(resources.busy(), (found) => {
        if (isListed(found, view) && isWanted(found.name)) visit(found.name);
      });
    }
    yield* idleHolds.scanWithMoves(scanRecords(), check);
    if (wantedState === "free") yield* scanEach(notes.keys(), check);
    yield* scanChangedNames(exchange.node.changes, view.revision, (name) => {
      if (isWanted(name) && find(name, exchange.node.staleView()) !== undefined) visit(name);
    });
  }
  respondWithPage<LiveLock | LockNote>(exchange, {
    scan,
    find,
    show: (found, view, budget) => {
      if ("kind" in found) return lockSummary(found, view, budget);
      budget.take(found.text, []);
      return freeLockView(found.name, view);
    },
  });
}

/** Visits the names that changed after revision `since`, including those that change during this scan. */
function* scanChangedNames(changes: Changes, since: number, visit: (name: string) => void): Scan {
  let revision = since;
  let count = 0;
  for (let i = changes.indexAfter(revision); i < changes.list.length; ) {
    const change = changes.list[i++] as Changes["list"][number];
    for (const { name } of change.requested) visit(name);
    count += change.requested.length;
    // Pause only between entries, because the position in the feed is a revision.
    if (count < stepItems || changes.list[i]?.revision === change.revision) continue;
    [revision, count] = [change.revision, 0];
    yield;
    i = changes.indexAfter(revision);
  }
}

export function listSemaphores(exchange: Exchange<"list-semaphores">): void {
  const { isWanted, names } = nameFilterOf(exchange);
  respondWithPage<LiveSemaphore>(exchange, {
    scan: ({ state: { resources, semaphoreCount } }, visit) => {
      const named = names?.flatMap((name) => resources.get(name) ?? []);
      const candidates = named ?? (semaphoreCount === 0 ? [] : resources.busy());
      return scanEach(candidates, ({ kind, name }) => kind === "semaphore" && isWanted(name) && visit(name));
    },
    find: (name, { state }) => {
      const found = state.resources.get(name);
      return found?.kind === "semaphore" ? found : undefined;
    },
    show: semaphoreSummary,
  });
}
