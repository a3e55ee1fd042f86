/**
 * Redis keys, stored as locks. The lock machine knows no Redis commands. The leader evaluates commands and
 * scripts against the applied state, and logs only the result for each key. All keys are holds of one session
 * that never ends. A key's value is its hold's metadata, and its lease is the hold's `maxHoldMs`
 * (docs/reference/redis.md).
 */
import { assert, present } from "../../base/assert.ts";
import { trimName } from "../../base/trim-name.ts";
import { newClaim } from "./claims.ts";
import { type ChangeKeysCommand, type KeyChange, termsOf } from "./commands.ts";
import { endClaim } from "./endings.ts";
import { endDueIn, quotaAfterSweep } from "./expiry.ts";
import { enqueue, maybeGrant } from "./grants.ts";
import { claimsQuota } from "./limits/quotas.ts";
import { indexClaim, unindexClaim } from "./live-claims.ts";
import { oldRulesOf } from "./old-rules.ts";
import type { Outcome } from "./outcomes.ts";
import {
  type Claim,
  isKey,
  keysSessionId,
  type MachineState,
  type Session,
  stringValueOf,
  type Touched,
} from "./records.ts";
import { createLock } from "./resources.ts";
import { insertSession } from "./sessions.ts";
import { limitsOf } from "./settings.ts";

/** Later than any deadline. */
const neverMs = 2 ** 52;

/**
 * TTL of the session that holds all Redis keys. It never causes a key to expire, but while keys exist, the
 * leader logs the cluster time every quarter of this TTL. A leader change therefore extends key leases by at
 * most that interval.
 */
const keysTtlMs = 15_000;

/** Applies the command's key changes atomically. */
export function changeKeys(state: MachineState, { keys }: ChangeKeysCommand, touched: Touched): Outcome {
  const isNew = ({ effect }: KeyChange): boolean => effect === "new";
  const added = keys.filter(isNew).length - keys.filter(({ effect }) => effect === "freed").length;
  const quota = quotaAfterSweep(state, () => quotaFor(state, added));
  if (quota !== undefined) return quota;
  // One key's expiry can affect another key, so handle all expirations before checking any key.
  for (const { name } of keys) endDueIn(state, state.table.resource(name));
  if (!keys.every((key) => isApplicable(state, key))) return { kind: "keys-moved" };
  for (const key of keys) {
    const holder = state.table.resource(key.name)?.holders.first();
    if (key.effect === "same") continue;
    if (key.effect === "changed") updateKey(state, present(holder, "hold of a key"), key);
    else if (holder !== undefined) endClaim(state, holder, { reason: "released", at: state.now }, touched);
    if (isNew(key)) createKey(state, key, touched);
  }
  return { kind: "keys-changed" };
}

/** Returns the quota rejection for `added` more keys, or undefined if they fit. */
function quotaFor(state: MachineState, added: number): Outcome | undefined {
  if (added <= 0) return undefined;
  const settings = present(state.settings, "settings");
  const { claims } = settings;
  const keys = state.sessions.get(keysSessionId)?.claims.size ?? 0;
  // The lock machine does not know which access token created a key. So if any tokens exist, the default
  // per-token claim limit applies to all keys combined.
  const isShared = !oldRulesOf(state).keysHaveNoTokenQuota && state.tokens.size > 0;
  const keysMax = isShared ? limitsOf(settings).claims : claims;
  if (keys + added > keysMax) return { kind: "quota", limit: "claims", max: keysMax };
  return claimsQuota(state, added);
}

/**
 * Returns true if the lock is unchanged since the leader read it and the change is applicable. A new hold
 * must not overtake claims waiting through the HTTP API.
 */
function isApplicable(state: MachineState, { name, seen, effect }: KeyChange): boolean {
  const resource = state.table.resource(name);
  if ((resource?.revision ?? 0) !== seen) return false;
  const holder = resource?.holders.first();
  if (effect === "same") return true;
  // Reject a new key with an untrimmed name, which the leader may have chosen just before the lock machine
  // version was raised. The leader then retries with the escaped name.
  if (resource === undefined && effect === "new")
    return oldRulesOf(state).keyAndNoteNamesAreUntrimmed || trimName(name) === name;
  const isUncontended = resource?.kind === "lock" && resource.queue.size + resource.barriers.size === 0;
  return holder !== undefined && isKey(holder) && (effect !== "new" || isUncontended);
}

function updateKey(state: MachineState, claim: Claim, { value, leaseMs }: KeyChange): void {
  const since = present(claim.grant, "grant of a held claim").at;
  const maxHoldMs = leaseMs === "kept" ? claim.terms.maxHoldMs : leaseMs && state.now + leaseMs - since;
  const before = stringValueOf(claim);
  unindexClaim(state, claim);
  claim.terms = { ...claim.terms, metadata: value, maxHoldMs };
  indexClaim(state, claim);
  claim.revision = state.revision;
  for (const { resource } of claim.resources) resource.revision = state.revision;
  const after = stringValueOf(claim);
  state.changes.push({ claim, state: "held", isOverwrite: after !== undefined && after !== before });
}

function createKey(state: MachineState, { name, value, leaseMs }: KeyChange, touched: Touched): void {
  assert(leaseMs !== "kept", "a new key cannot keep an existing lease");
  const known = state.table.resource(name);
  assert(known?.kind !== "semaphore", "a key must be a lock", { name });
  const resource = known ?? createLock(state, name);
  touched.add(resource);
  const claim = newClaim(state, keysSession(state), {
    // No request can refer to this ID, because client claim IDs cannot contain a colon.
    id: `key:${state.fence + 1}`,
    requested: [{ kind: "lock", name, mode: "exclusive" }],
    resources: [{ resource, mode: "exclusive" }],
    terms: termsOf({ lockDelayMs: 0, maxHoldMs: leaseMs, metadata: value }),
  });
  enqueue(state, claim);
  assert(maybeGrant(state, claim), "a new key must be granted immediately", { name });
}

function keysSession(state: MachineState): Session {
  const { now, wallMs, revision } = state;
  return (
    state.sessions.get(keysSessionId) ??
    insertSession(state, {
      id: keysSessionId,
      ref: keysSessionId,
      ttlMs: keysTtlMs,
      askedTtlMs: keysTtlMs,
      lockDelayMs: 0,
      label: "redis",
      metadata: [],
      createdWallMs: wallMs,
      realm: undefined,
      expiresAt: now + neverMs,
      graceLeftMs: 0,
      lastRenewal: revision,
      seen: 0,
      forgottenRevision: 0,
      forgottenUpTo: 0,
      end: undefined,
    })
  );
}
