/** When an operator's capacity may replace the one that a claim assumes. See Guarantees §5. */
import type { ResourceRequest } from "../commands.ts";

/** A caller may use its slots as indexes, and expects them below the capacity that it assumes. */
export function couldExceedSlots(request: ResourceRequest, capacity: number): boolean {
  return (
    request.kind === "semaphore" && request.isNumbered === true && (request.capacity ?? capacity) < capacity
  );
}
