import type { TestUserConfig, ViteUserConfig } from "vitest/config";
import base from "../../vitest.config.ts";

/** Returns a configuration for a suite outside `npm test`, with the settings of the system tests. */
export function systemProjectWith(overrides: TestUserConfig): ViteUserConfig {
  const [, system] = base.test?.projects ?? [];
  if (typeof system !== "object" || !("test" in system))
    throw new Error("vitest.config.ts has no project for system tests");
  return { ...system, test: { ...system.test, exclude: [], ...overrides } };
}
