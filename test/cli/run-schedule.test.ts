/** Tests the default time zone of `holdfast run --schedule`. */
import { afterEach, expect, test, vi } from "vitest";
import { processHost } from "../../src/cli/run/host.ts";
import type { RunOptions } from "../../src/cli/run/plan.ts";
import { scheduledRunOf } from "../../src/cli/run/schedule.ts";

afterEach(() => void vi.unstubAllEnvs());

async function zoneWith(variable: string, options: Partial<RunOptions> = {}): Promise<string | undefined> {
  vi.stubEnv("TZ", variable);
  return (await scheduledRunOf({ schedule: "0 3 * * *", ...options } as RunOptions, processHost))?.schedule
    .timeZone;
}

test.each(["CET-1CEST", "CET-1CEST,M3.5.0,M10.5.0/3", "<+03>-3"])(
  "TZ=%s requires --time-zone",
  async (rule) => {
    await expect(zoneWith(rule)).rejects.toThrow("this host's time zone is unknown, so --time-zone");
    expect(await zoneWith(rule, { timeZone: "Europe/Paris" })).toBe("Europe/Paris");
  },
);

test.each([
  [":Europe/Berlin", "Europe/Berlin"],
  [":posix/Etc/GMT-10", "Etc/GMT-10"],
])("TZ=%s names %s", async (variable, zone) => {
  expect(await zoneWith(variable)).toBe(zone);
});
