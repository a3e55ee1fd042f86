/**
 * /v1/locks and /v1/semaphores: get resources, and configure semaphores. An unused lock is reported
 * as free, whereas a semaphore that was never created is reported as not found.
 */
import type { Caller } from "../../../../api/access.ts";
import { resolveResourceName } from "../../../../core/locks/names.ts";
import type { LiveLock, LiveSemaphore } from "../../../../core/locks/records.ts";
import type { Proposal, View } from "../../../node/contract.ts";
import { expiredToken, hasExpired } from "../../listener/authenticate.ts";
import type { Exchange } from "../exchange.ts";
import { kindMismatch, problemForOutcome, semaphoreUnknown } from "../render/outcomes.ts";
import { freeLockView, lockView, semaphoreView } from "../render/resource-views.ts";
import { nameParam } from "../request/fields.ts";

export function getLock(exchange: Exchange<"get-lock">): void {
  const { caller, query } = exchange.request;
  const requestedName = nameParam(exchange);
  exchange.read(
    (view) => {
      const name = resolveResourceName(view.state, requestedName);
      const found = view.state.resources.get(name);
      if (hasExpired(caller) && !isHeldBy(found, caller)) exchange.problem(expiredToken);
      else if (found === undefined) exchange.respond(200, freeLockView(name, view));
      else if (found.kind === "lock")
        exchange.respond(200, {
          ...lockView(found, view, exchange.budget(), query),
          readRevision: view.revision,
        });
      else exchange.problem(kindMismatch(name, found.kind));
    },
    (view) => view.state.resources.get(resolveResourceName(view.state, requestedName))?.kind !== "semaphore",
  );
}

function isHeldBy(resource: LiveLock | LiveSemaphore | undefined, { realm }: Caller): boolean {
  for (const { session } of resource?.holders ?? []) if (session.realm === realm) return true;
  return false;
}

export function getSemaphore(exchange: Exchange<"get-semaphore">): void {
  const requestedName = nameParam(exchange);
  exchange.read(
    (view) => {
      const name = resolveResourceName(view.state, requestedName);
      const found = view.state.resources.get(name);
      if (found === undefined) exchange.problem(semaphoreUnknown(name));
      else if (found.kind === "semaphore")
        exchange.respond(200, {
          ...semaphoreView(found, view, exchange.budget(), exchange.request.query),
          readRevision: view.revision,
        });
      else exchange.problem(kindMismatch(name, found.kind));
    },
    (view) => view.state.resources.get(resolveResourceName(view.state, requestedName))?.kind === "semaphore",
  );
}

export function setSemaphore(exchange: Exchange<"set-semaphore">): void {
  const name = nameParam(exchange);
  const capacity = exchange.request.body.capacity + 0;
  write(exchange, { kind: "set-semaphore", name, capacity });
}

export function deleteSemaphore(exchange: Exchange<"delete-semaphore">): void {
  write(exchange, { kind: "delete-semaphore", name: nameParam(exchange) });
}

function write(exchange: Exchange, proposal: Proposal): void {
  exchange.write(proposal, ({ outcome, revision, view }) => {
    if (outcome.kind === "semaphore") {
      const respond = (current: View): void =>
        exchange.respond(
          outcome.created ? 201 : 200,
          semaphoreView(outcome.semaphore, current, exchange.budget()),
        );
      // A higher capacity may grant permits to a waiter that has disconnected.
      exchange.onWithheld(() => respond(exchange.latestView()));
      respond(view);
    } else if (outcome.kind === "semaphore-deleted")
      exchange.respond(200, { semaphore: outcome.name, state: "deleted", revision });
    else exchange.problem(problemForOutcome(outcome, view));
  });
}
