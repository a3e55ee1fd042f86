import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test, vi } from "vitest";
import { nextCommands } from "../../../src/cli/commands/dev.ts";
import { freeBase } from "../../support/ports.ts";
import { program } from "../../support/root.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { until } from "../../support/wait.ts";
import {
  type CliResult,
  commandLine,
  endAll,
  isAlive,
  type RunningProcess,
  run,
  start,
  startFile,
} from "../process.ts";

let temporary: ReturnType<typeof temporaryDirectory>;
let base: number;
let data: string;
/** A dev cluster shared by several tests. */
let shared: RunningProcess | undefined;

beforeEach(async () => {
  temporary = temporaryDirectory();
  base = await freeBase();
  data = join(temporary.path, "dev");
});

afterEach(async () => {
  await endAll(shared);
  temporary.remove();
});

interface Ready {
  readonly leader: string;
  readonly endpoints: readonly string[];
  readonly nodes: readonly {
    readonly id: string;
    readonly role: string;
    readonly http: string;
    readonly pid: number;
  }[];
}

function eventsOf(dev: RunningProcess, name: string): readonly Record<string, unknown>[] {
  const lines = dev.stdout().split("\n").slice(0, -1);
  return lines
    .map((line) => JSON.parse(line) as Record<string, unknown>)
    .filter(({ event }) => event === name);
}

async function readyOf(dev: RunningProcess): Promise<Ready> {
  await dev.waitForOutput("stdout", /"event":"ready".*\n/);
  return eventsOf(dev, "ready")[0] as unknown as Ready;
}

function environmentOf({ endpoints }: Ready): { readonly environment: Readonly<Record<string, string>> } {
  return { environment: { HOLDFAST_ENDPOINTS: endpoints.join(",") } };
}

function json(text: string): Record<string, unknown> {
  return JSON.parse(text) as Record<string, unknown>;
}

