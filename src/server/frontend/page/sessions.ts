/** Renders the list of sessions. Pure. */
import type { ListView, SessionView } from "../../../api/types.ts";
import { heading, isRenewalOverdue, leaseOf, type PageRow, sessionLink, table, under } from "./components.ts";
import { pager } from "./lists.ts";
import type { ListLocation } from "./location.ts";
import { type Child, part } from "./vdom.ts";

export function sessionsPage(
  { items, cursor }: ListView<SessionView>,
  location: ListLocation,
  hasLeader: boolean,
): Child {
  // Overdue sessions come first. Otherwise sort by values that are stable across refreshes, so that rows do
  // not jump.
  const order = items.toSorted(
    (a, b) =>
      Number(isRenewalOverdue(b)) - Number(isRenewalOverdue(a)) ||
      (a.label < b.label ? -1 : a.label > b.label ? 1 : 0),
  );
  const rows = order.map((session) => sessionRow(session, hasLeader));
  const none = location.contains ? "No session matches." : "No sessions.";
  const empty = location.cursor ? "No sessions on this page." : none;
  return [
    heading("Sessions"),
    part("div", { class: "dense" }, table("Open sessions", ["Session", "Lease left"], rows, empty)),
    pager(location, cursor, "More sessions"),
  ];
}

function sessionRow(session: SessionView, hasLeader: boolean): PageRow {
  const [left, of] = leaseOf(session, hasLeader);
  return {
    key: session.sessionRef,
    isBad: isRenewalOverdue(session),
    cells: [sessionLink(session), [left, under(of)]],
  };
}
