/**
 * Secures a running cluster: enables TLS node by node, rotates the CA, then requires tokens. Clients keep
 * their locks throughout.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { createHoldfast } from "../../src/index.ts";
import { run } from "../cli/process.ts";
import { hasPython, Program } from "../clients/python/python-program.ts";
import { Cluster, eventually } from "../support/cluster.ts";
import { pause } from "../support/wait.ts";

/** Holds a lock until stdin closes, then acquires another one. */
const holder = `
import sys
from holdfast import Holdfast
with Holdfast() as h, h.lock("python/kept") as lock:
    print("held")
    sys.stdin.read()
    with h.lock("python/other"):
        lock.check()
print("kept")`;

let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start();
});

afterAll(() => cluster.destroy());

function writeSecurity(security: string): void {
  const text = readFileSync(cluster.configPath, "utf8");
  writeFileSync(cluster.configPath, text.replace(/^(# )?security: .*$/m, `security: ${security}`));
}

it("securing a running cluster causes no lock loss and requires no client restart", async () => {
  const { code, stderr } = await run(["cert", "--config", cluster.configPath]);
  expect([code, stderr]).toEqual([0, ""]);
  const tls = join(cluster.directory, "tls");
  const secureUrls = cluster.urls.map((url) => url.replace("http:", "https:"));
  const holdfast = createHoldfast({
    endpoints: [...cluster.urls, ...secureUrls],
    ca: join(tls, "ca.crt"),
    token: readFileSync(join(tls, "admin.token"), "utf8").trim(),
  });
  const kept = await holdfast.lock("kept");
  let isDone = false;
  let rounds = 0;
  let longestMs = 0;
  const busy = (async () => {
    while (!isDone) {
      const startMs = performance.now();
      await holdfast.withLock("hot", () => undefined);
      longestMs = Math.max(longestMs, performance.now() - startMs);
      rounds++;
      await pause(20);
    }
  })();

  writeSecurity("{ tls: tls, plain: true, anonymous: admin }");
  for (const node of cluster.nodes) {
    await node.stop();
    node.start();
    await cluster.ready(node);
  }
  const changing = rounds;
  const access = ["--endpoint", secureUrls.join(), "--ca", join(tls, "ca.crt")];
  const asAdmin = [...access, "--token-file", join(tls, "admin.token")];
  const pythonToken = join(cluster.directory, "python.token");
  const token = (...args: readonly string[]) =>
    run(["token", "set", "python", ...args, "--to", pythonToken, ...asAdmin]);
  expect((await token("acquire:python/")).code).toBe(0);
  const python = hasPython
    ? new Program(["-c", holder], {
        HOLDFAST_ENDPOINTS: secureUrls.join(),
        HOLDFAST_CA: join(tls, "ca.crt"),
        HOLDFAST_TOKEN_FILE: pythonToken,
      })
    : undefined;
  await python?.waitForOutput("held");
  for (let step = 1; step <= 3; step++) {
    const rotated = await run(["cert", "--config", cluster.configPath, "--rotate", "-o", "json"]);
    expect([rotated.code, JSON.parse(rotated.stdout).rotation]).toEqual([0, expect.any(String)]);
    for (const node of cluster.nodes) {
      const isReloaded = async (): Promise<boolean> => node.stderr.split(" tls-renewed ").length > step;
      node.signal("SIGHUP");
      await eventually(
        isReloaded,
        () => `${node.id} has not reloaded its certificates for rotation step ${step}`,
      );
    }
  }
  expect((await token("--new-secret")).code).toBe(0);
  writeSecurity("{ tls: tls }");
  for (const node of cluster.nodes) node.signal("SIGHUP");
  const requiresTls = async (url: string): Promise<boolean> =>
    (await fetch(`${url}/v1/cluster`)).status === 426;
  for (const url of cluster.urls)
    await eventually(
      () => requiresTls(url),
      () => `${url} still accepts plain HTTP`,
    );
  const roundsAtLockdown = rounds;
  await eventually(
    async () => rounds > roundsAtLockdown + 20,
    () => "the client is not making progress",
  );
  isDone = true;
  await busy;

  python?.stop();
  expect([await python?.ended, python?.output]).toEqual(
    hasPython ? [0, "held\nkept\n"] : [undefined, undefined],
  );
  expect(kept.state).toBe("healthy");
  expect(changing).toBeGreaterThan(0);
  await kept.release();
  await holdfast.close();
  console.log(`secured under load: ${rounds} locks acquired, the slowest in ${Math.round(longestMs)} ms`);
});