describe("`holdfast dev` with one node", () => {
  let ready: Ready;
  let options: ReturnType<typeof environmentOf>;
  let args: readonly string[];
  const directory = temporaryDirectory();
  const dataPath = join(directory.path, "dev");

  beforeAll(async () => {
    args = ["dev", "-o", "json", "--data", dataPath, "--port", String(await freeBase())];
    await startDev("--nodes", "1");
  });

  async function startDev(...more: readonly string[]): Promise<RunningProcess> {
    shared = start([...args, ...more]);
    ready = await readyOf(shared);
    options = environmentOf(ready);
    return shared;
  }

  /** Acquires the lock in a session that is never renewed. */
  async function hold(lock: string, ttlMs = 60_000): Promise<void> {
    const sessionId = randomBytes(16).toString("hex");
    for (const [path, body] of [
      ["sessions", { sessionId, ttlMs, label: "first" }],
      [`locks/${lock}:acquire`, { sessionId }],
    ] as const) {
      const response = await fetch(`${ready.endpoints[0]}/v1/${path}`, {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: JSON.stringify(body),
      });
      expect(response.ok, await response.text()).toBe(true);
    }
  }

  /**
   * Runs an `acquire` that is expected to fail. A failed `acquire` has nothing to clean up, so it can run
   * in-process.
   */
  function acquireInProcess(...args: readonly string[]): Promise<CliResult> {
    const ttl = args.includes("--session") ? [] : ["--ttl", "1m"];
    return run(["acquire", ...ttl, ...args], { ...options, inProcess: true });
  }

  afterAll(async () => {
    shared = undefined;
    await endAll();
    directory.remove();
  });

  async function sessionCount(): Promise<number> {
    return (await run(["session", "ls", "-o", "ndjson"], options)).stdout.split("\n").length - 1;
  }

  test("serves every command, with both human-readable and JSON output", async () => {
    const file = join(temporary.path, "claim");
    const acquired = await run(
      ["acquire", "a/b", "--claim-file", file, "--label", "me", "--ttl", "1m"],
      options,
    );
    expect(acquired).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(
        /^lock +a\/b\nmode +exclusive\nclaim +\w+_1\nfence +\d+\nsequencer +hf1\.\S+\n$/,
      ),
    });
    expect(acquired.stderr).toMatch(/this claim is not being renewed: it is valid for another 5\ds/);
    expect(acquired.stderr).toContain(`holdfast release --claim-file '${file}'`);
    const { claimId, sessionId } = json(readFileSync(file, "utf8"));
    expect(acquired.stdout).not.toContain(String(sessionId));

    const [tried, triedJson, shown, listed, listedJson, sessions, status] = await Promise.all([
      run(["try", "a/b"], options),
      run(["try", "a/b", "-o", "json"], options),
      run(["show", "a/b"], options),
      run(["ls"], options),
      run(["ls", "a", "-o", "ndjson"], options),
      run(["session", "ls"], options),
      run(["cluster", "status", "-o", "json"], options),
    ]);
    expect(tried).toMatchObject({
      code: 75,
      stdout: expect.stringMatching(/^a\/b is held by me \(session \w{16}\) for /),
    });
    expect(triedJson.code).toBe(75);
    expect(json(triedJson.stdout)).toMatchObject({
      lock: "a/b",
      state: "held",
      holders: [{ claimId, label: "me" }],
    });
    expect(shown.stdout).toMatch(/state +held/);
    expect(shown.stdout).toContain(String(claimId));
    expect(listed.stdout.split("\t").slice(0, 3)).toEqual(["a/b", "held", "me"]);
    expect(json(listedJson.stdout)).toMatchObject({ lock: "a/b" });
    expect(sessions.stdout).toMatch(/^\w{16}\tme\t1m\t/);
    expect(json(status.stdout)).toMatchObject({ leader: "n1", counts: { claimsHeld: 1 } });
    for (const { stdout } of [shown, listed, sessions, status])
      expect(stdout).not.toContain(String(sessionId));

    const body = await (await fetch(`${ready.endpoints[0]}/v1/locks/a%2Fb`)).text();
    expect(Object.keys(json(triedJson.stdout))).toEqual(Object.keys(json(body)));

    const released = await run(["release", "--claim-file", file], options);
    expect(released).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/ended \(released\)/),
      stderr: "",
    });
    expect(existsSync(file)).toBe(false);
    expect(await run(["try", "a/b"], options)).toMatchObject({ code: 0, stdout: "a/b is free\n" });
    expect((await run(["session", "ls"], options)).stdout).toBe("");
  });

  test.each([[[]], [["--as", "me"]], [["--max-hold", "1h"]]])(
    "rejects an acquire that nothing renews, with %j and no --ttl",
    async (flags) => {
      const result = await run(["acquire", "lapsing", ...flags], { ...options, inProcess: true });

      expect(result).toMatchObject({ code: 64, stdout: "" });
      expect((await run(["try", "lapsing"], options)).code).toBe(0);
    },
  );

  test("makes acquire --keep fail without a grant if stdin is at EOF", async () => {
    const before = await sessionCount();

    const { code, stdout, stderr } = await run(["acquire", "closed-stdin", "--keep"], options);

    expect({ code, stdout }).toEqual({ code: 64, stdout: "" });
    expect(stderr).toMatchInlineSnapshot(`
      "holdfast: closed-stdin was not acquired: stdin is closed, so --keep would release it immediately
      Keep stdin open, or add </dev/null to hold the lock until a signal.
      "
    `);
    expect(await sessionCount()).toBe(before);
  });

  test.each(["text", "json"])("keeps the session ID out of acquire's %s output", async (format) => {
    const environment = { ...options.environment, TMPDIR: temporary.path };

    const { stdout, stderr } = await run(["acquire", "s", "--ttl", "1m", "-o", format], { environment });

    const [, file = ""] = /holdfast release --claim-file '([^']+)'/.exec(stderr) ?? [];
    expect(stdout + stderr).not.toContain(json(readFileSync(file, "utf8"))["sessionId"]);
    expect(statSync(file).mode & 0o777).toBe(0o600);
    expect(await run(["release", "--claim-file", file], options)).toMatchObject({ code: 0 });
    expect((await run(["try", "s"], options)).code).toBe(0);
  });

  test("lets acquire succeed without a writable temporary directory", async () => {
    const environment = { ...options.environment, TMPDIR: join(temporary.path, "missing") };

    const { code, stderr } = await run(["acquire", "t", "--ttl", "1m", "-o", "json"], { environment });

    expect(code).toBe(0);
    expect(Object.keys(json(stderr))).toEqual(["event", "leftMs", "claimId", "text"]);
  });

  test("makes `acquire -n` and `acquire -w` exit with 75 and report the holder if the lock is held", async () => {
    const before = await sessionCount();
    await hold("x");

    const [tried, waited, asJson] = await Promise.all([
      acquireInProcess("x", "-n"),
      acquireInProcess("x", "-w", "300ms"),
      acquireInProcess("x", "-n", "-o", "json"),
    ]);

    expect(tried).toMatchObject({ code: 75, stdout: "", stderr: expect.stringMatching(/held by first/) });
    expect(waited).toMatchObject({ code: 75, stdout: "" });
    expect(asJson).toMatchObject({ code: 75, stdout: "" });
    expect(json(asJson.stderr)).toMatchObject({
      code: "locked",
      status: 423,
      blockedBy: [{ label: "first" }],
    });
    expect(await sessionCount()).toBe(before + 1);
  });

  test("supports standalone sessions, whose claims can be released only with the session ID", async () => {
    const created = json(
      (await run(["session", "create", "--ttl", "1m", "--label", "job", "-o", "json"], options)).stdout,
    );
    const sessionId = String(created["sessionId"]);
    const inSession = { environment: { ...options.environment, HOLDFAST_SESSION: sessionId } };
    const acquired = json(
      (await run(["acquire", "y", "--session", sessionId, "-o", "json"], options)).stdout,
    );
    const claimId = String(acquired["claimId"]);

    const shown = await run(["session", "show", String(created["sessionRef"])], options);
    expect(shown.stdout).toMatch(/label +job/);
    expect(shown.stdout).toContain(claimId);
    const otherSession = await run(["release", claimId, "--session", "f".repeat(32)], options);
    expect([1, 77]).toContain(otherSession.code);
    expect(await run(["release", claimId], inSession)).toMatchObject({ code: 0 });
    expect(await run(["release", claimId], inSession)).toMatchObject({ code: 0 });
    expect(await run(["session", "close"], inSession)).toMatchObject({ code: 0 });
    expect(await run(["session", "close", sessionId], options)).toMatchObject({ code: 0 });
    expect((await run(["session", "close", "f".repeat(32)], options)).code).toBe(1);
    expect((await run(["session", "show", sessionId], options)).code).toBe(1);
    expect(await acquireInProcess("y", "--session", sessionId)).toMatchObject({
      code: 1,
      stdout: "",
    });
  });

  test("never lets acquire overwrite a claim file or leave one behind after a failure", async () => {
    const file = join(temporary.path, "claim");
    writeFileSync(file, "of another claim");
    await hold("z");

    expect((await acquireInProcess("other", "--claim-file", file)).code).toBe(73);
    expect(readFileSync(file, "utf8")).toBe("of another claim");
    const second = join(temporary.path, "second");
    expect((await acquireInProcess("z", "-n", "--claim-file", second)).code).toBe(75);
    expect(existsSync(second)).toBe(false);
    expect((await run(["try", "other"], options)).code).toBe(0);
  });

  test("makes `release` delete the claim file, exiting with 90 if the lock was lost and 0 if the session was closed", async () => {
    const lost = join(temporary.path, "lost");
    const closed = join(temporary.path, "closed");
    await Promise.all([
      run(["acquire", "lost", "--claim-file", lost, "--ttl", "2s", "--lock-delay", "1m"], options),
      run(["acquire", "closed", "--claim-file", closed, "--ttl", "1m"], options),
    ]);
    await run(["session", "close", String(json(readFileSync(closed, "utf8"))["sessionId"])], options);
    await until(async () => {
      const { stdout } = await run(["try", "lost", "-o", "json"], options);
      return json(stdout)["state"] === "delayed";
    });

    const [afterLoss, afterClose] = await Promise.all([
      run(["release", "--claim-file", lost], options),
      run(["release", "--claim-file", closed], options),
    ]);

    expect(afterLoss).toMatchObject({ code: 90, stdout: "" });
    expect(afterClose).toMatchObject({ code: 0, stdout: expect.stringMatching(/session-closed/) });
    expect(existsSync(lost)).toBe(false);
    expect(existsSync(closed)).toBe(false);
    expect((await acquireInProcess("lost", "-n")).stderr).toMatch(/\(lock-delay\)\n {2}available in/);
  });

  test("lets acquire --keep hold the lock until SIGTERM, SIGINT or EOF on stdin", async () => {
    const before = await sessionCount();
    let holder = start(["acquire", "k", "--keep"], options);
    await holder.waitForOutput("stdout", /fence/);
    for (const signal of ["SIGTERM", "SIGINT"] as const) {
      const waiter = start(["acquire", "k", "--keep"], options);
      await waiter.waitForOutput("stderr", /waiting for k at position 1, held by /);

      holder.child.kill(signal);
      await waiter.waitForOutput("stdout", /fence/);

      expect(await holder.ended).toMatchObject(releasedCleanly);
      holder = waiter;
    }

    holder.child.stdin?.end();

    expect(await holder.ended).toMatchObject(releasedCleanly);
    expect(await sessionCount()).toBe(before);
  });

  const releasedCleanly = { code: 0, signal: null, stderr: expect.stringMatching(/released k/) };

  test("makes acquire --keep exit with 90 when another process closes the session", async () => {
    const sessionId = json((await run(["session", "create", "--ttl", "10s", "-o", "json"], options)).stdout)[
      "sessionId"
    ];
    const borrowed = start(["acquire", "m", "--keep", "--session", String(sessionId)], options);
    await borrowed.waitForOutput("stdout", /fence/);

    await run(["session", "close", String(sessionId)], options);

    expect(await borrowed.ended).toMatchObject({ code: 90, stderr: expect.stringMatching(/m was lost/) });
  });

  test("keeps no waiter in the queue after an interrupted acquire", async () => {
    await hold("q");
    const waiter = start(["acquire", "q", "--ttl", "1m"], options);
    await waiter.waitForOutput("stderr", /waiting for q/);

    waiter.child.kill("SIGINT");

    expect(await waiter.ended).toMatchObject({ code: 130, stdout: "" });
    expect(json((await run(["show", "q", "-o", "json"], options)).stdout)).toMatchObject({ queueLength: 0 });
  });

  test("prints the default endpoints with their scheme if the environment has an access token", () => {
    const exports = () =>
      nextCommands(program, ["http://127.0.0.1:7400"]).filter((line) => /export/.test(line));
    expect(exports()).toEqual([]);

    vi.stubEnv("HOLDFAST_TOKEN", "hft_leftover");
    const lines = exports();
    vi.unstubAllEnvs();

    expect(lines).toEqual(["  export HOLDFAST_ENDPOINTS=http://127.0.0.1:7400"]);
  });

  test("prints an example command that works as pasted", async () => {
    const lines = nextCommands(program, ready.endpoints).filter((line) => line.startsWith(" "));
    const script = lines.join("\n").replace("sleep 10", "true");

    const { status, stdout, stderr } = spawnSync("sh", ["-ec", script], { encoding: "utf8" });

    expect(status, stderr).toBe(0);
    expect(stdout).toMatch(/^fencing token: \d+\n$/);
  });

  // From here on, each test continues with the data left by the previous one.
  test("rejects a data directory that is in use or was created for a different number of nodes", async () => {
    await hold("kept", 3_600_000);
    const port = String(await freeBase());

    const running = await run(["dev", "--data", dataPath, "--port", port, "--fresh"], { inProcess: true });
    shared?.child.kill("SIGINT");
    await shared?.ended;
    const more = await run(["dev", "--data", dataPath, "--nodes", "3", "--port", port], { inProcess: true });

    expect(running).toMatchObject({
      code: 73,
      stderr: expect.stringMatching(/a cluster is already running in .* \(n1\)/),
    });
    expect(more).toMatchObject({
      code: 78,
      stderr: expect.stringMatching(/contains a cluster of 1 nodes.*\n.*--fresh/),
    });
  });

  test("keeps its data across a restart, and exits when all nodes have died", async () => {
    const dev = await startDev();
    expect((await run(["try", "kept"], options)).code).toBe(75);

    for (const { pid } of ready.nodes) process.kill(pid, "SIGKILL");

    expect((await dev.ended).code).toBe(70);
    expect(eventsOf(dev, "node-down")).toHaveLength(1);
  });

  test("exits when its parent shell, spawned by npm, is killed", async () => {
    const args = ["dev", "--nodes", "1", "--port", String(base), "--data", data, "-o", "json"];
    const environment = { npm_lifecycle_event: "start" };
    const shell = startFile("sh", ["-c", `${commandLine(args)}; true`], { environment });
    const { nodes } = await readyOf(shell);

    shell.child.kill();

    await until(() => nodes.every(({ pid }) => !isAlive(pid)));
  });

  test("discards its data with --fresh, and leaves no node running after kill -9", async () => {
    const dev = await startDev("--nodes", "1", "--fresh");
    expect((await run(["try", "kept"], options)).code).toBe(0);

    dev.child.kill("SIGKILL");
    await dev.ended;
    await until(() => ready.nodes.every(({ pid }) => !isAlive(pid)));

    expect(ready.nodes).toHaveLength(1);
  });

  test("exits with 70 if a node fails to start before the cluster is bootstrapped", async () => {
    rmSync(join(dataPath, "n1", "identity.json"));

    const result = await run(args);

    expect(result.code).toBe(70);
    expect(json(result.stdout)).toMatchObject({
      event: "node-down",
      node: "n1",
      exitCode: 70,
      detail: expect.stringMatching(/damaged/),
    });
  });
});

