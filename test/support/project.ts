/** The vitest settings that all suites share. Importing this module builds `src/`. */
import { execFileSync } from "node:child_process";
import { dirname, join, relative, resolve } from "node:path";
import type { Plugin, TestUserConfig, ViteUserConfig } from "vitest/config";
import { root } from "./root.ts";
import { suites } from "./suites.ts";

// `.ci/run` builds once for all stages.
if (!process.env["TEST_BUILT"])
  execFileSync(process.execPath, ["build.mjs"], { cwd: root, stdio: "inherit" });

/**
 * Redirects imports from `src/` to the freshly built modules in `dist/`, the same code that the CLI runs.
 * Node loads them natively, because transforming each module and calling between transformed modules took a
 * third of the unit test time.
 */
const built: Plugin = {
  name: "built",
  enforce: "pre",
  resolveId(source, importer) {
    if (!source.endsWith(".ts") || importer === undefined) return undefined;
    const path = relative(join(root, "src"), resolve(dirname(importer), source));
    return path.startsWith("..") ? undefined : join(root, "dist", path.replace(/\.ts$/, ".js"));
  },
};

/** For docs/examples, which import the package by name, as users do. */
const alias = {
  "holdfast/fencing": join(root, "dist/fencing.js"),
  "holdfast/testing": join(root, "dist/testing.js"),
  holdfast: join(root, "dist/index.js"),
};

export function projectOf(name: keyof typeof suites, overrides: TestUserConfig = {}): ViteUserConfig {
  return {
    plugins: [built],
    resolve: { alias },
    test: {
      name,
      ...suites[name],
      pool: "forks",
      // Workers keep their module cache between files, so a test must clean up any module state that it changes.
      isolate: false,
      server: { deps: { external: [/\/dist\//] } },
      setupFiles: ["./test/support/setup.ts"],
      // Node.js 20 parses these certificates at startup, which can double the startup time of every process
      // that a test spawns. The tests connect only to loopback addresses, with their own CAs.
      env: { NODE_EXTRA_CA_CERTS: "" },
      // The timeouts only detect hangs, because a shared machine can be several times slower than usual.
      expect: { poll: { timeout: 60_000 } },
      testTimeout: 600_000,
      hookTimeout: 180_000,
      ...overrides,
    },
  };
}
