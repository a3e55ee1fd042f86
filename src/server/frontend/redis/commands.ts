/**
 * The Redis commands that lock libraries need. A key's value is a string, a number or a sorted set, and the
 * key may have a lease (TTL). Commands read and write keys through `KeySpace`. Pure.
 */
import { ErrorReply, ok, Ranking, type RedisReply, replyOf, Score, Status } from "./reply.ts";

export type RedisValue = string | ReadonlyMap<string, number>;

/**
 * The state of a key. `locked` means that its lock is held through the HTTP API, or is otherwise unavailable.
 */
export interface KeyEntry {
  readonly kind: "free" | "key" | "locked" | "semaphore";
  /**
   * A sorted set is a map from members to scores. For `locked`, the value is the ID of the claim that holds
   * the lock, or an empty string.
   */
  readonly value?: RedisValue;
  /** Remaining lease time. Undefined if the key has no lease. */
  readonly leftMs?: number | undefined;
  /** The fencing token. Undefined until the key has been committed. */
  readonly fence?: number | undefined;
}

/** Milliseconds from now. `kept` preserves the key's existing lease. */
type Lease = number | "none" | "kept";

export interface KeySpace {
  /**
   * Returns the key's state. Throws an ErrorReply if the client cannot access the key. With `isToChange`, the
   * client needs write permission.
   */
  get(key: string, isToChange?: boolean): KeyEntry;
  put(key: string, value: RedisValue, lease: Lease): void;
  free(key: string): void;
  /** The leader's wall clock, used for TIME and for absolute expiry times. */
  wallMs(): number;
}

/** Executes one command. `request[0]` is the command name. */
export function execute(space: KeySpace, request: readonly string[]): RedisReply {
  const command = commandOf(request);
  return command instanceof ErrorReply ? command : command(space);
}

/**
 * Binds a command to its arguments. Returns an error if the request is invalid regardless of the keys' state.
 */
export function commandOf(request: readonly string[]): ((space: KeySpace) => RedisReply) | ErrorReply {
  const [name = ""] = request;
  const [least = 0, most = 0, command] = commands.get(name.toUpperCase()) ?? [];
  if (command === undefined)
    return new ErrorReply(
      `ERR unknown command '${name.slice(0, 64)}': Holdfast supports only the commands used for locking`,
    );
  if (request.length <= least || request.length > most + 1)
    return new ErrorReply(`ERR wrong number of arguments for '${name.toLowerCase()}' command`);
  const words = request.slice(1) as unknown as Args;
  return (space) => replyOf(() => command(space, words));
}

/**
 * The arguments after the command name. The command table guarantees that the required arguments are present.
 */
type Args = readonly [key: string, second: string, third: string, ...more: string[]];
type Command = (space: KeySpace, words: Args) => RedisReply;

const wrongType = "WRONGTYPE Operation against a key holding the wrong kind of value";
const syntax = "ERR syntax error";

// ---- keys -------------------------------------------------------------------------------------------------

/** Reads a key. A lock held through the HTTP API looks like a key, but is read-only. */
function readKey(space: KeySpace, key: string, isToChange = false): KeyEntry {
  const entry = space.get(key, isToChange);
  if (entry.kind === "semaphore") throw new ErrorReply(wrongType);
  if (entry.kind !== "locked" || !isToChange) return entry;
  throw new ErrorReply(`LOCKED '${key}' is in use by an HTTP client (holder or waiter)`);
}

function stringValueOf({ value }: KeyEntry): string | undefined {
  if (typeof value === "object") throw new ErrorReply(wrongType);
  return value;
}

function membersIn({ value = new Map() }: KeyEntry): ReadonlyMap<string, number> {
  if (typeof value === "string") throw new ErrorReply(wrongType);
  return value;
}

/** Writes a key, or deletes it if its lease has expired or its sorted set is empty. */
function write(space: KeySpace, key: string, value: RedisValue, lease: Lease): void {
  if ((typeof lease === "number" && lease <= 0) || (typeof value === "object" && value.size === 0))
    space.free(key);
  else space.put(key, value, lease === "kept" && readKey(space, key).kind === "free" ? "none" : lease);
}

const type: Command = (space, [key]) => {
  const { value } = readKey(space, key);
  return new Status(value === undefined ? "none" : typeof value === "string" ? "string" : "zset");
};

const del: Command = (space, keys) => {
  // All or nothing: check that every key is writable before deleting the first.
  const existing = new Set(keys.filter((key) => readKey(space, key, true).kind !== "free"));
  for (const key of existing) space.free(key);
  return existing.size;
};

