/** A node keeps verifying JWTs when its key cache, a reload or another member's message is at fault. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import { LazyIssuers } from "../../../src/server/identity/lazy-issuers.ts";
import { issuerConfig, Signer } from "../../support/jwt.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { until } from "../../support/wait.ts";

/** Resolves once the keys have been fetched from a file. `prepare` receives the path of the cache. */
async function start(prepare?: (cache: string) => void) {
  const data = temporaryDirectory();
  const file = join(data.path, "jwks.json");
  writeFileSync(file, JSON.stringify({ keys: [new Signer("a").jwk] }));
  prepare?.(join(data.path, "issuer-keys.json"));
  const [log, send] = [vi.fn(), vi.fn()];
  const issuers = new LazyIssuers(data.path, log, send);
  onTestFinished(() => issuers.close().finally(data.remove));
  await issuers.configure([{ ...issuerConfig, keys: { ...issuerConfig.keys, file } }]);
  await until(() => issuers.loaded?.statuses()[0]?.hasKeys === true);
  const warnings = () =>
    log.mock.calls.flatMap(([level, event, { text }]) => (level === "warn" ? `${event}: ${text}` : []));
  return { issuers, send, warnings };
}

it.each([
  ["is corrupt", (cache: string) => writeFileSync(cache, "{"), /^issuer-failed: ignoring /],
  ["cannot be written", (cache: string) => mkdirSync(`${cache}.tmp`), /^issuer-failed: cannot write /],
])("a key cache that %s costs only a warning", async (_what, prepare, warning) => {
  const { issuers, warnings } = await start(prepare);

  await issuers.close();

  expect(warnings()).toEqual([expect.stringMatching(warning)]);
  expect(issuers.loaded?.statuses()).toMatchObject([{ isFailing: false, hasKeys: true }]);
});

it("a request for keys is ignored unless this node trusts their issuer", async () => {
  const { issuers, send } = await start();
  send.mockClear();

  for (const issuer of ["https://other.example", issuerConfig.url])
    issuers.loaded?.handleMessage("n2@1", { kind: "keys-request", issuer, isUrgent: false });

  expect(send.mock.calls).toMatchObject([[{ kind: "keys", issuer: issuerConfig.url }, "n2@1"]]);
});

it("a reload that fails asks for a restart instead of crashing the node", async () => {
  const { issuers, warnings } = await start();
  vi.spyOn(issuers, "configure").mockRejectedValue(new Error("module not found"));

  issuers.reload([]);

  await expect.poll(warnings).toEqual([expect.stringMatching(/^restart-needed: .*module not found/)]);
});
