/** Serializes changes to their wire format. Most watchers receive the same changes, so the JSON is cached. */
import type { ChangeView, NotedView, RevokedView } from "../../../../api/types.ts";
import type { ResourceRequest } from "../../../../core/locks/commands.ts";
import type { Change } from "../../../node/change-feed.ts";
import { ownerView, tokenView, wallTime } from "../render/views.ts";

const cacheCharactersMax = 4_000_000;

export class ChangeJsonCache {
  readonly #cache = new Map<Change, string>();
  #characters = 0;

  /** Returns the change as JSON, including only the resources that the caller may read. */
  serialize(change: Change, to: { mayKnow(name: string): boolean; readonly wantsValues: boolean }): string {
    const mayKnow = ({ name }: ResourceRequest): boolean => to.mayKnow(name);
    if (!change.requested.every(mayKnow))
      return JSON.stringify(changeView(change, change.requested.filter(mayKnow)));
    if (to.wantsValues && change.value !== undefined)
      return JSON.stringify({ ...changeView(change, change.requested), value: change.value });
    let json = this.#cache.get(change);
    if (json !== undefined) return json;
    json = JSON.stringify(changeView(change, change.requested));
    this.#characters += json.length;
    if (this.#characters > cacheCharactersMax) {
      this.#cache.clear();
      this.#characters = json.length;
    }
    this.#cache.set(change, json);
    return json;
  }
}

function changeView(change: Change, shown: Change["requested"]): ChangeView | RevokedView | NotedView {
  const { revision, wallMs, state, claimId, sessionRef, label, owner, fence, reason, note, leftMs } = change;
  const holder = {
    resources: shown.map((one) => resourceView(one, change)),
    label,
    ...tokenView(change.realm),
    ...ownerView(owner),
    ...(fence === undefined ? undefined : { fence }),
  };
  const at = wallTime(wallMs);
  if (change.noted !== undefined) {
    const resources = shown.flatMap((one) =>
      one.kind === "lock" ? [{ lock: one.name, mode: one.mode }] : [],
    );
    const writer = {
      label,
      ...tokenView(change.realm),
      ...ownerView(owner),
      fence: fence ?? 0,
      claimId,
      sessionRef,
    };
    return { revision, at, state: "noted", resources, note: change.noted, ...writer };
  }
  if (leftMs !== undefined) {
    const revoke = { leftMs, reason: note ?? "" };
    return { revision, at, state: "revoked", revoke, ...holder, claimId, sessionRef };
  }
  return {
    revision,
    at,
    state,
    ...(reason === undefined ? undefined : { reason }),
    ...(note === undefined ? undefined : { note }),
    ...holder,
    ...(state === "ended" && fence !== undefined ? { heldMs: change.lastedMs } : undefined),
    ...(state === "held" || fence === undefined ? { waitedMs: change.lastedMs } : undefined),
    claimId,
    sessionRef,
  };
}

function resourceView(
  requested: ResourceRequest,
  { state, permits }: Change,
): ChangeView["resources"][number] {
  if (requested.kind === "lock") return { lock: requested.name, mode: requested.mode };
  return state === "ended"
    ? { semaphore: requested.name }
    : { semaphore: requested.name, permits: permits ?? requested.permits };
}
