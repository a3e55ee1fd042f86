/** Explains a leader that is short of CPU time. Only the leader's own view has the figures. Pure. */
import type { ClusterView } from "../api/types.ts";
import { type Explanation, those } from "./explanation.ts";
import { counted, number } from "./format.ts";

/** A busy node that gets less than this is being kept from running. */
const wholeCoreMillicores = 800;

export function explainLoad({ node, members, load }: ClusterView): Explanation | undefined {
  const problems = members.find(({ id }) => id === node)?.problems ?? [];
  if (load === undefined || !problems.some(({ code }) => code === "cpu-short")) return undefined;
  const { busyPercent, millicores, requestsPerSecond, topToken } = load;
  const calls = topToken === undefined ? "the clients' calls" : `the calls that use ${topToken.name}`;
  return {
    kind: "limit",
    name: "cpu",
    state: "saturated",
    level: "warning",
    summary: `The leader, ${node}, is short of CPU time. Calls slow down, and may be rejected as overloaded.`,
    details: those(
      `In the last 10 s, it was ${busyPercent}% busy, used ${counted(millicores, "millicore")}, and received ${counted(requestsPerSecond, "request")} per second.`,
      topToken &&
        `Access token ${topToken.name} causes most of the load: ${topToken.percent}% of the requests, or ${number(topToken.requestsPerSecond)} per second.`,
    ),
    steps: [
      { text: cpuAdvice(node, load) },
      {
        text: `Reduce ${calls}, or spread them over time. Calls cost less if they share one long-lived client.`,
      },
    ],
  };
}

function cpuAdvice(
  node: string,
  { millicores, quotaMillicores = Infinity }: NonNullable<ClusterView["load"]>,
): string {
  if (quotaMillicores < 1_000)
    return `Raise the CPU quota of every node to at least one core, which a node can use. ${node} has ${counted(quotaMillicores, "millicore")}.`;
  return millicores < wholeCoreMillicores
    ? `A node can use about one core, and ${node} gets less. Move other work off the nodes' hosts, or raise their share of the CPU.`
    : "A node uses about one core, so give every node a faster one. More cores or more members do not help.";
}
