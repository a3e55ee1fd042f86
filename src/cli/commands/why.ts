/** `holdfast why`: explains one name, or lists what needs attention. */

import { printable } from "../../base/printable.ts";
import { attentionOf, explainName } from "../../server/frontend/page/explain.ts";
import type { Explanation, ExplanationClock } from "../../server/frontend/page/explanation.ts";
import { loadAttentionFacts, type ReadView } from "../../server/frontend/page/load-facts.ts";
import type { AttentionFacts } from "../../server/frontend/page/model.ts";
import { mustSucceed } from "../api-failure.ts";
import type { Online } from "../declare.ts";
import { CliError, exitCodes } from "../exit-codes.ts";
import { connect, type HttpClient } from "../http-client.ts";
import { paint } from "../output.ts";
import { formatTime } from "../times.ts";
import { fetchLeaderView } from "./cluster.ts";
import { fetchJob } from "./jobs.ts";
import { fetchResource } from "./resources.ts";

export async function why({ operands: [name], options, output }: Online): Promise<void> {
  const client = connect(options);
  if (name !== undefined) {
    const explanation = await explain(client, name);
    return output.line(explanation, format(explanation));
  }
  const facts = await fetchAttentionFacts(client);
  const { items, omitted } = attentionOf(facts, clockAt(facts.jobs?.at));
  if (output.format === "ndjson") {
    output.lines(items, format);
    for (const text of omitted) output.note("omitted", text);
    return;
  }
  const none =
    items.length > 0
      ? []
      : [omitted.length > 0 ? "The members and limits need no attention." : "Nothing needs attention."];
  output.line({ items, omitted }, [...items.map(format), ...none, ...omitted].join("\n\n"));
}

async function explain(client: HttpClient, name: string): Promise<Explanation> {
  const item = await fetchResource(client, name);
  if ("semaphore" in item) return explainName({ item }, clockAt(undefined));
  const { job, at } = await fetchJob(client, item.lock);
  return explainName({ item, job }, clockAt(at));
}

/** Prefers the cluster's time, because this host's clock may be the one that is wrong. */
function clockAt(time: string | undefined): ExplanationClock {
  return { nowMs: time === undefined ? Date.now() : Date.parse(time), formatTime };
}

/** Reports on the members even without a leader, or without the `read` role. */
async function fetchAttentionFacts(client: HttpClient): Promise<AttentionFacts> {
  const { body: cluster } = await fetchLeaderView(client);
  const without = (what: string): AttentionFacts => ({
    cluster,
    names: [],
    omitted: [`Jobs and locks were not checked, which requires ${what}.`],
  });
  if (cluster.leader === undefined) return without("a leader");
  const read: ReadView = async <View extends object>(path: string, query = {}) => {
    const response = await client.request({
      method: "GET",
      path: `/${path}?${new URLSearchParams(query).toString()}`,
    });
    return [404, 409].includes(response.status) ? undefined : mustSucceed<View>(response).body;
  };
  return loadAttentionFacts(read, cluster).catch((error: unknown) => {
    const exitCode = error instanceof CliError ? error.failure.exitCode : undefined;
    if (exitCode === exitCodes.notAllowed) return without("the read role");
    if (exitCode === exitCodes.unavailable) return without("a leader that responds");
    throw error;
  });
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
