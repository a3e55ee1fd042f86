/**
 * Tests the library bundled into a single file, as is common for serverless functions and containers. Some
 * bundlers, including esbuild (used by most Lambda tooling), leave `import.meta` empty in CommonJS output. A
 * bundle never has access to the library's other files.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { build } from "vite";
import { afterAll, describe, expect, it, onTestFinished, vi } from "vitest";
import type * as Fencing from "../../../../src/fencing.ts";
import type * as Library from "../../../../src/index.ts";
import type * as Testing from "../../../../src/testing.ts";
import { ClientProxy } from "../../../conformance/proxy.ts";
import { root } from "../../../support/root.ts";
import { withServerForEach } from "./server.ts";

const setup = withServerForEach();
const folder = mkdtempSync(join(tmpdir(), "holdfast-bundle-"));

afterAll(() => rmSync(folder, { recursive: true, force: true }));

describe.each(["cjs", "esm"] as const)("the library bundled as %s", (format) => {
  async function load<T>(entry: string): Promise<T> {
    await build({
      configFile: false,
      logLevel: "error",
      ...(format === "cjs" ? { define: { "import.meta": "{}" } } : {}),
      ssr: { noExternal: true },
      build: {
        ssr: join(root, `lib/${entry}.js`),
        outDir: folder,
        emptyOutDir: false,
        rolldownOptions: {
          output: { format, entryFileNames: `${entry}.${format === "cjs" ? "cjs" : "mjs"}` },
        },
      },
    });
    if (format === "cjs") return createRequire(import.meta.url)(join(folder, `${entry}.cjs`)) as T;
    return (await import(pathToFileURL(join(folder, `${entry}.mjs`)).href)) as T;
  }

  it("acquires a lock over a WebSocket, and reports that it has no renewal thread", async () => {
    const { createHoldfast } = await load<typeof Library>("index");
    const proxy = await ClientProxy.start([setup.server.url]);
    onTestFinished(() => proxy.close());
    const warning = vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);
    onTestFinished(() => warning.mockRestore());
    const first = proxy.response(/^HTTP/);
    const holdfast = createHoldfast({ endpoints: [proxy.urlOf(setup.server.url)] });

    expect(await holdfast.withLock("bundled", ({ state }) => state)).toBe("healthy");
    expect(await first).toMatch(/^HTTP\/1.1 101/);
    expect(warning.mock.calls).toEqual([[expect.any(String), "HoldfastWarning"]]);

    await holdfast.close();
  });

  it("provides a working fence guard and test cluster", async () => {
    const { createFenceGuard, createMemoryFenceStore } = await load<typeof Fencing>("fencing");
    const { createTestCluster } = await load<typeof Testing>("testing");
    const cluster = await createTestCluster();

    const { fence } = await cluster.connect().lock("bundled");

    expect(
      await createFenceGuard({ store: createMemoryFenceStore() }).use("bundled", { fence }, () => "used"),
    ).toBe("used");
  });
});
