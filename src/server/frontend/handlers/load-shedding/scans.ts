/** Runs scans of all locks or sessions in time slices (`slice-scheduler.ts`). */
import type { Scan } from "../../../../base/scan.ts";
import type { View } from "../../../node/contract.ts";
import { realmOfCaller } from "../../listener/fair-share.ts";
import type { Exchange } from "../exchange.ts";
import { tooManyPending } from "../render/problems.ts";

/**
 * Scans the state after a read that produced `view`, and then calls `finish` with the result. If that takes a
 * single, immediate step, `finish` receives `view`. Otherwise it receives the state at the time it runs, which
 * is at least as recent.
 */
export function scheduleScan<Result>(
  exchange: Exchange,
  view: View,
  start: (view: View) => Scan<Result>,
  finish: (result: Result, view: View) => void,
): void {
  const { connection, context, request } = exchange;
  // Limit the queued scans per connection, because they delay other callers.
  if (connection.searches >= context.limits.requestsPerConnection) return exchange.problem(tooManyPending);
  connection.searches++;
  let unchanged: View | undefined = view;
  let running: { readonly scan: Scan<Result | undefined>; readonly state: View["state"] } | undefined;
  const latestView = (): View => unchanged ?? exchange.latestView();
  const step = (): boolean => {
    // Start over if a snapshot has replaced the state.
    if (running?.state !== exchange.node.staleView().state) {
      running?.scan.return(undefined);
      const first = latestView();
      running = { scan: start(first), state: first.state };
    }
    const next = running.scan.next();
    if (next.done !== true) return true;
    const respond = (): void => finish(next.value as Result, latestView());
    exchange.onWithheld(respond);
    respond();
    return false;
  };
  context.scans.submit(realmOfCaller(request.caller), (done) => {
    let hasMore = false;
    exchange.guard(() => {
      hasMore = !exchange.isOver && step();
    });
    if (!hasMore) {
      running?.scan.return(undefined);
      connection.searches--;
    }
    done(hasMore);
  });
  unchanged = undefined;
}
