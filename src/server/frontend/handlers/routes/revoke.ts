/** Lets an operator revoke one hold, cancel one waiting claim, or end one hand-back (Guarantees §8). */
import { type Caller, hasRole } from "../../../../api/access.ts";
import type { EndedHandBackView } from "../../../../api/types.ts";
import { findBarrier } from "../../../../core/locks/barriers.ts";
import { resolveResourceName } from "../../../../core/locks/names.ts";
import type { View } from "../../../node/contract.ts";
import type { Exchange } from "../exchange.ts";
import { claimUnknown, problemForOutcome } from "../render/outcomes.ts";
import { invalid } from "../render/problems.ts";
import { claimView } from "../render/views.ts";
import { demandRole } from "../request/authorize.ts";
import { checkPlainText, claimIdParam, findReadableClaim, nameParam } from "../request/fields.ts";

/** Appends the operator's token name to the reason, so that the holder knows whom to contact. */
function reasonOf({ name }: Caller, reason: string): string {
  return name === undefined ? reason : `${reason} (${name})`;
}

export function revokeClaim(exchange: Exchange<"revoke-claim">): void {
  const requestedId = claimIdParam(exchange);
  const { reason, inMs = 0, holderIsGone = false, fence } = exchange.request.body;
  checkPlainText("/reason", reason);
  exchange.readConfirmed((confirmed) => {
    const claim = findReadableClaim(exchange, requestedId, confirmed);
    if (claim === undefined) return exchange.problem(claimUnknown);
    for (const { name } of claim.requested) demandRole(exchange.request.caller, "operate", name);
    if (fence !== undefined && claim.grant?.fence !== fence) return exchange.problem(claimUnknown);
    const command = {
      kind: "revoke",
      claimId: claim.id,
      inMs,
      note: reasonOf(exchange.request.caller, reason),
      isGone: holderIsGone,
      fence,
    } as const;
    exchange.write(command, ({ outcome, view }) => {
      if (outcome.kind !== "revoked") return exchange.problem(problemForOutcome(outcome, view));
      const exclusion = holderIsGone ? { mutualExclusion: "by fence only" } : undefined;
      exchange.respond(200, { ...claimView(outcome.claim, view), ...exclusion });
    });
  });
}

export function endHandBack(exchange: Exchange<"end-hand-back">): void {
  const given = nameParam(exchange);
  const { caller, body } = exchange.request;
  const { reason, fence } = body;
  checkPlainText("/reason", reason);
  exchange.readConfirmed((confirmed) => {
    const { state } = confirmed;
    const name = resolveResourceName(state, given);
    demandRole(caller, "operate", name);
    const barrier = findBarrier(state, name, fence);
    if (barrier === undefined) {
      for (const { grant } of state.resources.get(name)?.holders ?? [])
        if (grant?.fence === fence)
          throw invalid("/fence", "belongs to a live hold; revoke its claim instead");
      return exchange.respond(200, endedView({ name, fence, ended: false }, confirmed));
    }
    // The message omits the other names, which the caller may not be allowed to read.
    if (!barrier.resources.every(({ resource }) => hasRole(caller, "operate", resource.name)))
      return exchange.reject(
        "forbidden",
        "The hold includes other resources, and you need the operate role for all of them.",
      );
    exchange.write(
      { kind: "end-hand-back", name, fence, note: reasonOf(caller, reason) },
      ({ outcome, view }) =>
        exchange.respond(200, endedView({ name, fence, ended: outcome.kind === "hand-back-ended" }, view)),
    );
  });
}

function endedView(
  result: Pick<EndedHandBackView, "name" | "fence" | "ended">,
  { state, clusterTimeMs, revision }: View,
): EndedHandBackView {
  const { delayUntil = 0 } = findBarrier(state, result.name, result.fence) ?? {};
  const delayMs = Math.max(0, delayUntil - clusterTimeMs);
  return { ...result, delayMs, revision, ...(result.ended && { mutualExclusion: "by fence only" }) };
}
