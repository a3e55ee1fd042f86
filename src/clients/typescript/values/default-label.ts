/**
 * The default session label, `user@host`. Waiting clients see it, which tells their operators whom to
 * contact.
 */
import { hostname, userInfo } from "node:os";

export function defaultLabel(): string {
  try {
    return `${userInfo().username}@${hostname()}`.slice(0, 256);
  } catch {
    return hostname();
  }
}
