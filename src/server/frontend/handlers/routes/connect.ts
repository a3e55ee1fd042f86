/** GET /v1/connect without a WebSocket upgrade. Upgrade requests are handled in `websockets.ts`. */
import type { Exchange } from "../exchange.ts";
import type { Problem } from "../render/problems.ts";

export const upgradeRequired: Problem = {
  code: "upgrade-required",
  detail: "This endpoint accepts only WebSocket connections. Send an upgrade request.",
};

export function connect(exchange: Exchange<"connect">): void {
  const notLeading = exchange.node.notLeading();
  if (notLeading !== undefined) exchange.sendToLeader(notLeading);
  else exchange.problem(upgradeRequired);
}
