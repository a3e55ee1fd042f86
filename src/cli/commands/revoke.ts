/**
 * `holdfast revoke`: force-unlocks one hold of another client. The hold ends immediately or after a grace
 * period. If it has already ended, `--holder-is-gone` ends its hand-back. The session's other holds are not
 * affected.
 */

import { encodeLockName, resourceNameOf } from "../../api/names.ts";
import type {
  ClaimView,
  EndedHandBackView,
  HandBackView,
  HeldClaimView,
  LockView,
  SemaphoreView,
} from "../../api/types.ts";
import { present } from "../../base/assert.ts";
import { printable } from "../../base/printable.ts";
import { mustSucceed } from "../api-failure.ts";
import type { Online } from "../declare.ts";
import { CliError, exitCodes, usageError } from "../exit-codes.ts";
import { forceUnlockCommand } from "../force-unlock.ts";
import { connect, type HttpClient } from "../http-client.ts";
import { age, formatClient } from "../messages.ts";
import { claimIdOf, lockNameOf } from "../operands.ts";
import { fetchResource } from "./resources.ts";

export interface RevokeOptions {
  readonly reason: string;
  readonly in?: number;
  readonly claim?: string;
  readonly fence?: number;
  readonly holderIsGone?: boolean;
}

type ResourceView = LockView | SemaphoreView;
type Holder = Pick<ResourceView["holders"][number], "claimId" | "fence" | "sessionRef" | "label" | "token">;

interface Revocation extends Online<RevokeOptions> {
  readonly client: HttpClient;
  readonly name: string;
  readonly resource: ResourceView;
}

const choicesShown = 10;

export async function revoke(invocation: Online<RevokeOptions>): Promise<void> {
  const { operands, options } = invocation;
  const { fence, holderIsGone = false } = options;
  const name = lockNameOf(operands[0]);
  const claimId = options.claim && claimIdOf(options.claim);
  if (claimId !== undefined && fence !== undefined)
    throw usageError("pass either --claim or --fence, not both");
  const client = connect(options);
  const resource = await fetchResource(client, name, { isUrgent: true, fence });
  const revocation = { ...invocation, client, name, resource };
  const isChosen = (one: Holder | HandBackView): boolean =>
    (claimId === undefined || one.claimId === claimId) && (fence === undefined || one.fence === fence);
  const holders = resource.holders.filter(isChosen);
  const handBacks = holderIsGone ? (resource.handBacks ?? []).filter(isChosen) : [];
  if (holders.length + handBacks.length > 1) throw ambiguityFailure(name, holders, handBacks);
  if (holders[0] !== undefined) return revokeHold(revocation, holders[0]);
  if (claimId && handBacks.length === 0) return revokeUnlisted(revocation, claimId);
  // The view lists only the first hand-backs.
  const chosen = holderIsGone ? (handBacks[0]?.fence ?? fence) : undefined;
  if (chosen === undefined) throw notHeldFailure(revocation);
  return endHandBack(revocation, chosen);
}

/**
 * Looks up a claim that the view does not name. The view lists only the first holders, and a hand-back that was
 * loaded from a snapshot may lack its claim's ID.
 */
async function revokeUnlisted(revocation: Revocation, claimId: string): Promise<void> {
  const { client, resource, options } = revocation;
  const path = `/v1/claims/${encodeURIComponent(claimId)}?pollMs=0`;
  const response = await client.request({ method: "GET", path });
  if (response.status === 404) throw notHeldFailure(revocation);
  const claim = mustSucceed<ClaimView>(response).body;
  if (
    claim.state === "held" &&
    claim.resources.some((one) => resourceNameOf(one) === resourceNameOf(resource))
  )
    return revokeHold(revocation, { ...claim, claimId, label: "" });
  const handBack = resource.handBacks?.find(({ fence }) => claim.state === "ended" && fence === claim.fence);
  if (handBack === undefined || options.holderIsGone !== true) throw notHeldFailure(revocation);
  return endHandBack(revocation, handBack.fence);
}

