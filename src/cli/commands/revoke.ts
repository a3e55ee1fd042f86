/**
 * `holdfast revoke`: force-unlocks one hold of another client. The hold ends immediately or after a grace
 * period. The session's other holds are not affected.
 */

import type { HeldClaimView, LockView, SemaphoreView } from "../../api/types.ts";
import { printable } from "../../base/printable.ts";
import { problemOf } from "../../clients/typescript/values/index.ts";
import { mustSucceed } from "../api-failure.ts";
import type { Online } from "../declare.ts";
import { CliError, exitCodes } from "../exit-codes.ts";
import { connect, type HttpClient } from "../http-client.ts";
import { age, formatClient } from "../messages.ts";
import { claimIdOf, lockNameOf } from "../operands.ts";
import { lockPath, semaphorePath } from "./resources.ts";

export interface RevokeOptions {
  readonly reason: string;
  readonly in?: number;
  readonly claim?: string;
  readonly holderIsGone?: boolean;
}

type Holder = LockView["holders"][number] | SemaphoreView["holders"][number];

export async function revoke({ operands, options, output }: Online<RevokeOptions>): Promise<void> {
  const name = lockNameOf(operands[0]);
  const { reason, in: inMs = 0, holderIsGone } = options;
  const client = connect(options);
  const holder = selectHolder(name, await holdersOf(client, name), options.claim && claimIdOf(options.claim));
  const response = mustSucceed<HeldClaimView>(
    await client.request({
      method: "POST",
      path: `/v1/claims/${encodeURIComponent(holder.claimId)}:revoke`,
      body: { reason, inMs, holderIsGone },
    }),
  );
  const { revoke: left } = response.body;
  const who = formatClient(holder);
  const when = left === undefined ? "" : ` in ${age(left.leftMs)}`;
  const availability =
    left !== undefined
      ? "The holder is notified on its next renewal. The lock becomes available once the holder has stopped."
      : holderIsGone === true
        ? "The lock becomes available after its lock-delay."
        : "The lock becomes available once the holder is notified or its lease expires. If you know that the holder is dead, repeat this command with --holder-is-gone.";
  output.data(
    response,
    `${left === undefined ? "revoked" : "revoking"} ${printable(name)} from ${who}${when}\n${availability}`,
  );
}

async function holdersOf(client: HttpClient, name: string): Promise<readonly Holder[]> {
  const asLock = await client.request({ method: "GET", path: lockPath(name), isUrgent: true });
  if (problemOf(asLock).code !== "kind-mismatch") return mustSucceed<LockView>(asLock).body.holders;
  const asSemaphore = await client.request({ method: "GET", path: semaphorePath(name), isUrgent: true });
  return mustSucceed<SemaphoreView>(asSemaphore).body.holders;
}

/** Selects which holder's claim to revoke. A shared lock or a semaphore can have several holders. */
function selectHolder(name: string, holders: readonly Holder[], claimId: string | undefined): Holder {
  const [first, ...more] = claimId === undefined ? holders : holders.filter((one) => one.claimId === claimId);
  if (first !== undefined && more.length === 0) return first;
  const detail =
    first === undefined
      ? `lock "${printable(name)}" is not held${claimId === undefined ? "" : ` by claim ${claimId}`}`
      : `"${printable(name)}" has ${holders.length} holders: choose one with --claim\n${holders
          .slice(0, 10)
          .map((one) => `  --claim ${one.claimId}  ${formatClient(one)}`)
          .join("\n")}`;
  throw new CliError({
    exitCode: first === undefined ? exitCodes.failed : exitCodes.usage,
    code: "holder",
    detail,
  });
}
