/** A lock to acquire as part of an atomic multi-lock acquisition. */
export interface LockResource {
    readonly lock: string;
    readonly mode?: "exclusive" | "shared" | undefined;
}
/** Semaphore permits to acquire as part of an atomic multi-lock acquisition. */
export interface PermitsResource {
    readonly semaphore: string;
    /** The number of permits to acquire. Default: 1. */
    readonly permits?: number | undefined;
    /** If the semaphore does not exist, it is created with this capacity. */
    readonly capacity?: number | undefined;
    /** If true, the permits are numbered, and the numbers are returned in `Lock.slots`. */
    readonly slots?: boolean | undefined;
}
/** One resource of an atomic multi-lock acquisition. A string is a lock name. */
export type Resource = string | LockResource | PermitsResource;
/** Alias for `Resource`, kept because it was the type's name before 0.3.0. */
export type Thing = Resource;
/** Alias for `LockResource`, kept because it was the type's name before 0.3.0. */
export type LockThing = LockResource;
/** Alias for `PermitsResource`, kept because it was the type's name before 0.3.0. */
export type PermitsThing = PermitsResource;
/** The fields of an acquire request that specify the resources. */
export type RequestedResources = {
    readonly lock: string;
    readonly mode: "exclusive" | "shared";
} | (PermitsResource & {
    readonly permits: number;
}) | {
    readonly resources: readonly (LockResource | PermitsResource)[];
};
/** Normalizes the resources argument. `mode` is the default for locks that do not specify one. */
export declare function requestedResources(requested: string | readonly Resource[], mode?: "exclusive" | "shared"): RequestedResources;
/**
 * Deduplicates locks that are listed twice in the same mode. The cluster rejects other duplicates as
 * ambiguous.
 */
export declare function withoutRepeats(requested: readonly (LockResource | PermitsResource)[]): readonly (LockResource | PermitsResource)[];
/**
 * Normalizes a name. JavaScript callers may pass a non-string, which is left unchanged and rejected later.
 */
export declare function normalizeName(name: string): string;
export declare function namesIn(wanted: RequestedResources): readonly string[];
/**
 * Returns the names of the requested locks, for the self-deadlock check. Semaphores are excluded, because an
 * owner may acquire permits from the same semaphore more than once.
 */
export declare function locksIn(wanted: RequestedResources): readonly string[];
export declare function isOnlyPermits(wanted: RequestedResources): boolean;
/** Returns the names as a comma-separated string, for display. */
export declare function wantedName(wanted: RequestedResources): string;
export declare function resourcesIn(wanted: RequestedResources): readonly (LockResource | PermitsResource)[];
