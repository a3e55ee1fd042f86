/**
 * Causes incidents in virtual time, and combines them with failures of members. Compares the
 * findings of `holdfast why` and the status page with the truth: from every node, with full and restricted permissions.
 */
import { expect } from "vitest";
import { fetchAttention, fetchExplanation } from "../../src/cli/commands/why.ts";
import { createHttpClient } from "../../src/cli/http-client.ts";
import type { Attention } from "../../src/diagnosis/explain.ts";
import type { Explanation } from "../../src/diagnosis/explanation.ts";
import { type TestMember, urlOf } from "../../src/testing/member.ts";
import { runToEnd, startRun, VirtualRun } from "../support/virtual/run.ts";
import type { World } from "../support/virtual/world.ts";
import { createSite, type Site } from "./site.ts";

interface Incident {
  /** What happens at the start, and at each of the next two minutes. */
  readonly act: (world: World, name: string, minute: number) => Promise<unknown>;
  readonly finding: Pick<Explanation, "kind" | "state" | "level">;
  /** The commands that the finding suggests. */
  readonly commands: readonly string[];
}

const everyMinute = "--schedule '* * * * *' --time-zone UTC --label spare";
const culprit = "--ttl 2m --label culprit";

function blockedJob(dueWithin: string): Incident["act"] {
  return async (world, name, minute) => {
    const job = `run ${name} ${everyMinute} --due-within ${dueWithin}`;
    if (minute > 0) return minute === 1 && new VirtualRun(world, job);
    await runToEnd(world, job);
    return startRun(world, `run ${name} ${culprit}`);
  };
}

function behindHolder(options: string): Incident["act"] {
  return async (world, name, minute) =>
    minute < 2 && new VirtualRun(world, `run ${name} ${minute === 0 ? culprit : options}`);
}

const longWait = { kind: "lock", state: "held", level: "warning" } as const;
const overdue = { kind: "job", state: "overdue", level: "error" } as const;

const incidents: Readonly<Record<string, Incident>> = {
  "stuck holder": { act: behindHolder("--ttl 2m"), finding: longWait, commands: ["revoke"] },
  "never granted job": { act: behindHolder(everyMinute), finding: longWait, commands: ["revoke"] },
  "failing job": {
    act: (world, name) => runToEnd(world, `run ${name} ${everyMinute} --label culprit`, { exitCode: 3 }),
    finding: { kind: "job", state: "failing", level: "error" },
    commands: ["run"],
  },
  "missed job": {
    act: async (world, name, minute) =>
      minute === 0 && runToEnd(world, `run ${name} ${everyMinute} --due-within 10s --label culprit`),
    finding: overdue,
    commands: ["run", "jobs"],
  },
  "blocked job": {
    act: blockedJob("1h"),
    finding: { kind: "job", state: "ok", level: "warning" },
    commands: ["revoke"],
  },
  "blocked overdue job": { act: blockedJob("10s"), finding: overdue, commands: ["revoke"] },
  backlog: {
    // Runs with a schedule would supersede each other.
    act: async (world, name, minute) =>
      new VirtualRun(world, `run ${name} --once ${minute} --overdue-after 1h ${culprit}`),
    finding: { kind: "job", state: "running", level: "warning" },
    commands: ["revoke"],
  },
};

export const kinds = Object.keys(incidents);

/** Reduces findings to what the truth determines. */
function verdictOf({ items, omitted }: Attention) {
  const named = items
    .filter(({ kind }) => kind !== "cluster")
    .map(({ name, kind, state, level, summary, details, steps }) => [
      name,
      {
        finding: { kind, state, level },
        commands: steps.flatMap(({ command }) => command?.split(" ")[1] ?? []),
        namesCulprit: [summary, ...details].join().includes("culprit"),
      },
    ]);
  const cluster = items.find(({ kind }) => kind === "cluster")?.state ?? "healthy";
  return { cluster, names: Object.fromEntries(named), isComplete: omitted.length === 0 };
}

export async function causeIncidents(world: World, chosen: readonly string[], seed: number) {
  const caused = chosen
    .flatMap((kind) => incidents[kind] ?? [])
    .map((incident, i) => ({ ...incident, name: `${(i + seed) % 2 === 0 ? "own" : "other"}/x${i}` }));
  // These long waits are no incidents.
  if (chosen.length === 0)
    for (const line of ["elect own/leader", `run own/slow ${everyMinute}`])
      for (const label of ["a", "b", "b"]) void new VirtualRun(world, `${line} --label ${label}`);
  for (const minute of [0, 1, 2]) {
    for (const { act, name } of caused) await act(world, name, minute);
    await world.advance(minute < 2 ? 60_000 : 15_000);
  }
  return caused;
}

export async function expectTrueDiagnosis(chosen: readonly string[], seed: number): Promise<void> {
  const world = await createSite(seed);
  const { members, harmed } = world;
  const caused = await causeIncidents(world, chosen, seed);

  await expectTruth(world, caused);
  // The second victim takes the quorum with it.
  for (const isLeader of [seed % 2 === 0, seed % 4 < 2]) {
    const victim = members.find(({ isUp, isLeading }) => isUp && isLeading === isLeader) as TestMember;
    harmed.add(victim.id);
    await world.advance(5_000);
    await expectTruth(world, caused);
    victim.kill();
    await expectTruth(world, caused);
  }
}

async function expectTruth(
  world: Site,
  caused: readonly (Incident & { readonly name: string })[],
): Promise<void> {
  const { members, harmed } = world;
  for (const names of ["*", "own/"]) {
    const host = world.hostWithAccessTo(names);
    const visible = caused.filter(({ name }) => names === "*" || name.startsWith(names));
    const blind = { cluster: "unavailable", names: {}, isComplete: false };
    const findings = visible.map(({ name, finding, commands }) => [
      name,
      { finding, commands, namesCulprit: true },
    ]);
    const truth =
      harmed.size > 1
        ? blind
        : {
            cluster: harmed.size > 0 ? "degraded" : "healthy",
            names: Object.fromEntries(findings),
            isComplete: names === "*",
          };
    for (const { id } of members.filter(({ isUp }) => isUp)) {
      const [url, where] = [urlOf(id), `from ${id}, reading ${names}, without [${[...harmed].join()}]`];
      const connect = () => createHttpClient({ endpoints: [url], timeoutMs: 10_000, host });
      const isBlind = harmed.size > 1 || harmed.has(id);

      const listed = await world.until(fetchAttention(connect()));
      const { attention, html } = await world.openPage(host, url, { kind: "overview" });

      expect(verdictOf(listed), where).toEqual(truth);
      expect(attention && verdictOf(attention), where).toEqual(isBlind ? blind : truth);
      expect(html.includes("banner good"), where).toBe(caused.length + harmed.size === 0 && names === "*");
      for (const [, node] of `${JSON.stringify(listed)}${html}`.matchAll(/Restart (n\d)/g))
        expect([...harmed].join(), where).toContain(node);
      for (const { name } of visible) {
        const page = await world.openPage(host, url, { kind: "lock", name });
        if (isBlind) expect(page.html, where).not.toMatch(/holdfast (revoke|jobs rm)/);
        if (harmed.size > 1) continue;
        const single = await world.until(fetchExplanation(connect(), name));
        expect(verdictOf({ items: [single], omitted: [] }).names[name], where).toEqual(
          verdictOf(listed).names[name],
        );
      }
    }
  }
}
