/**
 * `npm run clients` runs third-party clients and tools against a cluster. These tests are not part of
 * `npm test`, because the tools must be installed first.
 */
import { defineConfig } from "vitest/config";
import base from "../../vitest.config.ts";

const [, system] = base.test?.projects ?? [];
if (typeof system !== "object" || !("test" in system))
  throw new Error("vitest.config.ts has no project for system tests");

export default defineConfig({
  ...system,
  test: {
    ...system.test,
    name: "clients",
    include: ["test/interop/**/*.test.ts"],
    exclude: [],
    reporters: ["default", "./test/support/reporter.ts"],
    globalSetup: ["./test/interop/install.ts"],
    maxWorkers: 1,
  },
});