/**
 * Returns true if the key's value equals `expected` (`IFEQ`) or differs from it (`IFNE`). A lock held through
 * the HTTP API never equals a value that a client can supply.
 */
function meets(space: KeySpace, key: string, condition: string, expected: string): boolean {
  return (stringValueOf(readKey(space, key)) === expected) === (condition === "IFEQ");
}

/** Conditional delete, which Redis 8.4 and Valkey 9 recommend for releasing a lock. */
const delIf: Command = (space, [key, condition, expected]) => {
  const isKnown =
    /^IF(EQ|NE)$/i.test(condition ?? "IFEQ") && (condition === undefined) === (expected === undefined);
  if (!isKnown) throw new ErrorReply(syntax);
  if (readKey(space, key).kind === "free") return 0;
  const isMet = condition === undefined || meets(space, key, condition.toUpperCase(), expected);
  return isMet ? del(space, [key] as unknown as Args) : 0;
};

function integer(text: string): number {
  const value = Number(text);
  if (Number.isSafeInteger(value) && String(value) === text) return value;
  throw new ErrorReply("ERR value is not an integer or out of range");
}

/**
 * Converts an expiry to milliseconds from now. `unit` is the SET option, such as EX or PXAT: a leading P
 * means milliseconds, and a trailing AT means an absolute time.
 */
function leaseIn(space: KeySpace, unit: string, time: string, least = -Infinity): number {
  const given = integer(time);
  const ms = given * (unit.startsWith("P") ? 1 : 1_000) - (unit.endsWith("AT") ? space.wallMs() : 0);
  // Snapshots can store only integers below 2 ** 53. Leave headroom, because the key's elapsed hold time is
  // added to this value.
  if (given < least || ms > 2 ** 52) throw new ErrorReply("ERR invalid expire time");
  return ms;
}

const set: Command = (space, [key, value, ...options]) => {
  let lease: readonly [unit: string, time: string] | "none" | "kept" = "none";
  let condition: string | undefined;
  let expected: string | undefined;
  for (let i = 0; i < options.length; i++) {
    const option = (options[i] as string).toUpperCase();
    if (condition === undefined && (option === "NX" || option === "XX")) condition = option;
    else if (condition === undefined && /^IF(EQ|NE)$/.test(option)) {
      condition = option;
      expected = options[++i];
      if (expected === undefined) throw new ErrorReply(syntax);
    } else if (lease === "none" && option === "KEEPTTL") lease = "kept";
    else if (lease === "none" && /^[EP]X(AT)?$/.test(option)) lease = [option, options[++i] ?? ""];
    else throw new ErrorReply(syntax);
  }
  const leaseMs = typeof lease === "string" ? lease : leaseIn(space, ...lease, 1);
  if (condition !== undefined && expected !== undefined && !meets(space, key, condition, expected))
    return null;
  const { kind } = readKey(space, key, condition !== "NX");
  if (condition === (kind === "free" ? "XX" : "NX")) return null;
  write(space, key, value, leaseMs);
  return ok;
};

/** Unlike GET, returns nil instead of an error for a key of another type. */
const getMany: Command = (space, keys) =>
  keys.map((key) => {
    const { value } = space.get(key);
    return typeof value === "string" ? value : null;
  });

function add(sign: 1 | -1): Command {
  return (space, [key, by = "1"]) => {
    const sum = sign * integer(by) + integer(stringValueOf(readKey(space, key, true)) ?? "0");
    if (!Number.isSafeInteger(sum)) throw new ErrorReply("ERR increment or decrement would overflow");
    write(space, key, String(sum), "kept");
    return sum;
  };
}

function expire(unit: string): Command {
  return (space, [key, time]) => {
    const lease = leaseIn(space, unit, time);
    const { value } = readKey(space, key, true);
    if (value !== undefined) write(space, key, value, lease);
    return value === undefined ? 0 : 1;
  };
}

function left(unitMs: number): Command {
  return (space, [key]) => {
    const { value, leftMs } = readKey(space, key);
    return value === undefined ? -2 : leftMs === undefined ? -1 : Math.round(leftMs / unitMs);
  };
}

const time: Command = (space) =>
  [Math.floor(space.wallMs() / 1_000), (space.wallMs() % 1_000) * 1_000].map(String);

// ---- sorted sets ------------------------------------------------------------------------------------------

function score(text: string): number {
  const value = Number(text.replace(/inf(inity)?$/i, "Infinity"));
  if (text.trim() !== "" && !Number.isNaN(value)) return value;
  throw new ErrorReply("ERR value is not a valid float");
}

