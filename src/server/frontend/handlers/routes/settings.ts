/**
 * /v1/cluster/settings: gets the replicated settings, or changes several of them atomically. A change does
 * not affect existing sessions and claims, which keep the values that they were granted under the old
 * settings.
 */
import { isSettingName, settingBounds, settingNames } from "../../../../core/locks/settings.ts";
import type { Exchange } from "../exchange.ts";
import { problemForOutcome } from "../render/outcomes.ts";
import { invalid } from "../render/problems.ts";

export function getSettings(exchange: Exchange<"get-settings">): void {
  exchange.read(
    ({ state, revision }) => {
      if (state.settings === undefined)
        exchange.problem(problemForOutcome({ kind: "not-founded" }, exchange.node.staleView()));
      else exchange.respond(200, { settings: { ...state.settings }, revision });
    },
    ({ state }) => state.settings !== undefined,
  );
}

export function putSettings(exchange: Exchange<"put-settings">): void {
  const changes = Object.entries(exchange.request.body).map(([name, value]) => {
    if (!isSettingName(name))
      throw invalid(`/${name}`, `is not a setting. Valid settings: ${settingNames.join(", ")}`);
    const { min, max } = settingBounds[name];
    if (value < min || value > max) throw invalid(`/${name}`, `must be between ${min} and ${max}`);
    return [name, value + 0] as const;
  });
  exchange.write({ kind: "set-settings", changes }, ({ outcome, revision, view }) => {
    if (outcome.kind === "settings") exchange.respond(200, { settings: { ...outcome.settings }, revision });
    else exchange.problem(problemForOutcome(outcome, view));
  });
}
