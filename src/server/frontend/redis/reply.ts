/** The types of Redis replies. Pure. */
class Line {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** A simple string reply, such as `OK`. */
export class Status extends Line {}

/** An error reply. Its first word is an uppercase error code. */
export class ErrorReply extends Line {}

/** A sorted set member's score. RESP2 encodes it as a string. */
export class Score {
  readonly value: number;

  constructor(value: number) {
    this.value = value;
  }

  get text(): string {
    return String(this.value).replace("Infinity", "inf");
  }
}

/** Sorted set members with their scores. RESP2 encodes them as one flat array. */
export class Ranking {
  readonly items: readonly (readonly [string, Score])[];

  constructor(items: readonly (readonly [string, Score])[]) {
    this.items = items;
  }
}

/** The reply to a subscribe or unsubscribe command, encoded as one message per channel. */
export class Channels {
  readonly what: string;
  readonly names: readonly string[];

  constructor(what: string, names: readonly string[]) {
    this.what = what;
    this.names = names;
  }
}

/** `null` is the nil reply. */
export type RedisReply =
  | string
  | number
  | null
  | Status
  | ErrorReply
  | Score
  | Ranking
  | Channels
  | readonly RedisReply[]
  | ReadonlyMap<string, RedisReply>;

/** Maximum size of one reply. */
export const replyBytesMax = 1_048_576;

/** Estimates a reply's size: the length of its strings, plus a small amount for each other value. */
export function bytesIn(reply: RedisReply): number {
  if (typeof reply === "string") return reply.length;
  if (Array.isArray(reply)) return reply.reduce((sum: number, each: RedisReply) => sum + bytesIn(each), 0);
  return reply instanceof Ranking ? bytesIn(reply.items.map(([name]) => name)) : 16;
}

export const ok = new Status("OK");

/** Returns the result of `compute`, or the ErrorReply that it throws. */
export function replyOf(compute: () => RedisReply): RedisReply {
  try {
    return compute();
  } catch (error) {
    if (error instanceof ErrorReply) return error;
    throw error;
  }
}
