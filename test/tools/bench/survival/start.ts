/** Starts a fleet of clients within five seconds, as a deploy does, without waiting for any of them. */
import { pause } from "../../../support/wait.ts";
import type { ClientKind } from "./options.ts";
import { secondsSince } from "./report.ts";
import { type Context, Testbed } from "./testbed.ts";

const startMs = 5_000;
const waitMsMax = 60_000;

export async function runStarts(context: Context, kind: ClientKind): Promise<void> {
  const { rounds, count, settleMs, sharesLock } = context.options;
  for (let round = 1; round <= rounds; round++) {
    const bed = await Testbed.start(context, [kind]);
    // The first holder loads the library, and has the lock that all may wait for.
    const fleet = await bed.startHolders(kind, 1);
    const [begunMs, before] = [performance.now(), bed.countConnections()];
    const elapsedMs = (): number => performance.now() - begunMs;
    const connections = (): number => Number(((bed.countConnections() - before) / count).toFixed(2));
    for (let started = 0; started < count; await pause(20))
      for (; started < count * Math.min(1, elapsedMs() / startMs); started++)
        fleet.send("hold", `${kind}-${sharesLock ? 0 : started + 1}`);
    const decided = (): number => fleet.events("held", begunMs).length + fleet.events("error").length;
    while (sharesLock ? elapsedMs() < 3 * startMs : decided() < count && elapsedMs() < waitMsMax)
      await pause(100);
    const atStart = connections();
    await pause(settleMs);
    const grants = fleet.events("held", begunMs);
    context.report.add(fleet, {
      round,
      granted: grants.length,
      failed: fleet.events("error").length,
      "locks lost": fleet.events("lost").length,
      "last grant (s)": sharesLock ? undefined : secondsSince(begunMs, grants.at(-1)?.atMs),
      "connections per client": atStart,
      "after settling": connections(),
      "client lag (ms)": fleet.lagMs(begunMs),
    });
  }
}
