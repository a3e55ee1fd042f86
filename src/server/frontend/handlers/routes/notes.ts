/**
 * POST /v1/claims/{id}:note and :reserve-note: let a holder write the lock's note, or reserve space for it.
 */
import { isWellFormed, utf8Length } from "../../../../api/names.ts";
import type { WriteNoteCommand } from "../../../../core/locks/commands.ts";
import { resolveResourceName } from "../../../../core/locks/names.ts";
import { visibleNote } from "../../../../core/locks/notes/note-store.ts";
import type { Outcome } from "../../../../core/locks/outcomes.ts";
import type { View } from "../../../node/contract.ts";
import type { Exchange } from "../exchange.ts";
import { problemForOutcome } from "../render/outcomes.ts";
import { invalid } from "../render/problems.ts";
import { demandOfHolder } from "../request/authorize.ts";
import { checkedName, claimIdParam, ownClaimId, presentedSession } from "../request/fields.ts";
import { chosenClaimId } from "../request/session-ref.ts";
import { respondWithClaim } from "./claims.ts";

export function writeNote(exchange: Exchange<"write-note">): void {
  const { seen, replaces, once, attemptId } = exchange.request.body;
  const fields = checkedFields(exchange);
  if (fields === undefined) return;
  if (replaces !== undefined && (!isWellFormed(replaces) || replaces.length > noteLengthMax))
    throw invalid("/replaces", "must be a valid note");
  if (once === true && fields.text === "") throw invalid("/note", "must not be empty with `once`");
  const { noteBytesMax: bytesMax } = exchange.context.options;
  const terms = { seen, bytesMax, isKey: once || undefined, replaces, attemptId };
  exchange.write({ kind: "write-note", ...fields, ...terms }, ({ outcome, view }) => {
    if (outcome.kind === "noted") respondWithClaim(exchange, outcome.claim, view);
    else reject(exchange, outcome, view);
  });
}

export function reserveNote(exchange: Exchange<"reserve-note">): void {
  const fields = checkedFields(exchange);
  if (fields === undefined) return;
  const { once: isKey = false } = exchange.request.body;
  const { noteBytesMax: bytesMax } = exchange.context.options;
  exchange.write({ kind: "reserve-note", ...fields, isKey, bytesMax }, ({ outcome, view }) => {
    if (outcome.kind !== "note-reserved") return reject(exchange, outcome, view);
    const lock = resolveResourceName(view.state, fields.name ?? outcome.claim.requested[0]?.name ?? "");
    const note = visibleNote(view.state, lock)?.text ?? "";
    exchange.respond(200, { claimId: chosenClaimId(outcome.claim), done: outcome.isDone, note });
  });
}

/** Upper bound of the `metadataBytes` setting. An existing note may exceed the setting's current value. */
export const noteLengthMax = 65_536;

type NoteFields = Pick<WriteNoteCommand, "sessionId" | "claimId" | "name" | "text">;

/** Parses and validates a note request. Returns undefined if the request was redirected to the leader. */
function checkedFields(exchange: Exchange<"write-note" | "reserve-note">): NoteFields | undefined {
  const { node, request } = exchange;
  const settings = exchange.settings();
  if (settings === undefined) return undefined;
  const claimId = ownClaimId(exchange, claimIdParam(exchange));
  const { note: text, lock, ...body } = request.body;
  const sessionId = presentedSession(exchange, body.sessionId);
  const { state } = node.staleView();
  // `holdfast run` passes the note in an environment variable, which cannot contain NUL.
  if (!isWellFormed(text) || text.includes("\0"))
    throw invalid("/note", "must be well-formed Unicode without NUL");
  if (utf8Length(text) > settings.metadataBytes)
    throw invalid("/note", `must be at most ${settings.metadataBytes} bytes`);
  const claimedNames = state.claims.get(claimId)?.requested.map((one) => one.name);
  const names = lock === undefined ? claimedNames : [checkedName(lock, "/lock")];
  for (const name of names ?? []) demandOfHolder(request.caller, name);
  return { sessionId, claimId, name: lock, text };
}

function reject(exchange: Exchange, outcome: Outcome, view: View): void {
  if (outcome.kind !== "claim-ended" && outcome.kind !== "claim-lost")
    return exchange.problem(problemForOutcome(outcome, view));
  const { claim } = outcome;
  const { reason } = claim.end ?? {};
  const detail = `The note was not written, because the claim is no longer held (${reason}).`;
  exchange.reject("claim-lost", detail, { claimId: chosenClaimId(claim), reason });
}
