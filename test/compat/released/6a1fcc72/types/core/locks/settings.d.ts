/**
 * The replicated settings: every numeric parameter that the state machine uses. The first leader proposes the
 * settings from its cluster file. After that, the settings are part of the state and change only through
 * commands. Replicas with different files therefore still agree (Guarantees rule 8).
 */
/** Default and inclusive range of a setting. `doc` is one sentence for help and documentation. */
export interface SettingBounds {
    readonly fallback: number;
    readonly min: number;
    readonly max: number;
    readonly doc: string;
}
/**
 * The table of settings. Each name indicates its unit: milliseconds, a count or bytes. Settings are encoded
 * and hashed in this order.
 */
export declare const settingBounds: {
    readonly electionTimeoutMaxMs: SettingBounds;
    readonly defaultTtlMs: SettingBounds;
    readonly ttlMsMax: SettingBounds;
    readonly lockDelayMs: SettingBounds;
    readonly lockDelayMsMax: SettingBounds;
    readonly waitMsMax: SettingBounds;
    readonly disconnectGraceMs: SettingBounds;
    readonly sessions: SettingBounds;
    readonly claims: SettingBounds;
    readonly claimsPerSession: SettingBounds;
    readonly waitersPerName: SettingBounds;
    readonly semaphores: SettingBounds;
    readonly rememberedClaims: SettingBounds;
    readonly rememberedClaimsPerSession: SettingBounds;
    readonly tombstones: SettingBounds;
    readonly tombstoneMs: SettingBounds;
    readonly metadataBytes: SettingBounds;
    readonly sweepBudget: SettingBounds;
};
/** Values of all settings. Each is a non-negative safe integer. */
export type Settings = {
    readonly [Name in keyof typeof settingBounds]: number;
};
export type SettingName = keyof Settings;
export declare function isSettingName(name: string): name is SettingName;
export declare const settingNames: readonly SettingName[];
export declare const defaultSettings: Settings;
/** Pairs of settings in which the first must not exceed the second. */
export declare const settingOrder: readonly (readonly [SettingName, SettingName])[];
export interface SettingError {
    readonly name: SettingName;
    /** The validation message, phrased to follow the setting's name. */
    readonly what: string;
}
/** Validates the settings for a lock machine version. Returns an empty list if they are valid. */
export declare function settingErrorsOf(settings: Settings, version?: number): readonly SettingError[];
/**
 * Returns a token's limits on live sessions and claims. The default is 90% of the cluster limit, so that no
 * single token can starve the others.
 */
export declare function limitsOf({ sessions, claims }: Settings, token?: {
    readonly sessionsMax?: number | undefined;
    readonly claimsMax?: number | undefined;
}): {
    readonly sessions: number;
    readonly claims: number;
};
/** Returns the TTL granted to a session that requests `requestedMs`. */
export declare function grantedTtlMs({ electionTimeoutMaxMs, ttlMsMax }: Settings, requestedMs: number): number;
/**
 * Returns the safety margin. A client stops relying on its lease this long before the cluster expires the
 * session (Guarantees, "Lease validity").
 */
export declare function marginMs(ttlMs: number): number;
