/** Forces garbage collection, for tests that check for memory leaks. */
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

setFlagsFromString("--expose-gc");

export const collect = runInNewContext("gc") as (how?: { readonly type: "minor" }) => void;

/** Returns the heap usage in bytes after a full garbage collection. */
export function heapUsed(): number {
  collect();
  return process.memoryUsage().heapUsed;
}
