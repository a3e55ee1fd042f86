/** Reusable components of the status page. Pure. */

import type { BlockerView, ResourceView, SessionView, WireMetadata } from "../../../api/types.ts";
import { isAfterLoss, type NamedView } from "../../../diagnosis/facts.ts";
import { counted, duration, number } from "../../../diagnosis/format.ts";
import type { ClusterHealth } from "../../../diagnosis/health.ts";
import { hashOf } from "./location.ts";
import { untrustedText } from "./untrusted-text.ts";
import { type Child, part, type VirtualElement, type VirtualNode } from "./vdom.ts";

export interface BannerContent {
  readonly title: string;
  readonly advice: readonly string[];
  /** Other members, with the URLs of their status pages. */
  readonly others?: readonly { readonly id: string; readonly url: string }[];
}

export function banner(
  level: ClusterHealth["level"],
  { title, advice, others = [] }: BannerContent,
): VirtualNode {
  const lines = advice.map((line) => part("p", {}, line));
  const links = others.map(({ id, url }) => [
    " ",
    memberLink(url, `${id} (${url.replace(/\/(#.*)?$/s, "")})`),
  ]);
  const elsewhere =
    links.length === 0 ? undefined : part("p", {}, "Another member may have newer data:", links);
  return part("div", { class: `banner ${level}` }, part("strong", {}, title), lines, elsewhere);
}

/** Links to a member's status page. Anything but an HTTP URL stays text. */
export function memberLink(url: string, text: string): Child {
  return /^https?:\/\//.test(url) ? part("a", { href: url }, text) : text;
}

/**
 * Normal end reasons. After a normal end, a lock is in lock-delay only if the holder requested the delay with
 * `--at-least`.
 */

export function stateOf(item: NamedView): Child {
  if ("semaphore" in item) {
    const { capacity, available } = item;
    return `${number(capacity - available)} of ${counted(capacity, "permit")} in use`;
  }
  const { state, mode, availableInMs = 0, delayedBy, queueLength } = item;
  // A free lock has waiters only if the first waiter is also waiting for another resource.
  if (state === "free" && queueLength > 0)
    return "reserved for the first waiter, which also needs other resources";
  if (state === "delayed" && delayedBy !== undefined && !isAfterLoss(item)) {
    const holder = untrustedText(delayedBy.label || delayedBy.sessionRef);
    return [
      `available in ${duration(availableInMs)}: minimum hold time set by `,
      holder,
      tokenBadge(delayedBy),
      " (--at-least)",
    ];
  }
  if (state === "delayed")
    return `available in ${duration(availableInMs)}: in lock-delay, because the last holder may still be running`;
  return state === "held" && mode === "shared" ? "shared" : state;
}

/** The API lists at most this many holders per resource, and does not report the total. */
const holdersMax = 100;

/** Returns a label for a truncated holder list, or undefined if the list is complete. */
export function manyHolders({ holders }: NamedView): string | undefined {
  return holders.length < holdersMax ? undefined : `${holdersMax} or more`;
}

/**
 * Returns true if a renewal is overdue. Clients renew within a third of the TTL, and a renewal counts as
 * overdue after half of the TTL.
 */
export function isRenewalOverdue({ ttlMs, expiresInMs }: SessionView): boolean {
  return expiresInMs < ttlMs / 2;
}

/**
 * Formats the remaining lease and the TTL. Without a leader the remaining time is unknown, because cluster
 * time stops but the client's clock keeps running.
 */
export function leaseOf(session: SessionView, hasLeader: boolean): readonly [left: string, of: string] {
  const { ttlMs, expiresInMs } = session;
  if (!hasLeader) return ["–", `of ${duration(ttlMs)}, cannot be renewed without a leader`];
  return [
    duration(expiresInMs),
    `of ${duration(ttlMs)}${isRenewalOverdue(session) ? ", renewal overdue" : ""}`,
  ];
}

export function resourceLink(resource: ResourceView): Child {
  return "lock" in resource
    ? nameLink("lock", resource.lock)
    : [nameLink("semaphore", resource.semaphore), under(counted(resource.permits, "permit"))];
}

export function nameLink(kind: "lock" | "semaphore", name: string): VirtualNode {
  return part("a", { href: hashOf({ kind, name }), class: "name" }, untrustedText(name));
}

/** Renders a link to a session. Shows the label, the verified token, and the ref for use in commands. */
export function sessionLink(client: Pick<BlockerView, "sessionRef" | "label" | "token">): Child {
  const { label, sessionRef } = client;
  const attributes = { href: hashOf({ kind: "session", ref: sessionRef }), class: "who" };
  if (label === "") return [part("a", attributes, `session ${sessionRef}`), tokenBadge(client)];
  return [
    part("a", attributes, untrustedText(label)),
    tokenBadge(client),
    " ",
    part("span", { class: "ref" }, sessionRef),
  ];
}

/** Renders the token in a style that no label can imitate. */
export function tokenBadge({ token }: Pick<BlockerView, "token">): Child {
  const attributes = { class: "token", title: "Access token, verified by the server" };
  return token === undefined ? undefined : [" ", part("span", attributes, "token ", untrustedText(token))];
}

/** Renders the heading of a detail page. The script focuses it after navigation. */
export function heading(text: string): VirtualNode {
  const size = text.length > longName ? "long" : undefined;
  return part("h1", { id: "top", tabindex: "-1", class: size }, untrustedText(text));
}

/** Longer headings use a smaller font. */
const longName = 60;

export function ownerLabel({ owner }: { readonly owner?: string }): Child {
  return owner === undefined ? undefined : ["owner ", untrustedText(owner)];
}

export function metadataOf(metadata: WireMetadata): Child {
  return Object.entries(metadata).map(([name, value]) =>
    part("span", { class: "pair" }, untrustedText(`${name}=${value}`), " "),
  );
}

/** Renders a smaller second line in a table cell. */
export function under(...children: readonly Child[]): Child {
  const line = part("div", { class: "small" }, ...children);
  return line.children.length === 0 ? undefined : line;
}

export interface PageRow {
  /** Identifies the row's item, so that the row is moved rather than recreated when the order changes. */
  readonly key: string;
  readonly isBad?: boolean;
  readonly isSelected?: boolean;
  /** A directory's heading has one cell. The rows in that directory are indented. */
  readonly level?: "directory" | "nested";
  readonly cells: readonly Child[];
}

export function table(
  title: string,
  head: readonly string[],
  rows: readonly PageRow[],
  none = "",
): VirtualElement {
  return part(
    "section",
    {},
    rows.length === 0
      ? [part("h2", {}, title), part("p", { class: "none" }, none)]
      : part(
          "table",
          {},
          part("caption", {}, part("h2", {}, title)),
          part(
            "thead",
            {},
            part(
              "tr",
              {},
              head.map((name) => part("th", { scope: "col" }, name)),
            ),
          ),
          part(
            "tbody",
            {},
            rows.map(({ key, isBad, isSelected, level, cells }) =>
              part(
                "tr",
                {
                  "data-key": key,
                  "data-level": level,
                  class: isBad === true ? "bad" : isSelected === true ? "selected" : undefined,
                },
                cells.map((cell) =>
                  part("td", { colspan: level === "directory" ? `${head.length}` : undefined }, cell),
                ),
              ),
            ),
          ),
        ),
  );
}

/** The key deselects a command that changes. Otherwise the user could copy one meant for the next holder. */
export function commandBlock(command: string): VirtualNode {
  return part("pre", { "data-key": command }, untrustedText(command));
}
