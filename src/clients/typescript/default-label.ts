/**
 * The default session label, `user@host`. It is shown to waiting clients, so that their operators know whom
 * to contact.
 */
import { hostname, userInfo } from "node:os";

export function defaultLabel(): string {
  try {
    return `${userInfo().username}@${hostname()}`.slice(0, 256);
  } catch {
    return hostname();
  }
}
