/** `holdfast why`: explains one name, or lists what needs attention. */

import type { WhoamiView } from "../../api/types.ts";
import { printable } from "../../base/printable.ts";
import { type Attention, allClearOf, attentionOf, explainName } from "../../diagnosis/explain.ts";
import type { Explanation, ExplanationClock } from "../../diagnosis/explanation.ts";
import { type AttentionFacts, scopeOf } from "../../diagnosis/facts.ts";
import { hasLeaderContact, isClockSuspect } from "../../diagnosis/health.ts";
import {
  loadAttentionFacts,
  loadAwaitedFor,
  type ReadView,
  uncheckedWithoutLeader,
} from "../../diagnosis/load-facts.ts";
import { mustSucceed } from "../api-failure.ts";
import type { Online } from "../declare.ts";
import { CliError, exitCodes } from "../exit-codes.ts";
import { connect, getView, type HttpClient, pathWith } from "../http-client.ts";
import { paint } from "../output.ts";
import { formatTime } from "../times.ts";
import { fetchLeaderView } from "./cluster.ts";
import { fetchJob } from "./jobs.ts";
import { fetchResource } from "./resources.ts";

export async function why({ operands: [name], options, output }: Online): Promise<void> {
  const client = connect(options);
  if (name !== undefined) {
    const explanation = await fetchExplanation(client, name);
    return output.line(explanation, format(explanation));
  }
  const { items, omitted } = await fetchAttention(client);
  if (output.format === "ndjson") {
    output.lines(items, format);
    for (const text of omitted) output.note("omitted", text);
    return;
  }
  const none = items.length > 0 ? [] : [allClearOf({ items, omitted })];
  output.line({ items, omitted }, [...items.map(format), ...none, ...omitted.map(printable)].join("\n\n"));
}

export async function fetchAttention(client: HttpClient): Promise<Attention> {
  const facts = await fetchAttentionFacts(client);
  return attentionOf(facts, clockAt(facts.jobs?.at));
}

export async function fetchExplanation(client: HttpClient, name: string): Promise<Explanation> {
  // The only endpoint may be cut off from the other members.
  await client.learnMembers();
  const item = await fetchResource(client, name);
  const awaited = await loadAwaitedFor(readerOf(client), item);
  if ("semaphore" in item) return explainName({ item, awaited }, clockAt(undefined));
  const { job, at } = await fetchJob(client, item.lock);
  const isSuspect = job?.state === "overdue" && isClockSuspect((await fetchLeaderView(client)).body);
  return explainName({ item, awaited, job, isClockSuspect: isSuspect }, clockAt(at));
}

function readerOf(client: HttpClient): ReadView {
  return async <View extends object>(path: string, query = {}) => {
    const response = await client.request({ method: "GET", path: pathWith(`/${path}`, query) });
    return [404, 409].includes(response.status) ? undefined : mustSucceed<View>(response).body;
  };
}

/** Prefers the cluster's time, because this host's clock may be the one that is wrong. */
function clockAt(time: string | undefined): ExplanationClock {
  return { nowMs: time === undefined ? Date.now() : Date.parse(time), formatTime };
}

/** Reports on the members even without a leader, or without the `read` role. */
async function fetchAttentionFacts(client: HttpClient): Promise<AttentionFacts> {
  const { body: cluster, responders } = await fetchLeaderView(client);
  const unchecked = { cluster, responders, names: [], omitted: [uncheckedWithoutLeader] };
  if (!hasLeaderContact(cluster)) return unchecked;
  try {
    await client.learnMembers();
    const { body: identity } = await getView<WhoamiView>(client, "/v1/whoami");
    return await loadAttentionFacts(readerOf(client), { cluster, responders }, scopeOf(identity));
  } catch (error) {
    if (error instanceof CliError && error.failure.exitCode === exitCodes.unavailable) return unchecked;
    throw error;
  }
}

const styles = { ok: "bold", warning: "yellow", error: "red" } as const;

function format({ level, summary, details, stderr, steps }: Explanation): string {
  const lines = [
    ...details,
    ...(stderr === undefined
      ? []
      : ["The end of its error output:", ...stderr.split("\n").map((line) => `  | ${line}`)]),
    ...steps.flatMap(({ text, command }) => [
      `Next: ${text}`,
      ...(command === undefined ? [] : [`  ${command}`]),
    ]),
  ];
  return [paint(styles[level], printable(summary)), ...lines.map((line) => `  ${printable(line)}`)].join(
    "\n",
  );
}
