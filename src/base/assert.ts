/**
 * Assertions, which stay enabled in production. A failed assertion is a bug, never an expected outcome: it
 * terminates the process, and no code below the composition root may catch it.
 */

/**
 * Thrown when an invariant is violated. The process must stop, because its state can no longer be trusted.
 */
export class InvariantError extends Error {
  override readonly name = "InvariantError";
}

/**
 * Throws an InvariantError if the condition is false. The error contains `message` and `details` serialized
 * as JSON.
 */
export function assert(
  condition: boolean,
  message: string,
  details?: Readonly<Record<string, unknown>>,
): asserts condition {
  if (condition) return;
  throw new InvariantError(details === undefined ? message : `${message} ${JSON.stringify(details)}`);
}

/**
 * Marks the end of an exhaustive `switch`. The compiler checks that every kind is handled. At run time, an
 * unknown kind makes this function throw.
 */
export function unreachable(value: never): never {
  throw new InvariantError(`unreachable kind ${JSON.stringify(value)}`);
}

/** Returns `value`, or throws if it is undefined. `what` names the value in the error message. */
export function present<T>(value: T | undefined, what: string): T {
  if (value === undefined) throw new InvariantError(`missing ${what}`);
  return value;
}

/** Asserts that `value` is a safe integer of at least `minimum`. */
export function assertInteger(value: number, what: string, minimum = 0): void {
  if (!Number.isSafeInteger(value) || value < minimum) {
    throw new InvariantError(`${what} must be a safe integer >= ${minimum}, got ${value}`);
  }
}
