/**
 * Vitest's V8 coverage provider, adapted to modules that Node loads natively from `dist/`. The original applies V8's
 * offsets to Vite's transformation of each module, which never ran, and so attributes counts to the wrong lines.
 */
import { readFileSync } from "node:fs";
import v8 from "@vitest/coverage-v8";

// oxlint-disable-next-line import/no-default-export -- vitest requires it
export default {
  ...v8,
  async getProvider() {
    const provider = await v8.getProvider();
    provider.transformFile = async (path) => ({
      code: readFileSync(path, "utf8"),
      map: JSON.parse(readFileSync(`${path}.map`, "utf8")),
    });
    return provider;
  },
};
