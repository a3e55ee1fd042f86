/**
 * Maps Redis keys to lock names. A key that is a valid lock name is used unchanged. In any other key, bytes
 * that are invalid in a name are escaped as `%XX`, as is `%` itself, so two keys in one database never map to
 * the same lock.
 *
 *    jobs/42 ─▶ jobs/42     App\Jobs ─▶ App%5CJobs     k in database 3 ─▶ db3/k
 */
import { lockNameBytesMax, lockNameErrorOf } from "../../../api/names.ts";
import { trimName } from "../../../base/trim-name.ts";
import type { ReadableState } from "../../../core/locks/records.ts";
import { ErrorReply } from "./reply.ts";

/** Fast path for most keys, which are already valid lock names. Converting other keys is ten times slower. */
const plain = /^(?!_)[\w:{}@-][\w:{}@.-]*(?:\/[\w:{}@-][\w:{}@.-]*)*$/;

/**
 * Returns the lock name for a key. `key` has one character per byte. Throws an ErrorReply if the name would
 * be too long.
 */
export function lockNameOf(key: string, database: number): string {
  // Reject long keys early. A name is at least as long as its key, and converting a long key would cost as
  // much as thousands of requests.
  if (key.length > lockNameBytesMax)
    throw new ErrorReply(`ERR key name must be at most ${lockNameBytesMax} bytes`);
  if (database === 0 && plain.test(key)) return key;
  const bytes = Buffer.from(key, "latin1");
  const text = bytes.toString("utf8");
  const readable = escapeName(text.replaceAll("%", "%25"));
  const isReadable = bytes.equals(Buffer.from(text)) && readable.normalize("NFC") === readable;
  const name = isReadable ? readable : escapeName(percentEncode(key, /[%\x80-\xff]+/g, "latin1"));
  return checked(database === 0 ? name : `db${database}/${name}`);
}

/**
 * Returns the name of the lock that stores a key, given the result of `lockNameOf`. Leading and trailing
 * whitespace in each path segment is escaped (`job ` becomes `job%20`), because lock names from non-Redis
 * clients are trimmed. A key that an earlier version stored unescaped keeps that name until it is deleted,
 * because it could otherwise have two holders.
 */
export function storedNameOf(name: string, { resources }: ReadableState): string {
  if (trimName(name) === name || resources.get(name) !== undefined) return name;
  return checked(percentEncode(name, /(?<=^|\/)\s|\s(?=\/|$)/g, "utf8"));
}

function checked(name: string): string {
  const error = lockNameErrorOf(name);
  if (error !== undefined) throw new ErrorReply(`ERR key name ${error}`);
  return name;
}

/**
 * Escapes the parts of a key that are invalid in a lock name. The empty key becomes a single `%`, which no
 * other key maps to.
 */
function escapeName(text: string): string {
  const dotted = percentEncode(text, /[\\\p{Cc}]+|^_|(?<=^|\/)\.{1,2}(?=\/|$)/gu, "utf8");
  return percentEncode(dotted, /^\/|\/$|\/+(?=\/)/g, "utf8") || "%";
}

/** Percent-encodes each byte of every match. */
function percentEncode(text: string, pattern: RegExp, encoding: "latin1" | "utf8"): string {
  return text.replace(pattern, (found) =>
    Buffer.from(found, encoding).toString("hex").toUpperCase().replace(/../g, "%$&"),
  );
}
