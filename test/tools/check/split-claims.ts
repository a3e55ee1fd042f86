/**
 * Splits multi-lock claims into one claim per resource, because every checker examines one resource at a
 * time. A claim `c` on `a` and `b` becomes claim `c` on `a` and claim `c@b` on `b`, with the same responses.
 * No client uses IDs of the form `c@b`.
 */
import type { Acquire, ClaimTarget, History, Operation } from "./history.ts";

/** Returns the claim ID that the client used. */
export function originalClaimId(claimId: string): string {
  return claimId.replace(/@.*$/, "");
}

/**
 * The reason recorded when another resource of the same claim caused the rejection. Such a rejection implies
 * nothing about this resource.
 */
const elsewhere = "elsewhere";

export function splitMultiLockClaims(history: History): History {
  const multiLockClaims = new Map<string, readonly ClaimTarget[]>();
  for (const operation of history.operations)
    if (operation.kind === "acquire" && operation.also !== undefined)
      multiLockClaims.set(operation.claimId, resourcesOf(operation));
  if (multiLockClaims.size === 0) return history;
  /** Returns the ID of the claim's part for the given resource. */
  const idFor = (claimId: string, name: string): string =>
    multiLockClaims.has(claimId) && multiLockClaims.get(claimId)?.[0]?.name !== name
      ? `${claimId}@${name}`
      : claimId;
  const idsOf = (claimId: string): readonly string[] =>
    multiLockClaims.get(claimId)?.map(({ name }) => idFor(claimId, name)) ?? [claimId];
  return {
    ...history,
    operations: history.operations.flatMap((operation) => partsOf(operation, idFor, multiLockClaims)),
    leaseIntervals: history.leaseIntervals.map((interval) => ({
      ...interval,
      claimId: idFor(interval.claimId, interval.requested.name),
    })),
    unattended: history.unattended.flatMap((one) =>
      idsOf(one.claimId).map((claimId) => ({ ...one, claimId })),
    ),
  };
}

function resourcesOf({ requested, also = [] }: Acquire): readonly ClaimTarget[] {
  return [requested, ...also];
}

function partsOf(
  operation: Operation,
  idFor: (claimId: string, name: string) => string,
  multiLockClaims: ReadonlyMap<string, readonly ClaimTarget[]>,
): readonly Operation[] {
  switch (operation.kind) {
    case "acquire": {
      const { also: _, ...rest } = operation;
      return resourcesOf(operation).map((requested) => ({
        ...rest,
        requested,
        claimId: idFor(operation.claimId, requested.name),
        response: responseFor(operation, requested, idFor),
      }));
    }
    case "look-claim":
      return (multiLockClaims.get(operation.claimId) ?? [undefined]).map((requested) => {
        const { response: received, claimId } = operation;
        if (requested === undefined) return operation;
        const response = received?.kind === "held" ? { ...received, permits: requested.permits } : received;
        return { ...operation, claimId: idFor(claimId, requested.name), response };
      });
    case "release":
    case "shrink": {
      const resources = multiLockClaims.get(operation.claimId);
      if (resources === undefined) return [operation];
      return resources.map(({ name }) => ({ ...operation, claimId: idFor(operation.claimId, name) }));
    }
    case "keepalive": {
      if (operation.response?.kind !== "renewed") return [operation];
      const ended = operation.response.ended.flatMap((end) => {
        const resources = multiLockClaims.get(end.claimId);
        return resources?.map(({ name }) => ({ ...end, claimId: idFor(end.claimId, name) })) ?? [end];
      });
      return [{ ...operation, response: { ...operation.response, ended } }];
    }
    case "look-name": {
      const { response, name } = operation;
      if (response?.kind !== "shown") return [operation];
      const holders = response.holders.map((one) => ({ ...one, claimId: idFor(one.claimId, name) }));
      const queue = response.queue.map((claimId) => idFor(claimId, name));
      return [{ ...operation, response: { ...response, holders, queue } }];
    }
    case "check":
      return [{ ...operation, claimId: idFor(operation.claimId, operation.name) }];
    default:
      return [operation];
  }
}

function responseFor(
  { response, also, requested: first }: Acquire,
  requested: ClaimTarget,
  idFor: (claimId: string, name: string) => string,
): Acquire["response"] {
  if (response?.kind === "held" && also !== undefined) return { ...response, permits: requested.permits };
  if (response?.kind !== "refused") return response;
  const blockedName = response.name ?? (also === undefined ? first.name : undefined);
  return blockedName === requested.name
    ? { ...response, blockedBy: response.blockedBy.map((claimId) => idFor(claimId, blockedName)) }
    : { ...response, reason: elsewhere, blockedBy: [] };
}
