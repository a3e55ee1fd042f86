/**
 * The key space as seen by one batch of requests: the applied state, overlaid with the changes made by
 * earlier requests in the batch. At the end, `changes` returns the contents of the `change-keys` log entry.
 */
import type { AccessRole, Caller } from "../../../api/access.ts";
import { utf8Length } from "../../../api/names.ts";
import { barrierEnd } from "../../../core/locks/barriers.ts";
import type { KeyChange, Metadata } from "../../../core/locks/commands.ts";
import { isKey, type LiveResource } from "../../../core/locks/records.ts";
import type { View } from "../../node/contract.ts";
import { accessDenialOf, hasExpired } from "../listener/authenticate.ts";
import type { KeyEntry, KeySpace, RedisValue } from "./commands.ts";
import type { Script } from "./lua.ts";
import { lockNameOf, storedNameOf } from "./names.ts";
import { ErrorReply, replyOf } from "./reply.ts";
import type { ScriptReference } from "./scripts.ts";

interface AccessedKey {
  readonly resource: LiveResource | undefined;
  entry: KeyEntry;
  change: KeyChange;
}

/** The client whose request is being evaluated. */
export interface RedisRequester {
  readonly database: number;
  readonly caller: Caller;
  /**
   * The values that appear in the request. A client with an expired token may access an existing key only if
   * the key has one of these values, which proves ownership.
   */
  readonly values: readonly string[];
}

/** Limits per request. `writtenBytes` counts the names and values in the request's part of the log entry. */
const requestLimits = { keys: 1_000, readBytes: 4 * 1_048_576, writtenBytes: 1_048_576, steps: 10_000 };
/** A batch accepts no more requests once their combined usage reaches these limits. */
const batchLimits = { keys: 1_000, readBytes: 4 * 1_048_576, writtenBytes: 262_144 };
/** Per-key overhead in a log entry, in addition to the name and value. */
const keyBytes = 32;

export class BatchKeySpace implements KeySpace {
  requester: RedisRequester = { database: 0, caller: { grants: [] }, values: [] };
  readonly #view: View;
  readonly #wallMs: number;
  /** Keys accessed so far, by lock name. */
  readonly #accessed = new Map<string, AccessedKey>();
  readonly #scripts = new Map<ScriptReference, Script>();
  /** Resource usage of the whole batch: the current total, and the total before the current request. */
  #used = { keys: 0, readBytes: 0, writtenBytes: 0, steps: 0 };
  #usedBefore = { ...this.#used };

  constructor(view: View, wallMs: number) {
    this.#view = view;
    this.#wallMs = wallMs;
  }

  /** Must be called before each request. */
  begin(requester: RedisRequester): void {
    this.requester = requester;
    this.#usedBefore = { ...this.#used };
  }

  /** True if no more requests should be added to this batch. */
  get isFull(): boolean {
    const { keys, readBytes, writtenBytes } = this.#used;
    return (
      keys >= batchLimits.keys || readBytes > batchLimits.readBytes || writtenBytes > batchLimits.writtenBytes
    );
  }

  wallMs(): number {
    return this.#wallMs;
  }

  /** Compiles a script that has left the cache only once per batch. */
  compiled(reference: ScriptReference): Script {
    const script = this.#scripts.get(reference) ?? reference.compiled();
    this.#scripts.set(reference, script);
    return script;
  }

  get(key: string, isToChange = false): KeyEntry {
    const { entry } = this.#find(key, isToChange ? "acquire" : "read");
    this.#use("readBytes", lengthOf(entry.value), "bytes read");
    this.work(1);
    return entry;
  }

  /**
   * Charges work to the request, because evaluating a request blocks the leader. A step is a key access, a
   * call or a loop iteration.
   */
  work(steps: number): void {
    this.#use("steps", steps, "steps (calls and loop iterations, weighted by cost)");
  }

  put(key: string, value: RedisValue, lease: number | "none" | "kept"): void {
    const accessed = this.#find(key, "acquire");
    const { entry, change } = accessed;
    const before = entry.kind === "key" ? entry : undefined;
    if (hasExpired(this.requester.caller) && !isPartOf(value, before?.value)) throw new ErrorReply(expired);
    const metadata = encodeValue(value);
    const bytes = utf8Length(metadata.flat().join(""));
    const { metadataBytes = 0 } = this.#view.state.settings ?? {};
    if (bytes > metadataBytes)
      throw new ErrorReply(`ERR value is too long: the metadataBytes setting allows ${metadataBytes} bytes`);
    this.#write(bytes);
    const keptMs = change.effect === "same" ? "kept" : change.leaseMs;
    const leaseMs = lease === "kept" ? keptMs : lease === "none" ? undefined : lease;
    const effect = before === undefined || change.effect === "new" ? "new" : "changed";
    accessed.change = { ...change, effect, value: metadata, leaseMs };
    const leftMs = leaseMs === "kept" ? before?.leftMs : leaseMs;
    accessed.entry = { kind: "key", value, leftMs, fence: before?.fence };
  }

  free(key: string): void {
    const accessed = this.#find(key, "acquire");
    const { resource, change } = accessed;
    accessed.change = { ...change, effect: resource ? "freed" : "same", value: [], leaseMs: undefined };
    // If a claim made through the HTTP API is waiting, it gets the lock next, so later requests in this batch
    // see the key as locked.
    const isWanted = resource !== undefined && resource.queue.size > 0;
    accessed.entry = isWanted ? { kind: "locked", value: "", leftMs: 1 } : { kind: "free" };
  }

