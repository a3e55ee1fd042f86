/** Runs every scenario with every client, and checks that the scenarios catch the seeded client bugs. */
import { readFileSync } from "node:fs";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import type { Cluster } from "../support/cluster.ts";
import { type Client, clients, productClients, runtimes } from "./clients.ts";
import { Driver, type DriverCommand } from "./driver.ts";
import { documentedFeatures, type Feature } from "./features.ts";
import { scenarios } from "./scenarios/index.ts";
import { runScenario, startCluster } from "./scene.ts";
import { driverWithBug, type SeededBug, seededBugs } from "./seeded-bugs.ts";

const { CONFORMANCE_DRIVER: ownDriver, CONFORMANCE_CLIENT: chosenName } = process.env;
const isGate = process.env["CONFORMANCE_GATE"] !== undefined;
const isOneClient = ownDriver !== undefined || chosenName !== undefined;
const isFullRun = !isGate && !isOneClient;
const defaults = isGate ? productClients : clients;
const known = isOneClient || process.env["CONFORMANCE_RUNTIMES"] ? [...clients, ...runtimes] : defaults;
const chosen: readonly Client[] =
  ownDriver === undefined
    ? known.filter(({ name }) => chosenName === undefined || name.toLowerCase() === chosenName.toLowerCase())
    : [{ name: "your client", prepare: () => ({ command: ownDriver }) }];
if (chosen.length === 0)
  throw new Error(`--client must be one of: ${known.map(({ name }) => name).join(", ")}`);

async function featuresOf(command: DriverCommand): Promise<readonly Feature[]> {
  const driver = new Driver(command, { HOLDFAST_ENDPOINTS: "http://127.0.0.1:1" });
  const opened = await driver.call("open", { ttlMs: 15_000 }).finally(() => driver.signal("SIGKILL"));
  return opened["features"] as readonly Feature[];
}

const prepared = await Promise.all(
  chosen.map(async ({ name, skipReason, prepare, only }) => {
    if (skipReason !== undefined && !isFullRun)
      throw new Error(`cannot test the ${name} client: ${skipReason}`);
    const command = skipReason === undefined ? prepare() : undefined;
    return { name, skipReason, command, only, features: command && (await featuresOf(command)) };
  }),
);

const documented = prepared.filter(
  ({ name, only }) => only === undefined && !runtimes.some((each) => each.name === name),
);

let shared: Cluster;

beforeAll(async () => {
  // The scenarios that share this cluster assume that its leader stays, even on an overloaded machine.
  shared = await startCluster(3, (yaml) => yaml.replace("# earlySuspicion: true", "earlySuspicion: false"));
});

afterAll(() => shared.destroy());

if (isFullRun)
  it.runIf(documented.every(({ features }) => features !== undefined))(
    "the README's table of features matches what the drivers declare",
    () => {
      const rows = Object.entries(documentedFeatures).map(([feature, text]) => [
        text,
        ...documented.map(({ features }) => (features?.includes(feature as Feature) ? "yes" : "no")),
      ]);
      const table = [["Feature", ...documented.map(({ name }) => name)], ...rows].map(
        (row) => `| ${row.join(" | ")} |`,
      );
      table.splice(1, 0, `|${"---|".repeat(documented.length + 1)}`);

      expect(readFileSync(new URL("README.md", import.meta.url), "utf8")).toContain(table.join("\n"));
    },
  );

function testSeededBug(bug: SeededBug): void {
  it.concurrent(`a client that ${bug.name} fails`, async ({ expect: ownExpect }) => {
    const scenario = scenarios.find(({ title }) => title.includes(bug.scenario));
    if (scenario === undefined) throw new Error(`no scenario's title contains "${bug.scenario}"`);

    await ownExpect(runScenario(scenario, driverWithBug(bug), shared)).rejects.toThrow(bug.failure);
  });
}

// These bugs show for a few seconds only, so they must not compete for the CPU with starting clusters.
if (isFullRun)
  describe("seeded bugs:", () => {
    for (const bug of seededBugs.filter(({ hangs }) => !hangs)) testSeededBug(bug);
  });

/**
 * Moves neighbors far apart, by multiples of the golden ratio. In the order of the list, ten tests would start
 * their own clusters at once, and starve the tests that hold a short lease.
 */
function interleaved<T>(items: readonly T[]): readonly T[] {
  return items
    .map((item, i) => ({ item, position: (i * 0.618_034) % 1 }))
    .sort((a, b) => a.position - b.position)
    .map(({ item }) => item);
}

describe("conformance:", () => {
  if (isFullRun) for (const bug of seededBugs.filter(({ hangs }) => hangs)) testSeededBug(bug);

  const tests = scenarios.flatMap((scenario) => {
    if (isGate && scenario.isCostly) return [];
    const able = prepared.filter(
      ({ only, features }) =>
        only?.includes(scenario) !== false &&
        (scenario.needs ?? []).every((feature) => features?.includes(feature) !== false),
    );
    return able.map((client) => ({ scenario, ...client }));
  });
  for (const { scenario, name, skipReason, command } of interleaved(tests)) {
    const title = `${name} ${scenario.title}`;
    if (command === undefined) it.concurrent.skip(`${title} (${skipReason})`);
    else if (scenario.skipReason !== undefined) it.concurrent.skip(`${title} (${scenario.skipReason})`);
    else it.concurrent(title, () => runScenario(scenario, command, shared));
  }
});
