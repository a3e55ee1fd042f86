/**
 * Sets of names, for which the journal keeps totals and accounts space. A group is the names that differ only
 * in their IDs, as the locks of an application with one per item do. Groups are stored, so changing `groupOf`
 * changes the format.
 */
import type { NameFilter, NameSet } from "./contract.ts";

/** A UUID, a hash, a long word with a digit, or a number of three or more digits. */
const id =
  /[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}|(?<![a-z\d])(?:[\da-f]{7,}|(?=[a-z]*\d)[a-z\d]{16,})(?![a-z\d])|\d{3,}/gi;
/** A short number in a directory is more likely part of a name, as in `k8s/` or `eu-west-1/`. */
const idOrNumber = new RegExp(`${id.source}|\\d+`, "gi");

export const anyName: NameSet = "^";

/** Returns the name's group, or the name alone if it contains no ID. */
export function groupOf(name: string): NameSet {
  const start = name.lastIndexOf("/") + 1;
  const pattern = name.slice(0, start).replace(id, "*") + name.slice(start).replace(idOrNumber, "*");
  return pattern === name ? `=${name}` : `~${pattern}`;
}

/** Returns the string with which every name of the set starts. */
export function stemOf(set: NameSet): string {
  return set.slice(1, set[0] === "~" ? set.indexOf("*") : undefined);
}

const depthMax = 6;

/** Returns the prefixes that end in a separator, shortest first. */
export function directoriesOf(name: string): readonly string[] {
  const found: string[] = [];
  for (let i = 0; i < name.length && found.length < depthMax; i++)
    if (name[i] === "/" || name[i] === ":") found.push(name.slice(0, i + 1));
  return found;
}

/** Returns false only if the filter accepts no name of the set. */
export function mayWantSome(filter: NameFilter, set: NameSet = anyName): boolean {
  const { prefix, isExact } = filter;
  if (set[0] === "=") return filter.isWanted(stemOf(set));
  if (!filter.mayWant(stemOf(set))) return false;
  if (set[0] !== "~") return true;
  if (filter.wholeGroup !== undefined) return set === filter.wholeGroup;
  if (isExact === true) return groupOf(prefix) === set;
  return set.startsWith(prefix.slice(0, prefix.lastIndexOf("/") + 1).replace(id, "*"), 1);
}

/** Returns true only if the filter accepts every name of the set. */
export function wantsEvery(filter: NameFilter, set: NameSet): boolean {
  if (set === filter.wholeGroup) return true;
  return set[0] === "=" ? filter.isWanted(stemOf(set)) : filter.wantsAll(stemOf(set));
}
