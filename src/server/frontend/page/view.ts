/** Renders the page from the latest cluster data. The server and the browser use the same functions. Pure. */
import type { ClusterView, ListView, MemberView, SemaphoreView, SessionView } from "../../../api/types.ts";
import {
  type BannerContent,
  banner,
  heading,
  isAfterLoss,
  isRenewalOverdue,
  leaseOf,
  manyHolders,
  memberLink,
  nameLink,
  type PageRow,
  sessionLink,
  stateOf,
  table,
  under,
} from "./components.ts";
import { contentionTable } from "./contention.ts";
import { namePage, sessionPage } from "./detail.ts";
import { counted, duration, number, untrustedText } from "./format.ts";
import { healthOf } from "./health.ts";
import { idleTable } from "./idle-names.ts";
import { jobsTable } from "./jobs.ts";
import { hashOf, type PageLocation } from "./location.ts";
import { itemName, kindOf, type NamedView, type NamesContent, type PageData, rowsMax } from "./model.ts";
import { scrolling, timelineOf } from "./timeline.ts";
import { type Child, part, type Tree, type VirtualElement } from "./vdom.ts";

export interface PageState {
  /** The latest data, if any. */
  readonly seen?: PageData | undefined;
  /** When the data was loaded, formatted for display. */
  readonly at: string;
  /** The error that prevents loading newer data. */
  readonly failure?: BannerContent | undefined;
  /**
   * If defined, the page shows the token form. The string is the error message, if any, for the previously
   * entered token.
   */
  readonly tokenPrompt?: string | undefined;
  /** Result of the last revoke attempt. */
  readonly revokeStatus?: string | undefined;
  /** The viewer's time zone. Default: UTC. */
  readonly zone?: string;
  /** The node's wall time. Default: the time at which it read the history. */
  readonly nowMs?: number;
  /** The key of the timeline's selected bar. */
  readonly selectedBar?: string | undefined;
}

/** Renders the contents of `<body>`. */
export function pageOf(state: PageState): readonly Tree[] {
  const { seen, at, failure, tokenPrompt } = state;
  const location = seen?.location ?? { kind: "overview" };
  return [
    part(
      "header",
      {},
      part("a", { href: "#", class: "home" }, "Holdfast", named(seen?.cluster)),
      part(
        "form",
        { role: "search", id: "search" },
        part("input", {
          id: "find",
          type: "search",
          placeholder: "Search by name prefix…",
          "aria-label": "Search locks and semaphores by name prefix",
          autocomplete: "off",
          spellcheck: "false",
          maxlength: "512",
          value: location.kind === "find" ? location.text : "",
        }),
      ),
      seen?.isReader === true
        ? part("a", { href: hashOf({ kind: "find", text: "" }) }, "All locks")
        : undefined,
      part("p", { class: "at" }, seen === undefined ? at : `${seen.cluster.node}, ${at}`),
    ),
    part(
      "main",
      {},
      location.kind === "overview" || location.kind === "find"
        ? part("h1", { class: "visually-hidden" }, location.kind === "find" ? "Locks" : "Cluster status")
        : undefined,
      part(
        "div",
        { "aria-live": "polite", class: "banners" },
        // After a failure, the last known health is out of date and would contradict the error.
        failure === undefined ? health(seen) : banner("bad", failure),
      ),
      tokenPrompt === undefined ? undefined : tokenForm(tokenPrompt),
      seen && location.kind === "overview" ? clusterOf(seen) : undefined,
      seen && contentOf(seen, state),
    ),
  ];
}

export function titleOf({ seen, failure }: PageState): string {
  const name = seen?.cluster.name ?? "Holdfast";
  const isBad = failure !== undefined || (seen !== undefined && healthOf(seen.cluster).level === "bad");
  return isBad ? `⚠ ${name}` : name;
}

function named(cluster: ClusterView | undefined): Child {
  return cluster?.name === undefined ? undefined : [" ", part("span", {}, untrustedText(cluster.name))];
}

// ---- cluster status ---------------------------------------------------------------------------------------

function health(seen: PageData | undefined): Child {
  if (seen === undefined) return undefined;
  const found = healthOf(seen.cluster);
  // Outside the overview, show the cluster status only if something is wrong.
  return found.level === "good" && seen.location.kind !== "overview" ? undefined : banner(found.level, found);
}

