/** Detail pages for a single lock, semaphore or session. Pure. */
import { resourceNameOf } from "../../../api/names.ts";
import type {
  BlockerView,
  FeedEventView,
  HolderView,
  PermitHolderView,
  SessionView,
} from "../../../api/types.ts";
import { explainName } from "../../../diagnosis/explain.ts";
import { type ExplanationClock, operandOf } from "../../../diagnosis/explanation.ts";
import type { NameFacts } from "../../../diagnosis/facts.ts";
import { counted, duration, number } from "../../../diagnosis/format.ts";
import { explanationPanel } from "./attention.ts";
import {
  commandBlock,
  heading,
  leaseOf,
  manyHolders,
  metadataOf,
  nameLink,
  ownerLabel,
  type PageRow,
  resourceLink,
  sessionLink,
  stateOf,
  table,
  tokenBadge,
  under,
} from "./components.ts";
import { attemptsTable } from "./jobs.ts";
import { localTime } from "./time-axis.ts";
import { untrustedText } from "./untrusted-text.ts";
import { type Child, part, type VirtualNode } from "./vdom.ts";

/**
 * Renders a lock or semaphore. `revokeStatus` is the result of the last revocation attempt. It is undefined
 * if the caller is not allowed to revoke holds.
 */
export function namePage(
  facts: NameFacts & { readonly changes?: readonly FeedEventView[] | undefined },
  revokeStatus: string | undefined,
  {
    timeline,
    zone,
    clock,
  }: { readonly timeline: Child; readonly zone: string; readonly clock: ExplanationClock },
): Child {
  const { item, job, changes } = facts;
  const explanation = explainName(facts, clock);
  const { holders, queue = [], queueLength } = item;
  const [first] = holders;
  const sole = holders.length === 1 ? first : undefined;
  const many = manyHolders(item);
  const waits = holders.some(({ waitsFor }) => waitsFor !== undefined);
  return [
    heading(resourceNameOf(item)),
    explanationPanel(explanation),
    job && attemptsTable(job, clock),
    part(
      "p",
      { class: "state" },
      "lock" in item ? "Lock: " : "Semaphore: ",
      part("b", {}, stateOf(item)),
      `, ${queueLength === 0 ? "no waiters" : `${number(queueLength)} waiting`}`,
    ),
    "note" in item && item.note !== undefined
      ? part("p", {}, "Note for the next holder: ", untrustedText(item.note))
      : undefined,
    waits
      ? part(
          "section",
          { "aria-labelledby": "chain" },
          part("h2", { id: "chain" }, "Wait chain"),
          part("ul", { class: "chain" }, holders.map(holderItem)),
        )
      : undefined,
    holders.length + queueLength === 0
      ? undefined
      : part(
          "div",
          { class: "columns" },
          table(
            many === undefined ? "Held by" : `Held by ${many} (showing ${holders.length})`,
            ["Session", "Held for"],
            holders.map(holderRow),
            "No holders.",
          ),
          table(
            queueLength > queue.length ? `Queue (first ${queue.length} of ${number(queueLength)})` : "Queue",
            ["Session", "Waited"],
            queue.map((waiting, at) => ({
              key: waiting.claimId,
              cells: [
                [`${at + 1}. `, sessionLink(waiting), under(ownerLabel(waiting))],
                [
                  duration(waiting.waitedMs),
                  under("mode" in waiting ? waiting.mode : counted(waiting.permits, "permit")),
                ],
              ],
            })),
            "No waiters.",
          ),
        ),
    timeline,
    changes &&
      table(
        "Recent events",
        ["Event", `Time (${zone})`],
        changes.map((change) => changeRow(change, zone)),
        "No recent events on this node.",
      ),
    first && explanation.steps.length === 0 ? howToRevoke(resourceNameOf(item), sole) : undefined,
    sole && revokeStatus !== undefined ? revokeForm(sole, revokeStatus) : undefined,
  ];
}

function howToRevoke(name: string, sole: HolderView | undefined): VirtualNode {
  const choice = sole === undefined ? " Replace FENCE with its fencing token." : "";
  return advice(
    `It may be alive, so contact its owner first.${choice} This command revokes the lock after a five-minute grace period:`,
    `holdfast revoke ${operandOf(name)} --fence ${sole?.fence ?? "FENCE"} --in 5m --reason "…"`,
  );
}

/** Renders the revoke form for operators. The reason is required, so a single click cannot revoke a lock. */
function revokeForm(holder: HolderView, revokeStatus: string): VirtualNode {
  return part(
    "form",
    // The key gives each hold its own form, so that a reason typed for one holder cannot revoke the next.
    { id: "revoke", class: "panel", "data-key": holder.claimId },
    part("label", { for: "reason" }, "Revoke from ", sessionLink(holder), " in five minutes. Reason:"),
    part(
      "div",
      { class: "line" },
      part("input", { id: "reason", autocomplete: "off", required: "", maxlength: "256" }),
      part("button", {}, "Revoke"),
    ),
    part("p", { role: "status" }, revokeStatus),
  );
}