  /** Returns the batch's changes, or undefined if there are none. */
  changes(): readonly KeyChange[] | undefined {
    const keys = Array.from(this.#accessed.values(), ({ change }) => change);
    return keys.every(({ effect }) => effect === "same") ? undefined : keys;
  }

  /** All key accesses go through this method, so it also checks the client's permissions. */
  #find(key: string, needed: AccessRole): AccessedKey {
    const { database, caller, values } = this.requester;
    const name = lockNameOf(key, database);
    const denial = accessDenialOf(caller, needed, name);
    if (denial?.code === "forbidden")
      throw new ErrorReply(`NOPERM token "${caller.name}" lacks the ${needed} role for '${key}'`);
    if (denial !== undefined)
      throw new ErrorReply(`NOAUTH Authentication required: '${key}' needs the ${needed} role`);
    const stored = storedNameOf(name, this.#view.state);
    const accessed = this.#accessed.get(stored) ?? this.#load(stored);
    const { value } = accessed.entry;
    if (value !== undefined && hasExpired(caller) && !provesOwnership(values, value))
      throw new ErrorReply(expired);
    return accessed;
  }

  #load(name: string): AccessedKey {
    this.#use("keys", 1, "keys");
    // Keys that are only read count toward the write limit, because the log entry lists them too.
    this.#write(name.length);
    const resource = this.#view.state.resources.get(name);
    const seen = resource?.revision ?? 0;
    const change = { name, seen, effect: "same", value: [], leaseMs: undefined } as const;
    const accessed = { resource, entry: entryOf(resource, this.#view.clusterTimeMs), change };
    this.#accessed.set(name, accessed);
    return accessed;
  }

  #write(bytes: number): void {
    this.#use("writtenBytes", bytes + keyBytes, "bytes of key names and written values");
  }

  /** Records usage. Throws an ErrorReply if the request exceeds its limit. */
  #use(what: keyof typeof requestLimits, amount: number, unit: string): void {
    this.#used[what] += amount;
    if (this.#used[what] - this.#usedBefore[what] > requestLimits[what])
      throw new ErrorReply(`ERR request exceeds the limit of ${requestLimits[what]} ${unit}`);
  }
}

const expired =
  "NOPERM the token has expired: it can only renew or release a key, and the request must include the key's current value";

/** Returns true if the key's current value is among the requester's values. */
export function isOwnedBy(
  { state, clusterTimeMs }: View,
  key: string,
  requester: Omit<RedisRequester, "caller">,
): boolean {
  const name = replyOf(() => storedNameOf(lockNameOf(key, requester.database), state));
  const resource = typeof name === "string" ? state.resources.get(name) : undefined;
  const { kind, value } = entryOf(resource, clusterTimeMs);
  return kind === "key" && value !== undefined && provesOwnership(requester.values, value);
}

function provesOwnership(values: readonly string[], value: RedisValue): boolean {
  return stringsIn(value).some((text) => values.includes(text));
}

/** Returns the strings that prove ownership of a key: its value, or the members of its sorted set. */
function stringsIn(value: RedisValue): readonly string[] {
  return typeof value === "string" ? [value] : [...value.keys()];
}

/** Returns true if `value` is a subset of `before`. */
function isPartOf(value: RedisValue, before: RedisValue | undefined): boolean {
  const known = before === undefined ? [] : stringsIn(before);
  return stringsIn(value).every((text) => known.includes(text));
}

function lengthOf(value: RedisValue | undefined): number {
  if (typeof value !== "object") return value?.length ?? 0;
  let bytes = 0;
  for (const member of value.keys()) bytes += member.length + 16;
  return bytes;
}

function entryOf(resource: LiveResource | undefined, nowMs: number): KeyEntry {
  if (resource === undefined) return { kind: "free" };
  if (resource.kind === "semaphore") return { kind: "semaphore" };
  const holder = resource.holders.first();
  if (holder === undefined) {
    const ends = Array.from(resource.barriers, (barrier) => Math.ceil(barrierEnd(barrier) - nowMs));
    return { kind: "locked", value: "", leftMs: Math.max(1, ...ends) };
  }
  const { session, grant, terms } = holder;
  if (!isKey(holder))
    return { kind: "locked", value: holder.id, leftMs: Math.max(0, session.expiresAt - nowMs) };
  const { at = 0, fence } = grant ?? {};
  const leftMs = terms.maxHoldMs && Math.max(0, Math.ceil(at + terms.maxHoldMs - nowMs));
  return { kind: "key", value: decodeValue(terms.metadata), leftMs, fence };
}

/**
 * Encodes a value as metadata. Even a sorted set is stored as a single string, because the metadata limit is
 * measured in bytes.
 */
function encodeValue(value: RedisValue): Metadata {
  return [
    typeof value === "string" ? ["value", value] : ["members", JSON.stringify([...value].flat().map(String))],
  ];
}

function decodeValue([[kind, text] = ["value", ""]]: Metadata): RedisValue {
  if (kind === "value") return text;
  const words = JSON.parse(text) as readonly string[];
  return new Map(words.flatMap((word, i) => (i % 2 === 0 ? [[word, Number(words[i + 1])] as const] : [])));
}
