// Formats the results of a soak test as a table. Pure.

/** Takes the results collected by `npm run soak`. */
export function soakTable({ minutes, from, sim, chaos }) {
  const hours = (sim.simulatedMs / 3_600_000).toFixed(1);
  const share = (part, whole) => `${((100 * part) / Math.max(1, whole)).toFixed(2)}%`;
  const perSecond = ({ operations, ms }) => (operations / Math.max(1, ms / 1_000)).toFixed(0);
  const { runs } = chaos;
  const sum = (of) => runs.reduce((total, run) => total + of(run), 0);
  const installed = sum(({ faults }) => Object.values(faults).reduce((n, each) => n + each.installed, 0));
  const skippedFaults = sum(({ faults }) => Object.values(faults).reduce((n, each) => n + each.skipped, 0));
  const operations = sum(({ figures }) => figures.operations);
  const unknown = sum(({ figures }) => figures.unknown);
  const longest = Math.max(0, ...runs.map(({ figures }) => figures.longestOutageMs));
  const rows = [
    ["time", `${minutes} minutes on ${sim.speed.cores} cores, seeds from ${from}`],
    [
      "simulated seeds",
      `${sim.seeds}, ${hours} h of cluster time, ${sim.faults} faults, ${sim.events} events`,
    ],
    [
      "simulator speed",
      `${sim.speed.timesRealTime} × real time and ${sim.speed.eventsPerSecond} events/s per core`,
    ],
    [
      "simulated operations",
      `${sim.operations}, ${share(sim.unknown, sim.operations)} with unknown outcome; ` +
        `${perSecond(sim.calm)}/s before faults, ${perSecond(sim.quorumSafe)}/s in quorum-safe windows`,
    ],
    ["simulated runs with a violation", String(sim.failed.length)],
    ["real clusters", `${runs.length}, ${installed} faults injected, ${skippedFaults} skipped`],
    ["real operations", `${operations}, ${share(unknown, operations)} with unknown outcome`],
    ["longest outage", `${longest} ms`],
    ["failed checks on real clusters", String(chaos.failed)],
  ];
  return [
    "| measure | result |",
    "|---|---|",
    ...rows.map(([what, result]) => `| ${what} | ${result} |`),
  ].join("\n");
}
