/**
 * `holdfast session create`, `ls`, `show`, `close` and `kill`. A session ID is a secret: only the command
 * that creates the session prints it.
 */

import { randomBytes } from "node:crypto";
import { resourceNameOf } from "../../api/names.ts";
import type { ClaimView, EndedSessionsView, EndedSessionView, SessionView } from "../../api/types.ts";
import { viewOf } from "../../clients/typescript/values/index.ts";
import { mustSucceed } from "../api-failure.ts";
import type { Online } from "../declare.ts";
import { usageError } from "../exit-codes.ts";
import { type ApiResponse, callApi, connect } from "../http-client.ts";
import { age } from "../messages.ts";
import { sessionIdOf } from "../operands.ts";
import { aligned, properties } from "../output.ts";
import { type ListOptions, listAll } from "./resources.ts";

export interface CreateOptions {
  readonly id?: string;
  readonly ttl?: number;
  readonly lockDelay?: number;
  readonly label?: string;
}

/** Opens a session. The ID is generated client-side, so that retries are idempotent. */
export async function create({ options, output }: Online<CreateOptions>): Promise<void> {
  const { id, ttl: ttlMs, lockDelay: lockDelayMs, label } = options;
  const sessionId = id === undefined ? randomBytes(16).toString("hex") : sessionIdOf(id, "");
  if (ttlMs === undefined)
    throw usageError(
      "--ttl is required, because nothing renews the session after `session create` exits\nPass a TTL that outlasts the work, or the time between your renewals, such as --ttl 10m.",
    );
  const body = { sessionId, ttlMs, lockDelayMs, label };
  const response = await callApi<SessionView>(options, { method: "POST", path: "/v1/sessions", body });
  const { sessionRef: ref, ttlMs: granted } = response.body;
  output.data(response, properties({ session: sessionId, ref, ttl: age(granted) }));
}

export function list(invocation: Online<ListOptions>): Promise<void> {
  return listAll(invocation, "/v1/sessions", (session: SessionView) => ({
    session: session.sessionRef,
    label: session.label,
    ttl: age(session.ttlMs),
    "expires in": age(session.expiresInMs),
    created: session.createdAt,
    token: session.token,
  }));
}

export async function show({ operands, options, output }: Online): Promise<void> {
  const id = operands[0] ?? process.env["HOLDFAST_SESSION"] ?? "";
  if (!/^[A-Za-z0-9._~-]{1,64}$/.test(id))
    throw usageError("pass a session ID or ref, or set HOLDFAST_SESSION");
  const response = await callApi<SessionView>(options, { method: "GET", path: `/v1/sessions/${id}` });
  const { sessionRef, label, ttlMs, expiresInMs, lockDelayMs, createdAt, claims = [] } = response.body;
  const fields = {
    ref: sessionRef,
    label: label === "" ? undefined : label,
    token: response.body.token,
    ttl: age(ttlMs),
    "expires in": age(expiresInMs),
    "lock-delay": age(lockDelayMs),
    created: createdAt,
    claims: response.body.claimCount ?? claims.length,
  };
  const rows = aligned(claims.map(claimRow)).map((line) => `  ${line}`);
  output.data(response, [properties(fields), ...rows].join("\n"));
}

function claimRow(claim: ClaimView): readonly string[] {
  const { claimId, state } = claim;
  if (state === "ended") return [claimId, state, "", ""];
  const names = claim.resources.map(resourceNameOf);
  return [claimId, state, names.join(" "), age(state === "held" ? claim.heldMs : claim.waitedMs)];
}

/** Closes a session cleanly, which releases its locks without a lock-delay. */
export async function close({ operands, options, output }: Online): Promise<void> {
  const path = `/v1/sessions/${sessionIdOf(operands[0], "pass its ID")}`;
  const response = await callApi<Partial<EndedSessionView>>(options, { method: "DELETE", path });
  const { sessionRef, reason = "closed" } = response.body;
  output.data(response, `session ${sessionRef} ${reason}`);
}

const lookupMsMax = 2_000;

export interface KillOptions {
  readonly reason: string;
  readonly ofToken?: string;
  readonly holderIsGone?: boolean;
}

/**
 * Kills another client's session. Accepts only a ref, because a client never sees another client's session
 * ID. Given an ID, the server would report that the session does not exist.
 */
export async function kill(invocation: Online<KillOptions>): Promise<void> {
  const { operands, options, output } = invocation;
  const [ref = ""] = operands;
  if (options.ofToken !== undefined) {
    if (ref !== "") throw usageError("pass either a session ref or --of-token, not both");
    return killOfToken(invocation, options.ofToken);
  }
  if (!/^[0-9a-f]{16}$/.test(ref))
    throw usageError("pass a session ref: 16 hex digits, as printed by `holdfast session ls`");
  const { reason, holderIsGone } = options;
  const path = `/v1/sessions/${ref}`;
  const client = connect(options);
  // The lookup only improves the message, so its failure must not prevent the kill.
  const lookup = {
    method: "GET",
    path,
    isUrgent: true,
    timeoutMs: Math.min(client.timeoutMs, lookupMsMax),
  } as const;
  const before = await client.plain.request(lookup).catch(() => undefined);
  const request = { method: "POST", path: `${path}:kill`, body: { reason, holderIsGone } } as const;
  const response = mustSucceed<EndedSessionView>(await client.request(request));
  const availability = holderIsGone
    ? "\nIts locks become available after their lock-delay."
    : formatAvailability(before);
  output.data(response, `session ${response.body.sessionRef} killed${availability}`);
}

/**
 * Kills all sessions of a token. Each request ends only a limited number of sessions, so the request is
 * repeated until none are left.
 */
async function killOfToken({ options, output }: Online<KillOptions>, name: string): Promise<void> {
  const { reason, holderIsGone } = options;
  const client = connect(options);
  const path = `/v1/tokens/${encodeURIComponent(name)}:end-sessions`;
  let ended = 0;
  let left = 1;
  while (left > 0) {
    const response = await client.request({ method: "POST", path, body: { reason, holderIsGone } });
    const { body } = mustSucceed<EndedSessionsView>(response);
    ended += body.ended;
    left = body.left;
  }
  const text = `killed ${ended} ${ended === 1 ? "session" : "sessions"} of token ${name}`;
  output.line({ name, ended, left }, text);
}

/**
 * Describes when a killed session's locks become available. The holder may still trust its lease from an
 * earlier renewal, so the locks stay unavailable until that lease and their lock-delay have ended.
 */
function formatAvailability(response: ApiResponse | undefined): string {
  const { claims = [], expiresInMs = 0 } = (response && viewOf<SessionView>(response)) ?? {};
  if (expiresInMs === 0 || !claims.some(({ state }) => state === "held")) return "";
  return (
    `\nIts locks become available in ${age(expiresInMs)} plus their lock-delay; until then, the holder may still be working.\n` +
    "If you know that the holder is dead, repeat this command with --holder-is-gone within an hour. After that, free each lock with `holdfast revoke NAME --fence FENCE --holder-is-gone --reason TEXT`."
  );
}
