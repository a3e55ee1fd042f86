/**
 * Runs the shipped bundle with Node.js for Windows under Wine: a development cluster, the CLI and the library.
 * `.ci/install --full` installs both. Each test continues from the one before.
 */
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { freeBase } from "../support/ports.ts";
import { root } from "../support/root.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { until } from "../support/wait.ts";
import { find } from "./programs.ts";

const node = find("node.exe");

describe.skipIf(node === undefined || find("wine") === undefined)("on Windows", () => {
  const temporary = temporaryDirectory();
  const at = (...names: readonly string[]): string => join(temporary.path, ...names);
  // Wine maps the drive Z: to the root directory.
  const cli = `Z:${join(root, "bin/holdfast.js")}`;
  const env: Record<string, string | undefined> = {
    PATH: process.env["PATH"],
    HOME: temporary.path,
    WINEPREFIX: at("wine"),
    WINEDEBUG: "-all",
    // Wine would otherwise offer to download .NET and a browser engine.
    WINEDLLOVERRIDES: "mscoree=;mshtml=",
    HOLDFAST_NODE_SNAPSHOT_EVERY_BYTES: "65536",
  };
  let port: number;
  let started = 0;

  /** Starts Node.js. `cmd` redirects its output, because handles that Wine inherits from Unix fail `fstat`. */
  function start(...words: readonly string[]): { readonly child: ChildProcess; output(): string } {
    const name = `run-${started++}`;
    const line = [`Z:${node}`.replaceAll("/", "\\"), ...words].map((word) => `"${word}"`).join(" ");
    writeFileSync(at(`${name}.cmd`), `${line} < NUL > ${name}.log 2>&1\r\nexit %ERRORLEVEL%\r\n`);
    writeFileSync(at(`${name}.log`), "");
    const child = spawn("wine", ["cmd", "/c", `${name}.cmd`], { cwd: temporary.path, env, stdio: "ignore" });
    return { child, output: () => readFileSync(at(`${name}.log`), "utf8") };
  }

  /** Runs Node.js, expects it to succeed, and returns its output. */
  async function run(...words: readonly string[]): Promise<string> {
    const { child, output } = start(...words);
    const [code] = await once(child, "exit");
    expect(code, output()).toBe(0);
    return output();
  }

  const holdfast = (line: string): Promise<string> => run(cli, ...line.split(" "));

  async function startDev(): Promise<void> {
    const { child, output } = start(cli, "dev", "--port", `${port}`, "--data", "dev", "-o", "json");
    await until(() => output().includes('"ready"') || child.exitCode !== null);
    expect(child.exitCode, output()).toBeNull();
  }

  /** Kills the processes of this test's Wine prefix, and no others. */
  function powerOff(): void {
    for (const flag of ["--kill", "--wait"]) spawnSync("wineserver", [flag], { env });
  }

  beforeAll(async () => {
    port = await freeBase();
    env["HOLDFAST_ENDPOINTS"] = [0, 1, 2].map((i) => `http://127.0.0.1:${port + i}`).join(",");
    // Node.js does not start on the version of Windows that Wine 8 reports by default.
    await once(spawn("wine", ["winecfg", "-v", "win10"], { env, stdio: "ignore" }), "exit");
    expect(await run("-p", "process.platform")).toContain("win32");
    await startDev();
  }, 600_000);

  afterAll(() => {
    powerOff();
    temporary.remove();
  });

  it("acquires and shows a lock with the CLI", async () => {
    await holdfast("acquire kept --as test --ttl 1h --timeout 2m");

    expect(JSON.parse(await holdfast("show kept -o json --timeout 2m"))).toMatchObject({ state: "held" });
  });

  it("excludes concurrent callers of the library", async () => {
    writeFileSync(
      at("count.mjs"),
      `import { createHoldfast } from "file:///Z:${join(root, "lib/index.js")}";
      const holdfast = createHoldfast({ ttlMs: 120_000, timeoutMs: 120_000 });
      let count = 0;
      const add = async (lock) => {
        const seen = count;
        await lock.write("x".repeat(3_000));
        count = seen + 1;
      };
      await Promise.all(Array.from({ length: 60 }, () => holdfast.withLock("counter", add)));
      await holdfast.close();
      console.log(count);`,
    );

    expect((await run("count.mjs")).trim()).toBe("60");
  });

  it("takes snapshots, and still has its locks after all nodes were killed", async () => {
    const hasSnapshot = (id: string): boolean =>
      readdirSync(at("dev", id, "snapshots")).some((name) => name.endsWith(".snap"));
    await until(() => ["n1", "n2", "n3"].every(hasSnapshot));

    powerOff();
    await startDev();

    expect(JSON.parse(await holdfast("show kept -o json --timeout 2m"))).toMatchObject({ state: "held" });
  });

  it("writes a backup, and restores a data directory from it", async () => {
    await holdfast("cluster backup saved.backup --timeout 2m");
    await holdfast("cluster restore saved.backup --config dev/cluster.yaml --id n1 --data restored");

    expect(existsSync(at("restored"))).toBe(true);
    await holdfast("doctor restored");
  });
});
