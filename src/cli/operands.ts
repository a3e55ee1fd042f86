/** Validates names, IDs, paths and claim flags. Each function throws a usage error for an invalid value. */
import { isClaimId, isSessionId, isWellFormed, lockNameErrorOf, toNfc } from "../api/names.ts";
import {
  type LockResource,
  type PermitsResource,
  type RequestedResources,
  withoutRepeats,
} from "../clients/typescript/values/index.ts";
import { usageError } from "./exit-codes.ts";

/** Parses the name of a lock or semaphore. */
export function lockNameOf(operand = ""): string {
  if (operand === "")
    throw usageError("the name is empty: expected a name such as billing/close (is a variable unset?)");
  const name = toNfc(operand);
  const validationError = lockNameErrorOf(name);
  if (validationError !== undefined)
    throw usageError(`the name ${JSON.stringify(operand)} ${validationError}`);
  return name;
}

/** Parses a holder name (`--as`). Locks held under this name outlive the processes that acquired them. */
export function holderOf(name: string): string {
  if (name === "")
    throw usageError("--as is empty: expected a name such as release-42 (is a variable unset?)");
  if (isWellFormed(name) && !/\p{Cc}/u.test(name)) return name;
  throw usageError("--as must not contain line breaks or other control characters");
}

export function claimIdOf(operand: string): string {
  if (isClaimId(operand)) return operand;
  if (operand.startsWith("key:"))
    throw usageError(`${operand} is held by a Redis client: release it with \`redis-cli -p PORT del KEY\``);
  throw usageError(`invalid claim ID ${JSON.stringify(operand)}: expected 1 to 64 letters, digits and .-_~`);
}

/** Returns the session ID from the operand, flag or environment. `hint` tells the user how to pass it. */
export function sessionIdOf(given: string | undefined, hint: string): string {
  const id = given ?? process.env["HOLDFAST_SESSION"] ?? "";
  if (id === "") throw usageError(`no session given: ${hint}, or set HOLDFAST_SESSION`);
  if (isSessionId(id)) return id;
  throw usageError(
    "invalid session ID: expected 16 to 64 letters, digits and .-_~, as printed by `holdfast session create`",
  );
}

/** Rejects an empty path, which would resolve to the working directory. */
export function pathOf(operand: string | undefined, what: "file" | "data directory"): string {
  if (operand !== undefined && operand !== "") return operand;
  throw usageError(`the ${what} path is empty (is a variable unset?)`);
}

/**
 * Options that select what `acquire` and `run` claim: an exclusive lock, a shared lock, or semaphore permits.
 */
export interface TargetOptions {
  readonly exclusive?: boolean;
  readonly shared?: boolean;
  readonly permits?: number;
  /** Like `permits`, but each permit is assigned a slot number. */
  readonly slots?: number;
  readonly capacity?: number;
  /** The named holder that owns the hold. */
  readonly as?: string;
  /** Additional locks and permits, acquired atomically with the main resource. */
  readonly also?: readonly string[];
  readonly alsoShared?: readonly string[];
  /** Each in the form `COUNT:NAME`. */
  readonly alsoPermits?: readonly string[];
  readonly latest?: string;
  readonly nonblock?: boolean;
  readonly wait?: number;
}

export function checkTarget(options: TargetOptions): void {
  const { exclusive, shared, slots, capacity, nonblock, wait } = options;
  const permits = options.permits ?? slots;
  if (exclusive === true && shared === true)
    throw usageError("-x and -s are mutually exclusive: pass only one");
  if (options.permits !== undefined && slots !== undefined)
    throw usageError("--slots and --permits are mutually exclusive: slots are numbered permits");
  if (permits !== undefined && (exclusive === true || shared === true))
    throw usageError("--permits and --slots (for semaphores) cannot be combined with -x or -s (for locks)");
  if (capacity !== undefined && permits === undefined)
    throw usageError("--capacity applies only to semaphores: add --permits 1");
  if (nonblock === true && options.latest !== undefined)
    throw usageError("--latest applies only to waiting claims and cannot be combined with -n");
  if (nonblock === true && wait !== undefined)
    throw usageError("-n and --wait are mutually exclusive: pass only one");
}

export function wantedOf(name: string, options: TargetOptions): RequestedResources {
  const { shared, slots, capacity, also = [], alsoShared = [], alsoPermits = [] } = options;
  const permits = options.permits ?? slots;
  const first =
    permits === undefined
      ? ({ lock: name, mode: shared === true ? "shared" : "exclusive" } as const)
      : { semaphore: name, permits, capacity, slots: slots === undefined ? undefined : true };
  const more: readonly (LockResource | PermitsResource)[] = [
    ...also.map((lock) => ({ lock: lockNameOf(lock) })),
    ...alsoShared.map((lock) => ({ lock: lockNameOf(lock), mode: "shared" as const })),
    ...alsoPermits.map(permitsOf),
  ];
  return more.length === 0 ? first : { resources: withoutRepeats([first, ...more]) };
}

/** Parses `COUNT:NAME`: `2:pool` is two permits of the semaphore `pool`. */
function permitsOf(operand: string): PermitsResource {
  const [, count, name] = /^([1-9][0-9]{0,8}):(.*)$/s.exec(operand) ?? [];
  if (name === undefined)
    throw usageError(`expected COUNT:NAME, such as 2:pool, got ${JSON.stringify(operand)}`);
  return { semaphore: lockNameOf(name), permits: Number(count) };
}

/**
 * Rejects a note that contains U+FFFD. Node.js replaces invalid UTF-8 in an argument with that character, so
 * two different arguments could become the same note.
 */
export function noteOf(text: string, what: string): string {
  if (!text.includes("\ufffd")) return text;
  throw usageError(
    `${what} is not valid UTF-8 or contains U+FFFD: convert it with iconv, or encode it with base64`,
  );
}