function scoreOf(value: number | undefined): Score | null {
  return value === undefined ? null : new Score(value);
}

type Choice = (members: ReadonlyMap<string, number>) => readonly string[];

function within(low: string, high: string): Choice {
  const [from, to] = [score(low), score(high)];
  return (members) => [...members].flatMap(([name, at]) => (at >= from && at <= to ? [name] : []));
}

function remove(space: KeySpace, key: string, choice: Choice): number {
  const members = new Map(membersIn(readKey(space, key, true)));
  const removed = choice(members).filter((name) => members.delete(name));
  if (removed.length > 0) write(space, key, members, "kept");
  return removed.length;
}

const addMembers: Command = (space, [key, ...words]) => {
  const flags = new Set<string>();
  while (/^(NX|XX|CH)$/i.test(words[0] ?? "")) flags.add((words.shift() as string).toUpperCase());
  if (words.length % 2 !== 0) throw new ErrorReply(syntax);
  const scores = words.filter((_, i) => i % 2 === 0).map((word) => score(word));
  const before = membersIn(readKey(space, key, true));
  const members = new Map(before);
  let changes = 0;
  for (const [i, at] of scores.entries()) {
    const name = words[2 * i + 1] as string;
    if (flags.has(members.has(name) ? "NX" : "XX") || members.get(name) === at) continue;
    members.set(name, at);
    changes++;
  }
  if (changes > 0) write(space, key, members, "kept");
  return flags.has("CH") ? changes : members.size - before.size;
};

/** Returns members by descending score, each followed by its score. */
const descending: Command = (space, [key, from, to]) => {
  const all = [...membersIn(readKey(space, key))].sort(([a, x], [b, y]) => y - x || (a < b ? 1 : -1));
  const shown = all
    .slice(integer(from), integer(to) + 1 || Infinity)
    .map(([name, at]) => [name, new Score(at)] as const);
  return new Ranking(shown);
};

/** The command table, with each command's minimum and maximum number of arguments. */
const commands: ReadonlyMap<string, readonly [least: number, most: number, Command]> = new Map([
  ["SET", [2, Infinity, set]],
  ["SETNX", [2, 2, (space, [key, value]) => (set(space, [key, value, "NX"]) === ok ? 1 : 0)]],
  ["SETEX", [3, 3, (space, [key, time, value]) => set(space, [key, value, "EX", time])]],
  ["PSETEX", [3, 3, (space, [key, time, value]) => set(space, [key, value, "PX", time])]],
  ["MGET", [1, Infinity, getMany]],
  ["GET", [1, 1, (space, [key]) => stringValueOf(readKey(space, key)) ?? null]],
  ["INCR", [1, 1, add(1)]],
  ["DECR", [1, 1, add(-1)]],
  ["INCRBY", [2, 2, add(1)]],
  ["DECRBY", [2, 2, add(-1)]],
  ["EXPIRE", [2, 2, expire("EX")]],
  ["PEXPIRE", [2, 2, expire("PX")]],
  ["EXPIREAT", [2, 2, expire("EXAT")]],
  ["PEXPIREAT", [2, 2, expire("PXAT")]],
  ["TTL", [1, 1, left(1_000)]],
  ["PTTL", [1, 1, left(1)]],
  ["TIME", [0, 0, time]],
  [
    "EXISTS",
    [1, Infinity, (space, keys) => keys.filter((key) => readKey(space, key).kind !== "free").length],
  ],
  ["TYPE", [1, 1, type]],
  ["DEL", [1, Infinity, del]],
  ["UNLINK", [1, Infinity, del]],
  ["DELEX", [1, 3, delIf]],
  ["DELIFEQ", [2, 2, (space, [key, value]) => delIf(space, [key, "IFEQ", value])]],
  ["ZADD", [3, Infinity, addMembers]],
  ["ZREM", [2, Infinity, (space, [key, ...names]) => remove(space, key, () => names)]],
  ["ZREMRANGEBYSCORE", [3, 3, (space, [key, low, high]) => remove(space, key, within(low, high))]],
  ["ZCARD", [1, 1, (space, [key]) => membersIn(readKey(space, key)).size]],
  ["ZCOUNT", [3, 3, (space, [key, low, high]) => within(low, high)(membersIn(readKey(space, key))).length]],
  ["ZSCORE", [2, 2, (space, [key, name]) => scoreOf(membersIn(readKey(space, key)).get(name))]],
  ["ZREVRANGE", [4, 4, descending]],
]);
