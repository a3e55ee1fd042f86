/** Reads the holders of a lock or semaphore, and a semaphore's use. */
import { encodeLockName } from "../../api/names.ts";
import type { LockView, SemaphoreView } from "../../api/types.ts";
import { present } from "../../base/assert.ts";
import type { Holder } from "./acquire/options.ts";
import { expectView } from "./values/errors.ts";
import { type ApiResponse, problemOf } from "./values/responses.ts";

/** The current holders. */
export interface Holders extends ReadonlyArray<Holder> {
  /** Pass it to `changes` as `since`, to miss no later change. */
  readonly revision: number;
}

export interface SemaphoreStatus {
  readonly capacity: number;
  /** The permits that are held. It exceeds the capacity if that was lowered. */
  readonly held: number;
  /** The free permits, which excludes those in a lock-delay. */
  readonly available: number;
  /** The number of waiting claims. */
  readonly waiting: number;
  /** True if `setCapacity` or an operator has set the capacity. */
  readonly isSet: boolean;
}

type Get = (path: string) => Promise<ApiResponse>;

export async function readHolders(get: Get, name: string): Promise<Holders> {
  const holders: Holder[] = [];
  let [isLock, query, revision] = [true, "", Infinity];
  for (;;) {
    const response = await get(`/v1/${isLock ? "locks" : "semaphores"}/${encodeLockName(name)}${query}`);
    if (problemOf(response).code === "kind-mismatch" || (!isLock && response.status === 404)) {
      isLock = !isLock;
      continue;
    }
    const { nextAfter = Infinity, ...view } = expectView<LockView | SemaphoreView>(response);
    revision = Math.min(revision, view.readRevision ?? view.revision);
    for (const { label, token, fence: given, metadata } of view.holders) {
      const fence = present(given, "a holder's fencing token");
      if (fence <= nextAfter) holders.push({ label, ...(token !== undefined && { token }), fence, metadata });
    }
    // The revision is not enumerable, so that the list equals a plain one.
    if (nextAfter === Infinity)
      return Object.defineProperty(Object.assign(holders, { revision }), "revision", { enumerable: false });
    query = `?after=${nextAfter}`;
  }
}

export function semaphorePathOf(name: string): string {
  return `/v1/semaphores/${encodeLockName(name)}`;
}

export function semaphoreStatusIn(response: ApiResponse): SemaphoreStatus {
  const { capacity, available, cooling, queueLength, isSet } = expectView<SemaphoreView>(response);
  const held = capacity - available - cooling;
  return { capacity, held, available: Math.max(0, available), waiting: queueLength, isSet };
}
