/**
 * The replicated settings: every numeric parameter that the state machine uses. The first leader proposes the
 * settings from its cluster file. After that, the settings are part of the state and change only through
 * commands. Replicas with different files therefore still agree (Guarantees rule 8).
 */
import { floorVersion, oldRulesOf } from "./old-rules.ts";

/** Default and inclusive range of a setting. `doc` is one sentence for help and documentation. */
export interface SettingBounds {
  readonly fallback: number;
  readonly min: number;
  readonly max: number;
  readonly doc: string;
}

const dayMs = 86_400_000;

function bounds(fallback: number, min: number, max: number, doc: string): SettingBounds {
  return { fallback, min, max, doc };
}

/**
 * The table of settings. Each name indicates its unit: milliseconds, a count or bytes. Settings are encoded
 * and hashed in this order.
 */
export const settingBounds = {
  electionTimeoutMaxMs: bounds(
    1_500,
    30,
    60_000,
    "Twice the longest election timeout of any member; a failover is expected to finish within this time.",
  ),
  defaultTtlMs: bounds(
    15_000,
    1,
    dayMs,
    "Default session TTL. The effective value is at least 8 election timeouts.",
  ),
  // Client timers do not support delays much longer than this.
  ttlMsMax: bounds(21 * dayMs, 1, 21 * dayMs, "Maximum session TTL."),
  lockDelayMs: bounds(
    5_000,
    0,
    60_000,
    "Default lock-delay, used if neither the claim nor its session sets one.",
  ),
  lockDelayMsMax: bounds(60_000, 0, 60_000, "Maximum lock-delay that a client may request."),
  waitMsMax: bounds(dayMs, 0, dayMs, "Maximum time that a claim may wait."),
  disconnectGraceMs: bounds(10_000, 0, dayMs, "How long a waiting claim stays queued after its last poll."),
  sessions: bounds(200_000, 1, 10_000_000, "Maximum number of live sessions."),
  claims: bounds(2_000_000, 1, 100_000_000, "Maximum number of live claims across all sessions."),
  claimsPerSession: bounds(
    10_000,
    1,
    1_000_000,
    "Maximum number of claims per session, including ended claims that the client has not acknowledged.",
  ),
  waitersPerName: bounds(10_000, 1, 1_000_000, "Maximum number of waiting claims per lock or semaphore."),
  semaphores: bounds(100_000, 0, 10_000_000, "Maximum number of persistent semaphores."),
  rememberedClaims: bounds(
    500_000,
    0,
    100_000_000,
    "Maximum number of ended claims remembered for idempotent retries.",
  ),
  rememberedClaimsPerSession: bounds(
    1_024,
    0,
    1_000_000,
    "Maximum number of ended claims remembered per session.",
  ),
  tombstones: bounds(10_000, 0, 1_000_000, "Maximum number of ended sessions remembered."),
  tombstoneMs: bounds(3_600_000, 0, 7 * dayMs, "How long an ended session is remembered."),
  metadataBytes: bounds(4_096, 0, 65_536, "Maximum metadata size of one session or claim."),
  sweepBudget: bounds(
    2_000,
    1,
    1_000_000,
    "Maximum number of claims processed per log entry when deadlines expire; the rest are deferred to the next entry.",
  ),
} as const satisfies Readonly<Record<string, SettingBounds>>;

/** Values of all settings. Each is a non-negative safe integer. */
export type Settings = { readonly [Name in keyof typeof settingBounds]: number };

export type SettingName = keyof Settings;

export function isSettingName(name: string): name is SettingName {
  return Object.hasOwn(settingBounds, name);
}

export const settingNames = Object.keys(settingBounds) as readonly SettingName[];

export const defaultSettings = Object.fromEntries(
  settingNames.map((name) => [name, settingBounds[name].fallback]),
) as unknown as Settings;

/** Pairs of settings in which the first must not exceed the second. */
export const settingOrder: readonly (readonly [SettingName, SettingName])[] = [
  ["defaultTtlMs", "ttlMsMax"],
  ["lockDelayMs", "lockDelayMsMax"],
  ["claimsPerSession", "claims"],
];

export interface SettingError {
  readonly name: SettingName;
  /** The validation message, phrased to follow the setting's name. */
  readonly what: string;
}

/** Validates the settings for a lock machine version. Returns an empty list if they are valid. */
export function settingErrorsOf(settings: Settings, version = floorVersion): readonly SettingError[] {
  const errors: SettingError[] = [];
  for (const name of settingNames) {
    const { min } = settingBounds[name];
    const max =
      name === "ttlMsMax" && oldRulesOf({ version }).ttlIsAtMostOneDay ? dayMs : settingBounds[name].max;
    const value = settings[name];
    if (value < min || value > max)
      errors.push({ name, what: `must be from ${min} to ${max}, got ${value}` });
  }
  for (const [low, high] of settingOrder) {
    const what = `must not exceed ${high} (${settings[high]}), got ${settings[low]}`;
    if (settings[low] > settings[high]) errors.push({ name: low, what });
  }
  return errors;
}

/**
 * Returns a token's limits on live sessions and claims. The default is 90% of the cluster limit, so that no
 * single token can starve the others.
 */
export function limitsOf(
  { sessions, claims }: Settings,
  token: { readonly sessionsMax?: number | undefined; readonly claimsMax?: number | undefined } = {},
): { readonly sessions: number; readonly claims: number } {
  const { sessionsMax = defaultTokenLimit(sessions), claimsMax = defaultTokenLimit(claims) } = token;
  return { sessions: sessionsMax, claims: claimsMax };
}

function defaultTokenLimit(max: number): number {
  return Math.max(1, Math.floor((max * 9) / 10));
}

/** Returns the TTL granted to a session that requests `requestedMs`. */
export function grantedTtlMs({ electionTimeoutMaxMs, ttlMsMax }: Settings, requestedMs: number): number {
  // With at least this TTL, a client that renews every third of the TTL survives any failover (Guarantees
  // §2).
  const min = 4 * electionTimeoutMaxMs;
  return Math.min(Math.max(requestedMs, min), Math.max(ttlMsMax, min));
}

/**
 * Returns the safety margin. A client stops relying on its lease this long before the cluster expires the
 * session (Guarantees, "Lease validity").
 */
export function marginMs(ttlMs: number): number {
  return Math.max(Math.ceil(ttlMs / 10), 500);
}
