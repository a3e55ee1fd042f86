/** Renders the members, the counts and the use of limits. Pure. */
import { allNames } from "../../../api/access.ts";
import type { ClusterView, MemberView } from "../../../api/types.ts";
import { limitUseOf } from "../../../diagnosis/explain-limits.ts";
import { counted, number } from "../../../diagnosis/format.ts";
import { healthOf } from "../../../diagnosis/health.ts";
import { heading, memberLink, table, under } from "./components.ts";
import type { PageData } from "./model.ts";
import { untrustedText } from "./untrusted-text.ts";
import { type Child, part, type VirtualNode } from "./vdom.ts";

export function clusterPage(seen: PageData, isCurrent: boolean): Child {
  const { term, revision, configuration, memory } = seen.cluster;
  const limits = limitUseOf(seen.cluster).flatMap(({ name, title, used, max }) => {
    const bar = part("progress", { max: `${max}`, value: `${used}`, "aria-hidden": "true" });
    return max ? [{ key: name, cells: [title, [bar, `${Math.floor((100 * used) / max)}%`]] }] : [];
  });
  const consumers = (memory?.consumers ?? []).map(({ name, bytes }) => ({
    key: name,
    cells: [untrustedText(name), `${number(Math.ceil(bytes / 1_024))} KiB`],
  }));
  return [
    heading("Cluster"),
    part(
      "p",
      { class: "state" },
      `Term ${term}, revision ${number(revision)}, quorum of ${configuration.quorum}.`,
    ),
    clusterSummary(seen, isCurrent),
    part(
      "div",
      { class: "columns" },
      table("Limits", ["Limit", "Used"], limits, "None reported."),
      table("Largest consumers", ["Access token", "Memory"], consumers, "None reported."),
    ),
  ];
}

/** `isCurrent` is false while the node does not respond. */
export function clusterSummary({ cluster, found, scope }: PageData, isCurrent: boolean): VirtualNode {
  const { members, counts, leader, revision } = cluster;
  const health = healthOf(cluster);
  // Show "?" instead of zeros, which would suggest that all locks were lost.
  const isUnknown =
    leader === undefined && (revision === 0 || (scope.length > 0 && found.kind === "nothing"));
  const tiles: readonly (readonly [string, number])[] = [
    ["held", counts.claimsHeld],
    ["waiting", counts.claimsWaiting],
    ["sessions", counts.sessions],
    ["locks", counts.locks],
    ["semaphores", counts.semaphores],
  ];
  return part(
    "div",
    { class: "columns" },
    part(
      "section",
      { "aria-labelledby": "members" },
      part("h2", { id: "members" }, "Members"),
      part(
        "ul",
        { class: "tiles members" },
        members.map((member) => memberItem(member, cluster.node === leader)),
      ),
      health.level === "good" && isCurrent ? under(health.title) : undefined,
      found.kind === "cluster" ? memberCaveats(cluster) : undefined,
    ),
    part(
      "section",
      { "aria-labelledby": "counts" },
      part("h2", { id: "counts" }, scope.includes(allNames) ? "Counts" : "Counts (all names)"),
      part(
        "dl",
        { class: "tiles counts" },
        tiles.map(([name, count]) =>
          part("div", {}, part("dt", {}, name), part("dd", {}, isUnknown ? "?" : number(count))),
        ),
      ),
    ),
  );
}

function memberItem(member: MemberView, isLagKnown: boolean): VirtualNode {
  const { id, role, state, leaving, http, release } = member;
  const isDown = state === "down";
  const facts = [
    release === undefined ? "release unknown" : `release ${release}`,
    ...(isLagKnown && role !== "leader" ? [lagOf(member)] : []),
  ];
  return part(
    "li",
    { "data-key": id, class: isDown ? "down" : role },
    part("b", {}, id),
    " ",
    isDown ? "unreachable" : role,
    leaving === true ? ", leaving" : undefined,
    under(http && memberLink(http, http.replace(/^https?:\/\//, ""))),
    facts.map((fact) => under(untrustedText(fact))),
  );
}

function lagOf({ lagEntries, fetchedBytes }: MemberView): string {
  if (fetchedBytes !== undefined) return "fetching a snapshot";
  if (lagEntries === undefined) return "lag unknown";
  return lagEntries === 0 ? "no lag" : `${counted(lagEntries, "entry", "entries")} behind`;
}

/** Explains the values that the members' tiles lack. */
function memberCaveats({ node, leader, members }: ClusterView): Child {
  const url = members.find(({ id }) => id === leader)?.http;
  const elsewhere = url && [
    " See ",
    memberLink(`${url.replace(/\/$/, "")}/#cluster`, `${leader}'s status page`),
    ".",
  ];
  return [
    node === leader
      ? undefined
      : under(`Only the leader knows each member's lag, and ${node} is not the leader.`, elsewhere),
    members.some(({ release }) => release === undefined)
      ? under("A member's release is unknown if it is unreachable.")
      : undefined,
  ];
}
