/** Lets an operator revoke one hold or cancel one waiting claim (Guarantees §8). */
import type { Caller } from "../../../../api/access.ts";
import { revokeVersion } from "../../../../core/locks/versions.ts";
import type { Exchange } from "../exchange.ts";
import { claimUnknown, problemForOutcome } from "../render/outcomes.ts";
import { invalid, olderMembers } from "../render/problems.ts";
import { claimView } from "../render/views.ts";
import { demandRole } from "../request/authorize.ts";
import { claimIdParam, findReadableClaim, validatePlainText } from "../request/fields.ts";

/** Appends the operator's token name to the reason, so that the holder knows whom to contact. */
function reasonOf({ name }: Caller, reason: string): string {
  return name === undefined ? reason : `${reason} (${name})`;
}

export function revokeClaim(exchange: Exchange<"revoke-claim">): void {
  const requestedId = claimIdParam(exchange);
  const { reason, inMs = 0, holderIsGone = false } = exchange.request.body;
  const error = validatePlainText(reason);
  if (error !== undefined) throw invalid("/reason", error);
  exchange.readConfirmed((confirmed) => {
    if (confirmed.state.version < revokeVersion) return exchange.problem(olderMembers("`:revoke` requires"));
    const claim = findReadableClaim(exchange, requestedId, confirmed);
    if (claim === undefined) return exchange.problem(claimUnknown);
    for (const { name } of claim.requested) demandRole(exchange.request.caller, "operate", name);
    const command = {
      kind: "revoke",
      claimId: claim.id,
      inMs,
      note: reasonOf(exchange.request.caller, reason),
      isGone: holderIsGone,
    } as const;
    exchange.write(command, ({ outcome, view }) => {
      if (outcome.kind !== "revoked") return exchange.problem(problemForOutcome(outcome, view));
      const exclusion = holderIsGone ? { mutualExclusion: "by fence only" } : undefined;
      exchange.respond(200, { ...claimView(outcome.claim, view), ...exclusion });
    });
  });
}
