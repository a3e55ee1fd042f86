/** `holdfast bridge`: runs a bridge until it is stopped. Each bridge is imported only when it is called. */
import type { Online } from "../declare.ts";
import { watchForStop } from "../signals.ts";

export async function zookeeper({ operands }: Online): Promise<void> {
  process.argv.splice(2, Infinity, operands[0] ?? "2181");
  await import(new URL("../../../docs/bridges/zookeeper.mjs", import.meta.url).href);
  await new Promise((resolve) => watchForStop().signal.addEventListener("abort", resolve));
}
