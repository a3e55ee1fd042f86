/**
 * Validates lock names, session IDs and claim IDs, and URL-encodes names. Clients run the same checks before
 * sending a request, because URL libraries would rewrite the disallowed characters (Guarantees §10). Pure.
 */

export const lockNameBytesMax = 512;

/** Maximum duration of a long poll. */
export const pollMsMax = 25_000;

/** 16 to 64 characters: enough for 128 random bits in any common encoding. */
export const sessionIdPattern = "^[A-Za-z0-9._~-]{16,64}$";
/** Excludes "." and "..", because URL libraries remove them from a path. */
export const claimIdPattern = "^(?!\\.{1,2}$)[A-Za-z0-9._~-]{1,64}$";

/** Human-readable descriptions of the two ID patterns, for use after a field name in a validation message. */
export const sessionIdRule = "must be 16 to 64 characters from A-Z a-z 0-9 . _ ~ -";
export const claimIdRule = 'must be 1 to 64 characters from A-Z a-z 0-9 . _ ~ - and not be "." or ".."';

const sessionId = new RegExp(sessionIdPattern);
/** Session ID of a named holder: `as.` followed by the first 40 hex digits of the name's SHA-256. */
const namedSessionId = /^as\.[0-9a-f]{40}$/;
const claimId = new RegExp(claimIdPattern);

export function isSessionId(text: string): boolean {
  return sessionId.test(text);
}

export function isNamedSessionId(text: string): boolean {
  return namedSessionId.test(text);
}

export function isClaimId(text: string): boolean {
  return claimId.test(text);
}

/** Matches most names in one pass, and only valid ones. */
const plainName = /^[A-Za-z0-9][\w.:-]*(?:\/[\w-][\w.:-]*)*$/;

/**
 * Returns the validation error for a lock name, or undefined if the name is valid. The message is worded so
 * that it can be appended to a field name.
 */
export function lockNameErrorOf(name: string): string | undefined {
  if (name.length <= 256 && plainName.test(name)) return undefined;
  if (name === "") return "must not be empty";
  if (!isWellFormed(name)) return "must be well-formed Unicode (it contains a lone surrogate)";
  if (utf8Length(name) > lockNameBytesMax) return `must be at most ${lockNameBytesMax} bytes of UTF-8`;
  if (/\p{Cc}/u.test(name)) return "must not contain control characters";
  if (name.includes("\\")) return "must not contain a backslash";
  if (name.startsWith("_")) return 'must not begin with "_", which is reserved';
  for (const segment of name.split("/")) {
    if (segment === "") return 'must not begin or end with "/" or contain "//"';
    if (segment === "." || segment === "..") return 'must not contain a "." or ".." segment';
  }
  if (name.normalize("NFC") !== name) return "must be in Unicode normalization form C (NFC)";
  return undefined;
}

/**
 * Normalizes a name to NFC before a client sends it. macOS decomposes accented letters, and both forms must
 * identify the same lock.
 */
export function toNfc(name: string): string {
  return name.normalize("NFC");
}

/**
 * Returns the name of the guard lock for `lock`: an auxiliary lock that serializes `--once` jobs when several
 * callers share one hold on `lock`. `depth` is 1 for the outermost job and increases with each nested job on
 * the same lock.
 */
export function guardNameOf(lock: string, depth = 1): string {
  return `${lock}#once${depth === 1 ? "" : depth}`;
}

/** Returns the lock that `name` guards, or `name` itself if it is not a guard lock. */
export function guardedNameOf(name: string): string {
  return name.replace(/#once\d{0,2}$/, "");
}

/** Returns false if the string contains a lone surrogate, which UTF-8 cannot encode. */
export function isWellFormed(text: string): boolean {
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i);
    if (unit < 0xd800 || unit > 0xdfff) continue;
    const next = text.charCodeAt(i + 1);
    if (unit > 0xdbff || !(next >= 0xdc00 && next <= 0xdfff)) return false;
    i++;
  }
  return true;
}

/** Returns the UTF-8 length of a well-formed string, in bytes. */
export function utf8Length(text: string): number {
  let bytes = 0;
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i);
    // A surrogate pair is two code units and four bytes.
    bytes += unit < 0x80 ? 1 : unit < 0x800 || (unit >= 0xd800 && unit <= 0xdfff) ? 2 : 3;
  }
  return bytes;
}

/**
 * Decodes a percent-encoded path component. Returns undefined if it is not percent-encoded UTF-8. Raw
 * non-ASCII bytes are rejected because HTTP defines no encoding for them. A wrong guess could map the same
 * name to two different locks.
 */
export function decodePathPart(raw: string): string | undefined {
  if (!/^[\x21-\x7e]*$/.test(raw)) return undefined;
  if (!raw.includes("%")) return raw;
  try {
    return decodeURIComponent(raw);
  } catch {
    return undefined;
  }
}

/**
 * Percent-encodes a lock name for a URL. Also encodes `/` and `:`, although the server accepts both
 * unencoded.
 */
export function encodeLockName(name: string): string {
  return encodeURIComponent(name);
}

/** Splits `…:verb` at the last literal colon of an undecoded path. */
export function splitVerb(rawPath: string): { readonly path: string; readonly verb: string } | undefined {
  const colon = rawPath.lastIndexOf(":");
  return colon < 0 ? undefined : { path: rawPath.slice(0, colon), verb: rawPath.slice(colon + 1) };
}

/** The bounds of a monitored job's `overdueAfterMs`: a second, and a little over a year. */
export const overdueAfterMsMin = 1_000;
export const overdueAfterMsMax = 400 * 86_400_000;

/** How long a scheduled job without a maximum hold time has to succeed. */
export const dueWithinMsDefault = 3_600_000;

/** The maximum number of claims that one request can acknowledge. */
export const acksMax = 64;

export const scheduleLengthMax = 256;

/** How much of a failed attempt's stderr or error message is stored. */
export const jobErrorBytesMax = 2_048;

export function resourceNameOf(resource: { readonly lock: string } | { readonly semaphore: string }): string {
  return "lock" in resource ? resource.lock : resource.semaphore;
}

/** A scheduler may take this long to start a run. */
export const punctualMsMax = 60_000;
