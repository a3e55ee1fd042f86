/**
 * Splits multi-lock claims into one claim per resource, because every checker examines one resource at a
 * time. A claim `c` on `a` and `b` becomes claim `c` on `a` and claim `c@b` on `b`, with the same responses.
 * No client uses IDs of that form.
 */
import type { Acquire, ClaimTarget, History, Operation } from "./history.ts";

/** Returns the claim ID that the client used. */
export function originalClaimId(claimId: string): string {
  return claimId.replace(/@.*$/, "");
}

/**
 * The reason recorded for a rejection that was caused by another resource of the same claim. Such a rejection
 * implies nothing about this resource.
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
    beliefs: history.beliefs.map((interval) => ({
      ...interval,
      claimId: idFor(interval.claimId, interval.asked.name),
    })),
    unattended: history.unattended.flatMap((one) =>
      idsOf(one.claimId).map((claimId) => ({ ...one, claimId })),
    ),
  };
}

function resourcesOf({ asked, also = [] }: Acquire): readonly ClaimTarget[] {
  return [asked, ...also];
}

function partsOf(
  operation: Operation,
  idFor: (claimId: string, name: string) => string,
  multiLockClaims: ReadonlyMap<string, readonly ClaimTarget[]>,
): readonly Operation[] {
  switch (operation.kind) {
    case "acquire": {
      const { also: _, ...rest } = operation;
      return resourcesOf(operation).map((asked) => ({
        ...rest,
        asked,
        claimId: idFor(operation.claimId, asked.name),
        answer: responseFor(operation, asked, idFor),
      }));
    }
    case "look-claim":
      return (multiLockClaims.get(operation.claimId) ?? [undefined]).map((asked) => {
        const { answer, claimId } = operation;
        if (asked === undefined) return operation;
        const response = answer?.kind === "held" ? { ...answer, permits: asked.permits } : answer;
        return { ...operation, claimId: idFor(claimId, asked.name), answer: response };
      });
    case "release":
    case "shrink": {
      const resources = multiLockClaims.get(operation.claimId);
      if (resources === undefined) return [operation];
      return resources.map(({ name }) => ({ ...operation, claimId: idFor(operation.claimId, name) }));
    }
    case "keepalive": {
      if (operation.answer?.kind !== "renewed") return [operation];
      const ended = operation.answer.ended.flatMap((end) => {
        const resources = multiLockClaims.get(end.claimId);
        return resources?.map(({ name }) => ({ ...end, claimId: idFor(end.claimId, name) })) ?? [end];
      });
      return [{ ...operation, answer: { ...operation.answer, ended } }];
    }
    case "look-name": {
      const { answer, name } = operation;
      if (answer?.kind !== "shown") return [operation];
      const holders = answer.holders.map((one) => ({ ...one, claimId: idFor(one.claimId, name) }));
      const queue = answer.queue.map((claimId) => idFor(claimId, name));
      return [{ ...operation, answer: { ...answer, holders, queue } }];
    }
    case "check":
      return [{ ...operation, claimId: idFor(operation.claimId, operation.name) }];
    default:
      return [operation];
  }
}

function responseFor(
  { answer, also, asked: first }: Acquire,
  asked: ClaimTarget,
  idFor: (claimId: string, name: string) => string,
): Acquire["answer"] {
  if (answer?.kind === "held" && also !== undefined) return { ...answer, permits: asked.permits };
  if (answer?.kind !== "refused") return answer;
  const blockedName = answer.name ?? (also === undefined ? first.name : undefined);
  return blockedName === asked.name
    ? { ...answer, blockedBy: answer.blockedBy.map((claimId) => idFor(claimId, blockedName)) }
    : { ...answer, reason: elsewhere, blockedBy: [] };
}
