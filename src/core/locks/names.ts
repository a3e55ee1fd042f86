/**
 * Resolves a name with surrounding whitespace to its lock or semaphore (docs/reference/http-api.md, Names).
 */
import { trimName } from "../../base/trim-name.ts";
import type { Command } from "./commands.ts";
import { oldRulesOf } from "./old-rules.ts";
import { type Claim, isKey, type LiveLock, type MachineState, type ReadableState } from "./records.ts";

/**
 * Returns the trimmed name, unless a resource with the untrimmed name exists. Earlier versions treated
 * `nightly ` and `nightly` as separate locks. While such an untrimmed lock has a holder or waiter, its name
 * still resolves to it, so that a caller cannot bypass the holder by acquiring the trimmed lock. A Redis key
 * with the untrimmed name is ignored, because otherwise two requests for the same name could get different
 * locks.
 */
export function resolveResourceName(state: ReadableState, name: string): string {
  const trimmed = trimName(name);
  if (trimmed === name || oldRulesOf(state).resourceNamesAreUntrimmed) return name;
  const untrimmed = state.resources.get(name);
  if (untrimmed === undefined) return trimmed;
  const holder = untrimmed.holders.first();
  return !oldRulesOf(state).keyAndNoteNamesAreUntrimmed && holder !== undefined && isKey(holder)
    ? trimmed
    : name;
}

/** Returns the command with its resource names resolved. */
export function withResolvedNames<C extends Command>(state: MachineState, command: C): C {
  switch (command.kind) {
    case "set-semaphore":
    case "delete-semaphore":
      return { ...command, name: resolveResourceName(state, command.name) };
    case "acquire": {
      if (command.resources.every(({ name }) => trimName(name) === name)) return command;
      const resources = command.resources.map((request) => ({
        ...request,
        name: resolveResourceName(state, request.name),
      }));
      return { ...command, resources };
    }
    default:
      return command;
  }
}

/** Returns the named lock if the claim is exclusive on it. Without a name, the claim must be for just one lock. */
export function exclusiveLockOf(
  state: MachineState,
  { resources }: Claim,
  name: string | undefined,
): LiveLock | undefined {
  if (name === undefined && resources.length > 1) return undefined;
  const wanted = name === undefined ? undefined : resolveResourceName(state, name);
  const claimed = resources.find(({ resource }) => wanted === undefined || resource.name === wanted);
  return claimed?.mode === "exclusive" ? claimed.resource : undefined;
}
