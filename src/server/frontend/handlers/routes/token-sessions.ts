/**
 * POST /v1/tokens/{name}:end-sessions kills all sessions opened with a token, or with earlier tokens of the
 * same name. Each session is killed by a separate log entry, so that no entry is slow to apply. The request
 * is safe to retry.
 */
import { firstToken } from "../../../../api/access.ts";
import { type Scan, scanEach } from "../../../../base/scan.ts";
import { tokenNameIn } from "../../../../core/locks/records.ts";
import type { View } from "../../../node/contract.ts";
import type { Exchange } from "../exchange.ts";
import { scheduleScan } from "../load-shedding/scans.ts";
import type { Unapplied } from "../render/outcomes.ts";
import { invalid } from "../render/problems.ts";
import { checkPlainText } from "../request/fields.ts";
import { tokenParam } from "./tokens.ts";

/** Maximum number of sessions killed per request, so that the request completes in time. */
const endedMax = 10_000;
/**
 * Maximum number of concurrent kill proposals. Kept small so that other requests do not queue behind them.
 */
const concurrentKillsMax = 100;

export function endTokenSessions(exchange: Exchange<"end-token-sessions">): void {
  const name = tokenParam(exchange);
  if (name === firstToken)
    throw invalid(
      "name",
      "must not be the initial admin token, because its sessions cannot be distinguished from those of anonymous clients",
    );
  const { reason, holderIsGone = false } = exchange.request.body;
  checkPlainText("/reason", reason);
  const kind = holderIsGone ? "kill-gone-session" : "kill-session";
  const end = (refs: readonly string[]): void =>
    endAll(exchange, refs.slice(0, endedMax), { kind, note: reason }, (ended) =>
      exchange.respond(200, { name, ended, left: Math.max(0, refs.length - endedMax) }),
    );
  exchange.readConfirmed(() =>
    scheduleScan(exchange, exchange.latestView(), ({ state }) => sessionsOf(state, name), end),
  );
}

/** Finds the refs of all live sessions opened with any token that has this name. */
function* sessionsOf({ sessions, shares }: View["state"], name: string): Scan<readonly string[]> {
  const realms = new Set([...shares.keys()].filter((realm) => tokenNameIn(realm) === name));
  const refs: string[] = [];
  if (realms.size === 0) return refs;
  yield* scanEach(
    sessions.values(),
    ({ ref, realm }) => realm !== undefined && realms.has(realm) && refs.push(ref),
  );
  return refs;
}

/**
 * Kills the sessions and calls `then` with the number killed. If a proposal is not applied, skips the
 * remaining sessions and responds with the error.
 */
function endAll(
  exchange: Exchange,
  refs: readonly string[],
  how: { readonly kind: "kill-session" | "kill-gone-session"; readonly note: string },
  then: (ended: number) => void,
): void {
  const left = refs.values();
  let inFlight = 0;
  let ended = 0;
  let failure: Unapplied | undefined;
  exchange.beginWrite();
  const endNext = (): void => {
    while (inFlight < concurrentKillsMax && failure === undefined && !exchange.isOver) {
      const { value: sessionRef } = left.next();
      if (sessionRef === undefined) break;
      inFlight++;
      exchange.node.propose({ ...how, sessionRef }, (reply) =>
        exchange.guard(() => {
          inFlight--;
          if (reply.kind !== "applied") failure = reply;
          else if (reply.outcome.kind === "session-killed") ended++;
          endNext();
        }),
      );
    }
    if (inFlight > 0 || !exchange.endWrite()) return;
    if (failure === undefined) then(ended);
    else exchange.sendUnapplied(failure);
  };
  endNext();
}
