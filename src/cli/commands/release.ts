/**
 * `holdfast release`: releases a claim. Exits with 90 if the claim had already been lost, because work may
 * have run unprotected.
 */

import { rmSync } from "node:fs";
import { isClaimId, lockNameErrorOf, toNfc } from "../../api/names.ts";
import type { EndedClaimView, EndedSessionView, WhoamiView } from "../../api/types.ts";
import { printable } from "../../base/printable.ts";
import { endClaim } from "../../clients/typescript/acquire/index.ts";
import { closeNamed } from "../../clients/typescript/protocol/index.ts";
import { problemOf, viewOf } from "../../clients/typescript/values/index.ts";
import { apiFailure, mustSucceed } from "../api-failure.ts";
import { readClaimFile } from "../claim-file.ts";
import type { Online } from "../declare.ts";
import { CliError, exitCodes, usageError } from "../exit-codes.ts";
import { connect, type HttpClient } from "../http-client.ts";
import { claimIdOf, holderOf, sessionIdOf } from "../operands.ts";
import { properties } from "../output.ts";

export interface ReleaseOptions {
  readonly as?: string;
  readonly session?: string;
  readonly claimFile?: string;
}

export async function release({ operands, options, output }: Online<ReleaseOptions>): Promise<void> {
  const [operand] = operands;
  const { claimFile, as } = options;
  if (as !== undefined) {
    if (operand !== undefined || claimFile !== undefined)
      throw usageError(
        "--as releases everything that the named holder holds and cannot be combined with a claim ID or --claim-file",
      );
    return releaseAll({ options, output }, holderOf(as));
  }
  if ((operand === undefined) === (claimFile === undefined)) {
    throw usageError("pass either a claim ID or --claim-file");
  }
  if (operand !== undefined && isLockName(operand, options.session))
    throw usageError(formatLockNameHint(operand));
  const record = claimFile === undefined ? undefined : readClaimFile(claimFile);
  const claimId = record?.claimId ?? claimIdOf(operand ?? "");
  const sessionId = record?.sessionId ?? sessionIdOf(options.session, "pass it with --session");
  const client = connect(options, record?.endpoints);
  const response = await endClaim(client.request, sessionId, claimId);
  const hasEnded = response.status === 200 || isLost(problemOf(response).code);
  // If this request fails, the session expires anyway. It was opened only for this claim and is not being
  // renewed.
  if (hasEnded && record?.ownSession === true)
    await client.request({ method: "DELETE", path: `/v1/sessions/${sessionId}` }).catch(() => {});
  if (hasEnded && claimFile !== undefined) rmSync(claimFile, { force: true });
  if (response.status !== 200) throw failureOf(apiFailure(response), claimFile);
  const { reason } = viewOf<EndedClaimView>(response) ?? {};
  output.data(
    response,
    properties({ lock: record?.lock, claim: claimId, state: `ended (${String(reason)})` }),
  );
  // `cancelled` may also mean that the claim ID was unknown. The cluster records an unknown ID as cancelled,
  // so that a delayed acquire request with that ID is never granted.
  if (reason === "cancelled") {
    const text = `not held, so nothing was released; \`holdfast show NAME\` lists the claim that holds a lock`;
    output.note("not-held", `${claimId}: ${text}`, { claimId });
  }
}

/** The formats of the claim IDs that our clients generate. */
const usualClaimId = /^[0-9a-f]+_[0-9]+$|^c_[0-9a-f]{32}$/;

/**
 * Returns true if the operand is probably a lock name rather than a claim ID. Applications may use claim IDs
 * in any format, so if a session is given, any valid claim ID is treated as one.
 */
function isLockName(operand: string, session = process.env["HOLDFAST_SESSION"] ?? ""): boolean {
  const isClaim = usualClaimId.test(operand) || (session !== "" && isClaimId(operand));
  return !isClaim && !operand.startsWith("key:") && lockNameErrorOf(toNfc(operand)) === undefined;
}

function formatLockNameHint(operand: string): string {
  const lines = [
    `${operand} looks like a lock name, but \`release\` takes the claim ID that \`acquire\` printed.`,
    "To release without a claim ID, acquire as a named holder (`holdfast acquire NAME --as me --ttl 10m`), then run `holdfast release --as me`.",
  ];
  const forClaims = "If it is a claim ID, pass its session with --session or HOLDFAST_SESSION.";
  return (isClaimId(operand) ? [...lines, forClaims] : lines).join("\n");
}

/**
 * Closes a named holder's session. Idempotent: the last step of a pipeline can call it even if the first step
 * never ran.
 */
async function releaseAll(
  { options, output }: Pick<Online<ReleaseOptions>, "options" | "output">,
  holder: string,
): Promise<void> {
  const client = connect(options);
  const { response, lost } = await closeNamed(client.request, holder);
  const name = printable(holder);
  if (lost !== undefined) {
    const detail = `${printable(lost.what)} had already been lost (${lost.reason}) and other clients may have acquired it since; ${name} now holds no locks`;
    throw new CliError({ exitCode: exitCodes.lost, code: "hold-lost", detail });
  }
  if (response.status === 404)
    return output.note("not-held", `${name} holds no locks${await formatTokenScope(client)}`);
  if (response.status !== 200) throw apiFailure(response);
  const { holdsInUse } = viewOf<EndedSessionView>(response) ?? {};
  const rest =
    holdsInUse === undefined ? "" : "; those under which a command is running pass on once it has stopped";
  output.data(response, `released all locks held by ${name}${rest}`);
}

/** Names the caller's access token, because a step that used another one is a different holder. */
async function formatTokenScope(client: HttpClient): Promise<string> {
  const response = await client.request({ method: "GET", path: "/v1/whoami" }).catch(() => undefined);
  const token = response?.status === 200 ? mustSucceed<WhoamiView>(response).body.name : undefined;
  if (token === undefined) return "";
  return ` under access token ${printable(token)}. Locks acquired with another access token must be released with that one.`;
}

/** An expired session counts as a loss, because its claim ended before this release. */
function isLost(code: unknown): boolean {
  return code === "claim-lost" || code === "session-expired";
}

function failureOf({ failure }: CliError, claimFile: string | undefined): CliError {
  if (isLost(failure.code)) return new CliError({ ...failure, exitCode: exitCodes.lost });
  if (failure.code !== "not-found" || claimFile === undefined) return new CliError(failure);
  const detail = `${failure.detail}\nThe cluster no longer has a record of this claim. Delete ${claimFile}.`;
  return new CliError({ ...failure, detail });
}
