/**
 * Operator commands to create, resize and delete semaphores. The capacity is replicated state, so clients
 * cannot disagree about it. Reducing the capacity never revokes held permits. See Guarantees §5.
 */
import { present } from "../../../base/assert.ts";
import type { DeleteSemaphoreCommand, SetSemaphoreCommand } from "../commands.ts";
import { endClaim } from "../endings.ts";
import { countSemaphore } from "../limits/memory-usage.ts";
import { oldRulesOf } from "../old-rules.ts";
import type { Outcome } from "../outcomes.ts";
import type { MachineState, Touched } from "../records.ts";
import { claimedPartOf, createSemaphore, resourceRejectionOf } from "../resources.ts";
import { couldExceedSlots } from "./overrides.ts";

/**
 * Sets the semaphore's capacity and makes the semaphore persistent. Added permits are granted to the head of
 * the queue in the same step. Waiters that request more than the new capacity are rejected. As long as more
 * permits are held than the capacity allows, the free count is negative.
 */
export function setSemaphore(state: MachineState, command: SetSemaphoreCommand, touched: Touched): Outcome {
  const { semaphores } = present(state.settings, "settings");
  const { name, capacity } = command;
  const known = state.table.resource(name);
  if (known?.kind === "lock") return { kind: "kind-mismatch", name, is: "lock" };
  if (known?.isSet !== true && state.setSemaphores >= semaphores)
    return { kind: "quota", limit: "semaphores", max: semaphores };
  const semaphore = known ?? createSemaphore(state, name, capacity);
  if (!semaphore.isSet) countSemaphore(state, name, 1);
  if (known === undefined || !semaphore.isSet || semaphore.capacity !== capacity)
    semaphore.revision = state.revision;
  semaphore.isSet = true;
  semaphore.capacity = capacity;
  for (const claim of semaphore.queue) {
    const claimed = present(claimedPartOf(claim, semaphore), "waiter's part of the semaphore");
    const request = present(claim.requested[claim.resources.indexOf(claimed)], "waiter's request");
    if (claimed.mode === "permits" && claimed.permits > capacity) {
      const rejection = resourceRejectionOf(claimed, claim);
      endClaim(state, claim, { reason: "exceeds-capacity", at: state.now, rejection }, touched);
    } else if (!oldRulesOf(state).setCapacityMustMatch && couldExceedSlots(request, capacity))
      // A client sends a canceled claim again, and then gets `capacity-conflict`.
      endClaim(state, claim, { reason: "cancelled", at: state.now }, touched);
  }
  touched.add(semaphore);
  state.mayUnblock.add(semaphore);
  return { kind: "semaphore", semaphore, created: known === undefined };
}

/**
 * Deletes a semaphore. The semaphore continues to exist while a barrier withholds some of its permits. During
 * that time it behaves like a semaphore created by an acquire.
 */
export function deleteSemaphore(
  state: MachineState,
  { name }: DeleteSemaphoreCommand,
  touched: Touched,
): Outcome {
  const known = state.table.resource(name);
  if (known === undefined) return { kind: "semaphore-unknown", name };
  if (known.kind === "lock") return { kind: "kind-mismatch", name, is: "lock" };
  if (known.holders.size > 0 || known.queue.size > 0) return { kind: "in-use", semaphore: known };
  if (known.isSet) countSemaphore(state, name, -1);
  known.isSet = false;
  known.revision = state.revision;
  touched.add(known);
  return { kind: "semaphore-deleted", name };
}
