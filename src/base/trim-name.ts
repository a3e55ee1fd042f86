/**
 * Trims whitespace in lock names, so that `nightly ` means `nightly`. A stray space from a variable or a
 * table cell must not create a second lock.
 */

/** Matches whitespace at the start or end of a name segment. */
const atSegmentEnd = /(?:^|\/)\s|\s(?:\/|$)/;

/** Matches invalid lock names: a leading `_`, or a segment that is empty, `.` or `..`. */
const reserved = /^_|(?:^|\/)\.{0,2}(?:\/|$)/;

/** Trims whitespace around each segment. Returns the name unchanged if the result would be invalid. */
export function trimName(name: string): string {
  if (!atSegmentEnd.test(name)) return name;
  const trimmed = name
    .split("/")
    .map((segment) => segment.trim())
    .join("/");
  return reserved.test(trimmed) ? name : trimmed;
}
