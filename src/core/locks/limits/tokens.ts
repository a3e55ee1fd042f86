/**
 * Access tokens and their permissions. The lock machine only stores them. A node authorizes each request
 * before proposing it. Replicas do not authorize entries, because versions with different rules would
 * diverge.
 */
import type { SetTokenCommand } from "../commands.ts";
import type { Outcome } from "../outcomes.ts";
import type { MachineState } from "../records.ts";
import { storeToken } from "./memory-usage.ts";

export const tokensMax = 1_000;

/** Creates or updates a token. An existing token keeps its secret unless `isNewSecret` is set. */
export function setToken(state: MachineState, command: SetTokenCommand): Outcome {
  const { name, grants, expiresWallMs, sessionsMax, claimsMax } = command;
  const known = state.tokens.get(name);
  if (known === undefined && state.tokens.size >= tokensMax)
    return { kind: "quota", limit: "tokens", max: tokensMax };
  const hash = known === undefined || command.isNewSecret ? command.hash : known.hash;
  for (const other of state.tokens.values())
    if (other.name !== name && (other.hash === hash || other.oldSecret?.hash === hash))
      return { kind: "token-conflict", name: other.name };
  const { oldSecretUntilWallMs: untilWallMs } = command;
  const oldHash = hash === known?.hash ? known.oldSecret?.hash : known?.hash;
  const token = {
    name,
    hash,
    grants,
    expiresWallMs,
    sessionsMax,
    claimsMax,
    oldSecret:
      untilWallMs === undefined || oldHash === undefined ? undefined : { hash: oldHash, untilWallMs },
    createdWallMs: known?.createdWallMs ?? state.wallMs,
    revision: state.revision,
  };
  storeToken(state, name, token);
  return { kind: "token", token, created: known === undefined };
}

export function deleteToken(state: MachineState, name: string): Outcome {
  if (!state.tokens.has(name)) return { kind: "token-unknown", name };
  storeToken(state, name, undefined);
  return { kind: "token-deleted", name };
}