async function revokeHold({ client, name, options, output }: Revocation, holder: Holder): Promise<void> {
  const { reason, in: inMs = 0, holderIsGone } = options;
  const fence = present(holder.fence, "the holder's fencing token");
  // Rejects the holder of a Redis key, with the command that deletes the key.
  const claimId = claimIdOf(holder.claimId);
  const path = `/v1/claims/${encodeURIComponent(claimId)}:revoke`;
  const body = { reason, inMs, holderIsGone, fence };
  const response = mustSucceed<HeldClaimView>(await client.request({ method: "POST", path, body }));
  const { revoke: left } = response.body;
  const who = formatClient(holder);
  const when = left === undefined ? "" : ` in ${age(left.leftMs)}`;
  const availability =
    left !== undefined
      ? "The holder is notified on its next renewal. The lock becomes available once the holder has stopped."
      : holderIsGone === true
        ? "The lock becomes available after its lock-delay."
        : `The lock becomes available once the holder is notified, or its lease and the lock-delay have passed. ${adviceFor(name, fence, reason)}`;
  output.data(
    response,
    `${left === undefined ? "revoked" : "revoking"} ${printable(name)} from ${who}${when}\n${availability}`,
  );
}

function adviceFor(name: string, fence: number, reason: string): string {
  return `If you know that the holder is dead, run:\n  ${printable(forceUnlockCommand(name, fence, reason))}`;
}

async function endHandBack(
  { client, name, resource, options, output }: Revocation,
  fence: number,
): Promise<void> {
  if (options.in)
    throw usageError(
      `found no hold of "${printable(name)}" that --in could apply to. To end a hand-back now, omit --in`,
    );
  const path = `/v1/hand-backs/${encodeLockName(name)}:end`;
  const body = { fence, reason: options.reason };
  const response = mustSucceed<EndedHandBackView>(await client.request({ method: "POST", path, body }));
  const { ended, delayMs } = response.body;
  // If a response was lost, the retry finds the hand-back already ended.
  const result =
    ended || resource.handBacks?.some((one) => one.fence === fence)
      ? `ended the hand-back of ${printable(name)} with fencing token ${fence}`
      : `${printable(name)} has no hold or hand-back with fencing token ${fence}; nothing was changed`;
  output.data(
    response,
    delayMs === 0 ? result : `${result}\nIts lock-delay or --at-least time ends in ${age(delayMs)}.`,
  );
}

/** A shared lock or a semaphore can have several holders and hand-backs. */
function ambiguityFailure(
  name: string,
  holders: readonly Holder[],
  handBacks: readonly HandBackView[],
): CliError {
  const choices = [
    ...holders.slice(0, choicesShown).map((one) => `  --claim ${one.claimId}  ${formatClient(one)}`),
    ...handBacks.slice(0, choicesShown).map(({ fence, leftMs, sessionRef, label = "", ...rest }) => {
      const who = sessionRef === undefined ? "" : ` of ${formatClient({ ...rest, sessionRef, label })}`;
      return `  --fence ${fence}  hand-back${who}, ${age(leftMs)} left`;
    }),
  ];
  const count = holders.length + handBacks.length;
  const what =
    handBacks.length === 0 ? "holders: choose one with --claim" : "holders or hand-backs: choose one";
  const more = count > choices.length ? [`  and ${count - choices.length} more`] : [];
  const detail = [`"${printable(name)}" has ${count} ${what}`, ...choices, ...more].join("\n");
  return new CliError({ exitCode: exitCodes.usage, code: "holder", detail });
}

function notHeldFailure(revocation: Revocation): CliError {
  const { claim, fence } = revocation.options;
  const by =
    claim !== undefined ? ` by claim ${claim}` : fence === undefined ? "" : ` with fencing token ${fence}`;
  const detail =
    `lock "${printable(revocation.name)}" is not held${by}\n${explainDelay(revocation)}`.trimEnd();
  return new CliError({ exitCode: exitCodes.failed, code: "holder", detail });
}

function explainDelay({ name, resource, options }: Revocation): string {
  const { handBacks = [] } = resource;
  const isDelayed = "lock" in resource ? resource.availableInMs !== undefined : resource.cooling > 0;
  if (!isDelayed) return "";
  const [first] = handBacks;
  if (first === undefined) return "It is in its lock-delay or --at-least time, which cannot be shortened.";
  if (handBacks.length > 1)
    return "It has several hand-backs. To list them, pass --holder-is-gone without --claim or --fence.";
  return `It is in a hand-back for another ${age(first.leftMs)}. ${adviceFor(name, first.fence, options.reason)}`;
}
