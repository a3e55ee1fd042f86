/**
 * /v1/locks and /v1/semaphores: get and list resources, and configure semaphores. An unused lock is reported
 * as free, whereas a semaphore that was never created is reported as not found.
 */
import { type Caller, createRoleFilter, singleNames } from "../../../../api/access.ts";
import type { SetSemaphoreBody } from "../../../../api/schemas.ts";
import { resolveResourceName } from "../../../../core/locks/names.ts";
import type { Lock, LockNote, ReadableState, Resource, Semaphore } from "../../../../core/locks/records.ts";
import type { Proposal } from "../../../node/contract.ts";
import { expiredToken, hasExpired } from "../../listener/authenticate.ts";
import type { Exchange } from "../exchange.ts";
import { kindMismatch, problemForOutcome, semaphoreUnknown } from "../render/outcomes.ts";
import { respondWithPage } from "../render/pagination.ts";
import {
  freeLockView,
  lockStateOf,
  lockSummary,
  lockView,
  semaphoreSummary,
  semaphoreView,
} from "../render/resource-views.ts";
import { nameParam } from "../request/fields.ts";

export function getLock(exchange: Exchange): void {
  const { caller } = exchange.request;
  const requestedName = nameParam(exchange);
  exchange.read(
    (view) => {
      const name = resolveResourceName(view.state, requestedName);
      const found = view.state.resources.get(name);
      if (hasExpired(caller) && !isHeldBy(found, caller)) exchange.problem(expiredToken);
      else if (found === undefined) exchange.respond(200, freeLockView(name, view));
      else if (found.kind === "lock") exchange.respond(200, lockView(found, view, exchange.budget()));
      else exchange.problem(kindMismatch(name, found.kind));
    },
    (view) => view.state.resources.get(resolveResourceName(view.state, requestedName))?.kind !== "semaphore",
  );
}

function isHeldBy(resource: Lock | Semaphore | undefined, { realm }: Caller): boolean {
  for (const { session } of resource?.holders ?? []) if (session.realm === realm) return true;
  return false;
}

export function getSemaphore(exchange: Exchange): void {
  const requestedName = nameParam(exchange);
  exchange.read(
    (view) => {
      const name = resolveResourceName(view.state, requestedName);
      const found = view.state.resources.get(name);
      if (found === undefined) exchange.problem(semaphoreUnknown(name));
      else if (found.kind === "semaphore")
        exchange.respond(200, semaphoreView(found, view, exchange.budget()));
      else exchange.problem(kindMismatch(name, found.kind));
    },
    (view) => view.state.resources.get(resolveResourceName(view.state, requestedName))?.kind === "semaphore",
  );
}

export function listLocks(exchange: Exchange): void {
  const { prefix = "", state } = exchange.request.query as {
    readonly prefix?: string;
    readonly state?: string;
  };
  const { caller } = exchange.request;
  const mayRead = createRoleFilter(caller, "read");
  respondWithPage<Lock | LockNote>(exchange, {
    walk:
      ({ state: { resources, notes }, clusterTimeMs }) =>
      (visit, mayShow) => {
        const isWanted = (name: string): boolean => name.startsWith(prefix) && mayRead(name) && mayShow(name);
        for (const found of readableByName(caller, resources, isWanted) ?? resources.values(isWanted))
          if (found.kind === "lock" && (state === undefined || lockStateOf(found, clusterTimeMs) === state))
            visit(found);
        // An unused lock has no record, but is listed as free if it has a note.
        if (state !== "free") return;
        for (const note of notes.values())
          if (note.text !== "" && isWanted(note.name) && resources.get(note.name) === undefined) visit(note);
      },
    keyOf: ({ name }) => name,
    show: (found, view, budget) => {
      if ("kind" in found) return lockSummary(found, view, budget);
      budget.take(found.text, []);
      return freeLockView(found.name, view);
    },
  });
}

export function listSemaphores(exchange: Exchange): void {
  const { prefix = "" } = exchange.request.query as { readonly prefix?: string };
  const { caller } = exchange.request;
  const mayRead = createRoleFilter(caller, "read");
  respondWithPage<Semaphore>(exchange, {
    walk:
      ({ state: { resources } }) =>
      (visit) => {
        const isWanted = (name: string): boolean => name.startsWith(prefix) && mayRead(name);
        for (const found of readableByName(caller, resources, isWanted) ?? resources.busy())
          if (found.kind === "semaphore" && isWanted(found.name)) visit(found);
      },
    keyOf: ({ name }) => name,
    show: semaphoreSummary,
  });
}

/**
 * Uses the names in the caller's grants to look up the readable resources directly, avoiding a full scan.
 * Returns undefined if the grants include prefixes.
 */
function readableByName(
  caller: Caller,
  resources: ReadableState["resources"],
  isWanted: (name: string) => boolean,
): readonly Resource[] | undefined {
  return singleNames(caller, "read")?.flatMap((name) => (isWanted(name) && resources.get(name)) || []);
}

export function setSemaphore(exchange: Exchange): void {
  const name = nameParam(exchange);
  const capacity = (exchange.request.body as SetSemaphoreBody).capacity + 0;
  write(exchange, { kind: "set-semaphore", name, capacity });
}

export function deleteSemaphore(exchange: Exchange): void {
  write(exchange, { kind: "delete-semaphore", name: nameParam(exchange) });
}

function write(exchange: Exchange, proposal: Proposal): void {
  exchange.write(proposal, ({ outcome, revision, view }) => {
    if (outcome.kind === "semaphore")
      exchange.respond(
        outcome.created ? 201 : 200,
        semaphoreView(outcome.semaphore, view, exchange.budget()),
      );
    else if (outcome.kind === "semaphore-deleted")
      exchange.respond(200, { semaphore: outcome.name, state: "deleted", revision });
    else exchange.problem(problemForOutcome(outcome, view));
  });
}
