/**
 * Tests advice by following it. Each suggested command is executed. One that changes anything must end or shrink the
 * incident, and no claim may end except those of the clients that caused it, whose labels start with `culprit`.
 */
import { expect } from "vitest";
import type { ChangesView, ClusterView } from "../../src/api/types.ts";
import { createPrng } from "../../src/base/prng.ts";
import { fetchAttention, fetchExplanation } from "../../src/cli/commands/why.ts";
import { createHttpClient } from "../../src/cli/http-client.ts";
import type { Explanation } from "../../src/diagnosis/explanation.ts";
import { urlOf } from "../../src/testing/member.ts";
import { argumentsOf } from "../support/manual.ts";
import { execute, isChanging } from "./operator.ts";
import { createSite, type Site, type SiteOptions } from "./site.ts";

export interface Incident {
  readonly options?: SiteOptions;
  readonly cause: (site: Site, random: ReturnType<typeof createPrng>) => Promise<Truth>;
}

export interface Truth {
  /** Measures the incident without `why`. It is over at 0. */
  readonly size: () => Promise<number>;
  /** What the findings must mention. If there is nothing, no finding may appear. */
  readonly mentions: readonly (string | RegExp)[];
  readonly neverMentions?: RegExp;
  /** The names that the operator also asks about. */
  readonly names?: readonly string[];
  /** What the operator may read. */
  readonly scope?: string;
  /** The remedy that no command of the CLI performs. `mentions` checks that it is advised. */
  readonly repair?: () => Promise<unknown>;
}

export interface Variant {
  readonly seed: number;
  /** Executes each finding's commands last to first, so that every alternative has to work by itself. */
  readonly isReversed?: boolean;
}

/** Longer than any lease and lock-delay that a revoke or kill has to wait for. */
const settleMs = 45_000;

export async function followAdvice({ options, cause }: Incident, variant: Variant): Promise<void> {
  const { seed, isReversed = false } = variant;
  const site = await createSite(seed, {
    ...options,
    settings: { disconnectGraceMs: 3_600_000, ...options?.settings },
  });
  const truth = await cause(site, createPrng(seed));
  const { revision } = await site.request<ClusterView>("GET", "/v1/cluster");
  let size = await truth.size();
  expect(size, "the incident's size").toBeGreaterThan(0);

  const { listed, all } = await diagnose(site, truth);
  // Rerunning a job takes its command, so that is the incident's `repair`.
  const commands = [...new Set(all.flatMap(commandsOf))].filter((line) => !line.endsWith(" -- COMMAND"));
  for (const command of isReversed ? commands.reverse() : commands) {
    await execute(site, command);
    if (!isChanging(command)) continue;
    await site.advance(settleMs);
    expect(await bystandersHarmedSince(site, revision), command).toEqual([]);
    const before = size;
    size = await truth.size();
    expect(size, `the incident's size after ${command}`).toBeLessThan(Math.max(before, 1));
  }

  const text = all.flatMap(sentencesOf).join("\n");
  expect(listed.length > 0, text).toBe(truth.mentions.length > 0);
  if (truth.neverMentions !== undefined) expect(text).not.toMatch(truth.neverMentions);
  for (const mention of truth.mentions) expect(text).toMatch(mention);
  if (size > 0) await truth.repair?.();
  await site.advance(10_000);
  expect(await truth.size(), "the incident's size in the end").toBe(0);
}

function sentencesOf({ state, summary, details, steps }: Explanation): readonly string[] {
  return [state, summary, ...details, ...steps.map(({ text }) => text)];
}

function commandsOf({ steps }: Explanation): readonly string[] {
  return steps.flatMap(({ command }) => command ?? []);
}

/** Runs `why`, and every `why NAME` that it leads to. The status page must suggest the same commands. */
async function diagnose(site: Site, { scope = "*", names = [] }: Truth) {
  const host = site.hostWithAccessTo(scope);
  const source = site.members.find(({ isLeading }) => isLeading) ?? site.members.find(({ isUp }) => isUp);
  const url = urlOf(source?.id ?? "");
  const connect = () => createHttpClient({ endpoints: [url], timeoutMs: 10_000, host });
  const { items: listed } = await site.until(fetchAttention(connect()));
  const { attention } = await site.openPage(host, url, { kind: "overview" });
  expect(attention?.items.map(commandsOf), "the overview's commands").toEqual(listed.map(commandsOf));
  const namesIn = (finding: Explanation): readonly string[] =>
    commandsOf(finding).flatMap((line) =>
      line.startsWith("holdfast why ") ? argumentsOf(line).slice(1) : [],
    );
  const all = [...listed];
  const asked = new Set([...names, ...listed.flatMap(namesIn)]);
  for (const name of asked) {
    const finding = await site.until(fetchExplanation(connect(), name));
    const { html } = await site.openPage(host, url, {
      kind: finding.kind === "semaphore" ? finding.kind : "lock",
      name,
    });
    const shown = Array.from(html.matchAll(/>(holdfast revoke [^<]*)</g), ([, line]) => line);
    expect(shown, `the page of ${name}`).toEqual(
      commandsOf(finding).filter((line) => line.includes(" revoke ")),
    );
    all.push(finding);
    for (const next of namesIn(finding)) asked.add(next);
  }
  return { listed, all };
}

async function bystandersHarmedSince(site: Site, revision: number): Promise<readonly string[]> {
  const { changes, more } = await site.request<ChangesView>("GET", `/v1/changes?since=${revision}&pollMs=0`);
  expect(more).toBeUndefined();
  return changes
    .filter(({ state, reason = "" }) => state === "ended" && /revoked|killed/.test(reason))
    .map(({ label }) => label)
    .filter((label) => !label.startsWith("culprit"));
}
