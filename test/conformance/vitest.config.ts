/** `npm run conformance` is not part of `npm test`, because it needs the other clients' languages. */
import { availableParallelism } from "node:os";
import { defineConfig } from "vitest/config";
import base from "../../vitest.config.ts";

const [, system] = base.test?.projects ?? [];
if (typeof system !== "object" || !("test" in system))
  throw new Error("vitest.config.ts has no project for system tests");

export default defineConfig({
  ...system,
  test: {
    ...system.test,
    name: "conformance",
    include: ["test/conformance/*.test.ts"],
    exclude: [],
    reporters: ["verbose", "./test/support/reporter.ts"],
    // Most scenarios wait for a lease to run out.
    maxConcurrency: 5 * availableParallelism(),
  },
});
