/** The locks of `divide`, which are the same in every library (test/conformance/rules/divide.json). */
import { trimName } from "../../../base/trim-name.ts";
import { nameOf } from "./name-of.ts";

/** Each worker holds this lock in shared mode, and is identified by its fencing token. */
export function workersLockOf(name: string): string {
  return `${trimName(name)}/workers`;
}

export function keysPrefixOf(name: string): string {
  return `${trimName(name)}/keys/`;
}

export function keyLockOf(name: string, key: string): string {
  return keysPrefixOf(name) + nameOf(key);
}