describe("`holdfast dev` with three nodes", () => {
  test("reports and survives leader changes, and stops all nodes on SIGTERM", async () => {
    const dev = start(["dev", "--data", data, "--port", String(base), "-o", "json"]);
    const ready = await readyOf(dev);
    const options = environmentOf(ready);
    const file = join(temporary.path, "claim");
    expect(ready.nodes.map(({ id, http }) => [id, http])).toEqual(
      ["n1", "n2", "n3"].map((id, index) => [id, `http://127.0.0.1:${base + index}`]),
    );
    expect(ready.nodes.filter(({ role }) => role === "leader").map(({ id }) => id)).toEqual([ready.leader]);
    await run(["acquire", "d", "--claim-file", file, "--ttl", "5m"], options);

    const other = ready.nodes.find(({ id }) => id !== ready.leader)?.id ?? "";
    expect(await run(["cluster", "transfer-leadership", "--to", other], options)).toMatchObject({
      code: 0,
      stdout: `${other} is now the leader\n`,
    });
    expect(json((await run(["cluster", "status", "-o", "json"], options)).stdout)["leader"]).toBe(other);
    expect((await run(["cluster", "transfer-leadership", "--to", "n9"], options)).code).toBe(64);
    await until(() => eventsOf(dev, "leader").at(-1)?.["leader"] === other);

    process.kill(ready.nodes.find(({ id }) => id === other)?.pid ?? 0, "SIGKILL");
    await until(() => eventsOf(dev, "leader").at(-1)?.["leader"] !== other);

    expect(eventsOf(dev, "node-down")).toEqual([
      expect.objectContaining({ node: other, signal: "SIGKILL", killed: false }),
    ]);
    expect((await run(["try", "d"], options)).code).toBe(75);
    expect((await run(["release", "--claim-file", file], options)).code).toBe(0);

    dev.child.kill("SIGTERM");
    expect(await dev.ended).toMatchObject({ code: 0, signal: null });
    expect(ready.nodes.filter(({ pid }) => isAlive(pid))).toEqual([]);
  });
});

