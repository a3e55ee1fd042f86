/** Assigns Redis requests to the classes of the admission policy (`admission.ts`). */
import { commandClasses, type RequestClass } from "../../../api/routes.ts";
import { valuesIn } from "./transaction.ts";

const { "keep-alive": renewal, release, acquire } = commandClasses;

const redisClasses: ReadonlyMap<string, RequestClass> = new Map([
  ...["EXPIRE", "PEXPIRE", "EXPIREAT", "PEXPIREAT"].map((name) => [name, renewal] as const),
  ...["DEL", "UNLINK", "DELEX", "DELIFEQ", "ZREM"].map((name) => [name, release] as const),
]);

/**
 * Lock libraries renew and release with scripts, whose effect is unknown until they run. A request therefore
 * also counts as a renewal if it includes the current value of its first key, which proves ownership.
 */
export function classOfCommand(
  request: readonly string[],
  holds: (key: string, values: readonly string[]) => boolean,
): RequestClass {
  const name = (request[0] ?? "").toUpperCase();
  const key = request[name === "EVAL" || name === "EVALSHA" ? 3 : 1];
  const isByHolder = (): boolean => key !== undefined && holds(key, valuesIn(request));
  return redisClasses.get(name) ?? (isByHolder() ? renewal : acquire);
}
