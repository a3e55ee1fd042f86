/** The locks and permits that one claim requests. */
import { resourceNameOf, toNfc } from "../../../api/names.ts";
import { checkOptions, type OptionTypes } from "../../../base/check-options.ts";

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

/** The fields of an acquire request that specify the resources. */
export type RequestedResources =
  | { readonly lock: string; readonly mode: "exclusive" | "shared" }
  | (PermitsResource & { readonly permits: number })
  | { readonly resources: readonly (LockResource | PermitsResource)[] };

const lockFields: OptionTypes<LockResource> = { lock: ["string"], mode: ["string"] };
const permitsFields: OptionTypes<PermitsResource> = {
  semaphore: ["string"],
  permits: ["number"],
  capacity: ["number"],
  slots: ["boolean"],
};

/**
 * Normalizes the resources argument. `mode` is the default for locks that do not specify one. Throws TypeError
 * for a resource with an unknown field.
 */
export function requestedResources(
  requested: string | readonly Resource[],
  mode: "exclusive" | "shared" = "exclusive",
): RequestedResources {
  if (!Array.isArray(requested)) return { lock: normalizeName(requested as string), mode };
  const resources = requested.map((resource: Resource) => {
    const named = typeof resource === "string" ? { lock: resource } : resource;
    checkOptions("resource", named, "semaphore" in named ? permitsFields : lockFields);
    if ("lock" in named) return { mode, ...withoutEmpty({ ...named, lock: normalizeName(named.lock) }) };
    return { ...named, semaphore: normalizeName(named.semaphore) };
  });
  return { resources: withoutRepeats(resources) };
}

/**
 * Deduplicates locks that are listed twice in the same mode. The cluster rejects other duplicates as
 * ambiguous.
 */
export function withoutRepeats(
  requested: readonly (LockResource | PermitsResource)[],
): readonly (LockResource | PermitsResource)[] {
  const keys = requested.map((resource, i) =>
    "lock" in resource ? `${resource.mode ?? "exclusive"} ${resource.lock}` : i,
  );
  return requested.filter((_, i) => keys.indexOf(keys[i] ?? i) === i);
}

/**
 * Normalizes a name. JavaScript callers may pass a non-string, which is left unchanged and rejected later.
 */
export function normalizeName(name: string): string {
  return typeof name === "string" ? toNfc(name) : name;
}

function withoutEmpty({ lock, mode }: LockResource): LockResource {
  return mode === undefined ? { lock } : { lock, mode };
}

export function namesIn(wanted: RequestedResources): readonly string[] {
  return resourcesIn(wanted).map(resourceNameOf);
}

/**
 * Returns the names of the requested locks, for the self-deadlock check. Semaphores are excluded, because an
 * owner may acquire permits from the same semaphore more than once.
 */
export function locksIn(wanted: RequestedResources): readonly string[] {
  return resourcesIn(wanted).flatMap((resource) => ("lock" in resource ? [resource.lock] : []));
}

export function isOnlyPermits(wanted: RequestedResources): boolean {
  return resourcesIn(wanted).every((resource) => "semaphore" in resource);
}

/** Returns the names as a comma-separated string, for display. */
export function wantedName(wanted: RequestedResources): string {
  return namesIn(wanted).join(", ");
}

export function resourcesIn(wanted: RequestedResources): readonly (LockResource | PermitsResource)[] {
  return "resources" in wanted ? wanted.resources : [wanted];
}