function tokenForm(error: string): Tree {
  return part(
    "form",
    { id: "token", class: "panel" },
    part("label", { for: "secret" }, "Enter a token with the read role to view locks."),
    part(
      "div",
      { class: "line" },
      part("input", {
        id: "secret",
        type: "password",
        autocomplete: "off",
        required: "",
        "aria-describedby": "fault",
        placeholder: "hft_…",
      }),
      part("button", {}, "View locks"),
    ),
    part("p", { id: "fault", class: "alarm", role: "alert" }, error),
    part(
      "p",
      { class: "small" },
      "The token is kept only in this tab's memory, and is discarded when you close or reload the tab.",
    ),
  );
}

function clusterOf({ cluster: { members, counts, leader, revision }, found, isReader }: PageData): Tree {
  // Show "?" instead of zeros, which would suggest that all locks were lost.
  const isUnknown = leader === undefined && (revision === 0 || (isReader && found.kind === "nothing"));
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
      part("ul", { class: "tiles members" }, members.map(memberItem)),
    ),
    part(
      "section",
      { "aria-labelledby": "counts" },
      part("h2", { id: "counts" }, "Counts"),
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

function memberItem({ id, role, state, leaving, lagEntries = 0, http, fetchedBytes }: MemberView): Tree {
  const isDown = state === "down";
  const behind =
    fetchedBytes !== undefined
      ? "fetching a snapshot"
      : lagEntries > 0
        ? `${counted(lagEntries, "entry", "entries")} behind`
        : undefined;
  return part(
    "li",
    { "data-key": id, class: isDown ? "down" : role },
    part("b", {}, id),
    " ",
    isDown ? "unreachable" : role,
    leaving === true ? ", leaving" : undefined,
    under(http && memberLink(http, http.replace(/^https?:\/\//, ""))),
    isDown ? undefined : under(behind),
  );
}

// ---- page content -----------------------------------------------------------------------------------------

function contentOf(seen: PageData, state: PageState): Child {
  const { cluster, location, found } = seen;
  const { revokeStatus = "", zone = "UTC" } = state;
  const timeline = timelineIn(seen, state);
  switch (found.kind) {
    case "nothing":
      return [headingOf(location), part("p", { class: "panel" }, found.why), timeline];
    case "overview": {
      const lost = found.closed?.filter(isAfterLoss) ?? [];
      const { held, waited, jobs } = found;
      return [
        jobs !== undefined && jobs.items.length > 0 ? jobsTable(jobs, "all", state.nowMs) : undefined,
        part(
          "div",
          { class: "columns" },
          part(
            "div",
            {},
            resourceTable(longest("Longest waits", waited), "waited", waited, "No waiters."),
            lost.length > 0
              ? resourceTable("In lock-delay after the holder was lost", "held", lost, "")
              : undefined,
            seen.stats && contentionTable(seen.stats, undefined),
            found.semaphores && semaphoresOf(found.semaphores),
            found.sessions && sessionsOf(found.sessions, cluster),
          ),
          held.length > 0
            ? resourceTable(longest("Longest holds", held), "held", held, "")
            : [
                resourceTable(
                  "Longest holds",
                  "held",
                  [],
                  "No locks are held. To hold one for a minute, run:",
                ),
                demoCommand,
              ],
        ),
      ];
    }
    case "jobs":
      return [headingOf(location), jobsTable(found.jobs, "next", state.nowMs)];
    case "names":
      return location.kind === "find"
        ? [
            namesOf(found, location, zone),
            timeline,
            seen.stats && contentionTable(seen.stats, location.range),
          ]
        : undefined;
    case "session":
      return sessionPage(found.session, cluster.leader !== undefined);
    default:
      return namePage(found.item, found.changes, found.isOperator === true ? revokeStatus : undefined, {
        timeline,
        zone,
      });
  }
}

function namesOf(
  found: NamesContent,
  location: PageLocation & { readonly kind: "find" },
  zone: string,
): Child {
  const { items, cursor, isAll } = found;
  const none = `No lock or semaphore ${location.text === "" ? "is in use" : "in use matches this prefix"}.`;
  const next =
    cursor && part("p", {}, part("a", { href: hashOf({ ...location, cursor }) }, "More locks in use"));
  return [
    part(
      "div",
      { class: "columns" },
      part("div", {}, scrolling(resourceTable("In use", "held", items, none)), next),
      location.cursor === undefined ? scrolling(idleTable(found, location.text, zone)) : undefined,
    ),
    isAll
      ? undefined
      : part(
          "p",
          { class: "small" },
          "Not all results are shown. Type a longer prefix to narrow the search.",
        ),
  ];
}

function timelineIn({ location, history }: PageData, state: PageState): Child {
  if (
    history === undefined ||
    location.kind === "overview" ||
    location.kind === "session" ||
    location.kind === "jobs"
  )
    return undefined;
  const { zone = "UTC", nowMs = Date.parse(history.at), selectedBar: selected } = state;
  return timelineOf({ location, history, nowMs, zone, selected });
}

const demoCommand = part("pre", {}, "holdfast run demo -- sleep 60");

/**
 * Adds a note to the title if the list is capped at `rowsMax` rows. The totals are shown in the counts above
 * the list.
 */
function longest(title: string, { length }: readonly NamedView[]): string {
  return length < rowsMax ? title : `${title} (first ${length})`;
}

function headingOf(location: PageLocation): Child {
  if (location.kind === "lock" || location.kind === "semaphore") return heading(location.name);
  if (location.kind === "jobs") return heading("Monitored jobs");
  return location.kind === "session" ? heading(`Session ${location.ref}`) : undefined;
}

/**
 * Renders a table of resources. The first column after the name shows the duration by which the resources are
 * sorted.
 */
function resourceTable(
  title: string,
  by: "held" | "waited",
  items: readonly NamedView[],
  none: string,
): VirtualElement {
  const columns = by === "held" ? ["Name", "Held for", "Waiting"] : ["Name", "Waited", "Waiting"];
  return table(
    title,
    columns,
    items.map((item) => nameRow(item, by)),
    none,
  );
}

function nameRow(item: NamedView, by: "held" | "waited"): PageRow {
  const { holders, queueLength, waitedMs } = item;
  const [first] = holders;
  const heldMs = first && duration(holders.reduce((ms, holder) => Math.max(ms, holder.heldMs), 0));
  const isHeld = by === "held";
  return {
    key: `${kindOf(item)} ${itemName(item)}`,
    cells: [
      [
        nameLink(kindOf(item), itemName(item)),
        under(
          stateOf(item),
          first && [" by ", sessionLink(first)],
          andMore(item),
          isHeld || heldMs === undefined ? undefined : ` for ${heldMs}`,
        ),
      ],
      (isHeld ? heldMs : waitedMs === undefined ? undefined : duration(waitedMs)) ?? "–",
      number(queueLength),
    ],
  };
}

function andMore(item: NamedView): string {
  const many = manyHolders(item);
  if (many !== undefined) return ` and others, ${many} in total`;
  const { length } = item.holders;
  return length > 1 ? ` and ${length - 1} more` : "";
}

function semaphoresOf({ items, cursor }: ListView<SemaphoreView>): Child {
  if (items.length === 0) return undefined;
  return table(
    cursor === undefined ? "Semaphores" : `Semaphores (first ${items.length}, by name)`,
    ["Name", "In use", "Waiting"],
    items.map(({ semaphore, capacity, available, queueLength }) => ({
      key: semaphore,
      cells: [
        nameLink("semaphore", semaphore),
        `${number(capacity - available)} of ${number(capacity)}`,
        number(queueLength),
      ],
    })),
  );
}

function sessionsOf(sessions: readonly SessionView[], { counts, leader }: ClusterView): Tree {
  const count = counts.sessions;
  const title =
    sessions.length < count ? `Sessions (first ${sessions.length} of ${number(count)}, by ref)` : "Sessions";
  // Overdue sessions come first. Otherwise sort by values that are stable across refreshes, so that rows do
  // not jump.
  const order = sessions.toSorted(
    (a, b) =>
      Number(isRenewalOverdue(b)) - Number(isRenewalOverdue(a)) ||
      (a.label < b.label ? -1 : a.label > b.label ? 1 : 0),
  );
  return table(
    title,
    ["Session", "Lease left"],
    order.map((session) => sessionRow(session, leader !== undefined)),
    "No sessions.",
  );
}

function sessionRow(session: SessionView, hasLeader: boolean): PageRow {
  const [left, of] = leaseOf(session, hasLeader);
  return {
    key: session.sessionRef,
    isBad: isRenewalOverdue(session),
    cells: [sessionLink(session), [left, under(of)]],
  };
}
