/** Evaluates alerting rules with promtool, on the series in `alerts.test.yaml`. */
import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";
import { find } from "./programs.ts";

const promtool = find("promtool");

it.skipIf(promtool === undefined)("the alerts fire and clear as the rule tests expect", () => {
  const cases = fileURLToPath(new URL("./alerts.test.yaml", import.meta.url));

  const { status, stdout, stderr } = spawnSync(promtool as string, ["test", "rules", cases], {
    encoding: "utf8",
  });

  expect([status, stdout], stderr).toEqual([0, expect.stringContaining("SUCCESS")]);
});