// Requires util-linux's `script`; the BSD version has different flags.
const hasScript =
  spawnSync("script", ["--version"], { encoding: "utf8" }).stdout?.includes("util-linux") ?? false;

test.skipIf(!hasScript)(
  "`holdfast dev` reports quorum loss once, then reports the new leader when quorum is restored",
  async () => {
    const line = `exec ${commandLine(["dev", "--data", data, "--port", String(base)])}`;
    const dev = startFile("script", ["-qefc", line, "/dev/null"], { environment: { NO_COLOR: "1" } });
    const type = (key: string) => dev.child.stdin?.write(key);
    await dev.waitForOutput("stdout", /k kills the leader/);

    type("k");
    await dev.waitForOutput("stdout", /n\d is the leader/);
    type("k");
    await dev.waitForOutput(
      "stdout",
      /quorum lost: locks cannot be acquired or renewed; press r to restart the stopped nodes/,
    );
    type("k");
    await dev.waitForOutput("stdout", /there is no leader at the moment/);
    type("r");
    await dev.waitForOutput("stdout", /restarting [^]*n\d is the leader/);
    type("q");

    expect((await dev.ended).code).toBe(0);
    expect(dev.stdout().match(/quorum lost/g)).toHaveLength(1);
  },
);

describe("`holdfast dev`", () => {
  test.each([0, 2, 10, 12])(
    "rejects a port that is in use (base port + %d) and suggests --port",
    async (offset) => {
      const portOwner = createServer();
      await new Promise<void>((resolve) => portOwner.listen(base + offset, "127.0.0.1", resolve));

      const result = await run(["dev", "--data", data, "--port", String(base)], { inProcess: true });
      portOwner.close();

      expect(result).toMatchObject({ code: 71, stdout: "" });
      expect(result.stderr).toMatch(
        new RegExp(
          `port ${base + offset} is in use by another process\nChoose other ports with --port: .holdfast dev --port \\d+`,
        ),
      );
      expect(existsSync(data)).toBe(false);
    },
  );

  test("rejects a directory that it did not create, even with --fresh", async () => {
    mkdirSync(join(data, "n1"), { recursive: true });
    writeFileSync(join(data, "cluster.yaml"), "clusterName: mine\n");

    const [plain, fresh] = await Promise.all([
      run(["dev", "--data", data, "--port", String(base)], { inProcess: true }),
      run(["dev", "--data", data, "--port", String(base), "--fresh"], { inProcess: true }),
    ]);

    for (const result of [plain, fresh]) {
      expect(result).toMatchObject({
        code: 73,
        stderr: expect.stringMatching(/was not created by `holdfast dev`\nChoose another directory/),
      });
    }
    expect(readdirSync(data).sort()).toEqual(["cluster.yaml", "n1"]);
  });
});