function howToKill(ref: string): VirtualNode {
  return advice(
    "It may be alive, so contact its owner first. This command kills the session; its locks become available after its lease and the lock-delay:",
    `holdfast session kill ${ref} --reason "…"`,
  );
}

function advice(text: string, command: string): VirtualNode {
  return part(
    "section",
    { class: "panel" },
    part("h2", {}, "If the holder is stuck"),
    part("p", {}, text),
    commandBlock(command),
  );
}

function changeRow(change: FeedEventView, zone: string): PageRow {
  const { claimId, revision, state, at } = change;
  const note = change.state === "revoked" ? change.revoke.reason : change.note;
  return {
    key: `${claimId} ${revision} ${state}`,
    cells: [
      [
        sessionLink(change),
        ` ${describeChange(change)}`,
        note === undefined ? undefined : under(untrustedText(note)),
      ],
      localTime(Date.parse(at), zone),
    ],
  };
}

function describeChange(change: FeedEventView): string {
  if (change.state === "noted") return change.note === "" ? "removed the note" : "wrote the note";
  if (change.state === "revoked") return `must release within ${duration(change.revoke.leftMs)}`;
  return change.state === "held"
    ? "acquired"
    : change.state === "waiting"
      ? "started waiting"
      : `ended: ${change.reason}`;
}

function holderRow(holder: HolderView): PageRow {
  const { claimId, heldMs, fence, metadata, metadataOmitted = false, revoke } = holder;
  const notes = metadataOmitted ? "metadata too long to show" : metadataOf(metadata);
  return {
    key: claimId,
    cells: [
      [
        sessionLink(holder),
        revoke && under(`will be revoked in ${duration(revoke.leftMs)}: `, untrustedText(revoke.reason)),
        under(ownerLabel(holder)),
        under(notes),
        fence === undefined ? undefined : under(`fencing token ${fence}`),
      ],
      [duration(heldMs), "permits" in holder ? under(formatPermits(holder as PermitHolderView)) : undefined],
    ],
  };
}

function formatPermits({ permits, slots }: PermitHolderView): string {
  return slots === undefined ? counted(permits, "permit") : `permits ${slots.join(", ")}`;
}

/** Renders one step of the wait chain: a holder or an earlier waiter, and what blocks it. */
function holderItem(
  one: Pick<BlockerView, "sessionRef" | "label" | "token" | "heldMs" | "waitsFor">,
): VirtualNode {
  const { heldMs, waitsFor } = one;
  if (waitsFor === undefined)
    return part(
      "li",
      {},
      sessionLink(one),
      heldMs === undefined ? " is ahead in the queue" : " is the root blocker: check this holder",
    );
  const { lock, semaphore = "", waitedMs, blockedBy, availableInMs } = waitsFor;
  return part(
    "li",
    {},
    sessionLink(one),
    ` has waited ${duration(waitedMs)} for `,
    lock === undefined ? nameLink("semaphore", semaphore) : nameLink("lock", lock),
    availableInMs === undefined ? undefined : `, which becomes available in ${duration(availableInMs)}`,
    blockedBy.length === 0 ? undefined : [", blocked by", part("ul", {}, blockedBy.map(holderItem))],
  );
}

export function sessionPage(session: SessionView, hasLeader: boolean): Child {
  const { sessionRef, label, metadata, createdAt, claims = [], claimCount = claims.length } = session;
  const live = claims.filter((claim) => claim.state !== "ended");
  const rows = live.flatMap((claim) =>
    claim.resources.map((resource, at) => ({
      key: `${claim.claimId} ${at}`,
      cells: [
        [
          resourceLink(resource),
          under(claim.state === "held" ? "held" : `waiting at position ${claim.position}`),
        ],
        duration(claim.state === "held" ? claim.heldMs : claim.waitedMs),
      ],
    })),
  );
  return [
    heading(label === "" ? `Session ${sessionRef}` : label),
    part(
      "p",
      { class: "state" },
      `Session ${sessionRef}, created ${createdAt}. Lease left: ${leaseOf(session, hasLeader).join(" ")}.`,
      tokenBadge(session),
    ),
    part("p", {}, metadataOf(metadata)),
    table(
      claimCount > claims.length ? `Claims (first ${claims.length} of ${number(claimCount)})` : "Claims",
      ["Name", "Duration"],
      rows,
      "No held or waiting claims.",
    ),
    howToKill(sessionRef),
  ];
}
