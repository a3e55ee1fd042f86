/** Starts more holders than the nodes' connection limit allows, and counts those that get and keep a lock. */
import { pause, until } from "../../../support/wait.ts";
import type { ClientKind } from "./options.ts";
import { type Context, Testbed } from "./testbed.ts";

const startsPerSecond = 20;
/** A holder that has its lock for this long has renewed its lease. */
const ttlMs = 15_000;

export async function runCapacity(context: Context, kind: ClientKind): Promise<void> {
  const { count, connections } = context.options;
  const bed = await Testbed.start(context, [kind]);
  const holders = await bed.startClients(kind);
  const begunMs = performance.now();
  for (let i = 0; i < count; i++) {
    holders.send("hold", `${kind}-${i}`);
    // The first client loads the library. Others that waited for it would all connect at once.
    await until(() => holders.events("held").length > 0, 30_000);
    await pause(1_000 / startsPerSecond);
  }
  await pause(2_000);
  const granted = holders.events("held");
  await pause(ttlMs);
  const lost = new Set(holders.events("lost").map(({ name }) => name));
  context.report.add(holders, {
    "node.connections": connections,
    started: count,
    granted: granted.length,
    kept: granted.filter(({ name }) => !lost.has(name)).length,
    "granted later": holders.events("held").length - granted.length,
    "client lag (ms)": holders.lagMs(begunMs),
  });
}
