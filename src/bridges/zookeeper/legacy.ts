/**
 * Reads the nodes that release 0.2.0 stored, as sorted sets. The member that starts with `=` is the data, and
 * the scores of the other members are the stat. The next write to such a node replaces it with the current
 * form.
 */
import { keyOf } from "./paths.ts";
import { encodeNode } from "./records.ts";
import type { RedisClient } from "./redis.ts";

const hasMemberScript = "return redis.call('zscore', KEYS[1], ARGV[1]) and 1 or 0";

/**
 * Returns the node in the current form, or undefined for any other sorted set. `json` comes from a listing of
 * locks, and has members and scores in turn.
 */
export async function readLegacyNode(
  redis: RedisClient,
  path: string,
  json: string,
): Promise<string | undefined> {
  const words = JSON.parse(json) as readonly string[];
  const member = words.find((word) => word.startsWith("="));
  if (member === undefined) return undefined;
  const score = (name: string): number => {
    const value = words.includes(name) ? Number(words[words.indexOf(name) + 1]) : 0;
    return Number.isSafeInteger(value) ? value : 0;
  };
  const [ctime, mtime, children] = [score("made"), score("changed"), score("children")];
  return encodeNode({
    // That release reported the times as zxids.
    czxid: ctime,
    mzxid: mtime,
    pzxid: ctime,
    ctime,
    mtime,
    owner: score("owner"),
    version: score("version"),
    // Its sequence numbers started at 1, so `children` itself may be taken.
    creations: children === 0 ? 0 : children + 1,
    isContainer: score("container") === 1,
    data: (await bytesOf(redis, path, member)).subarray(1),
  });
}

/** A listing decodes a value only if it is valid UTF-8, so `é` may stand for one byte or for two. */
async function bytesOf(redis: RedisClient, path: string, member: string): Promise<Buffer> {
  const decoded = Buffer.from(member);
  if (decoded.length === member.length) return decoded;
  const reply = await redis.call(["EVAL", hasMemberScript, "1", keyOf(path), decoded.toString("latin1")]);
  // After WRONGTYPE, the node has just been replaced, and the change feed has its new value.
  if (reply.isError && !reply.text.startsWith("WRONGTYPE")) throw new Error(reply.text);
  return reply.text === "1" ? decoded : Buffer.from(member, "latin1");
}
