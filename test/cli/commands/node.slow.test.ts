import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { get } from "node:http";
import { createServer, type Server } from "node:net";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { freeBase } from "../../support/ports.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { until } from "../../support/wait.ts";
import { type CliResult, endAll, isAlive, run, start, writeClusterFile } from "../process.ts";

let temporary: ReturnType<typeof temporaryDirectory>;
let base: number;
let config: string;
let data: string;

beforeEach(async () => {
  temporary = temporaryDirectory();
  base = await freeBase();
  config = writeClusterFile(temporary.path, base);
  data = join(temporary.path, "n1");
});

afterEach(async () => {
  await endAll();
  temporary.remove();
});

function nodeArgs(
  command: "init" | "server",
  { id = "n1", file = config, at = data } = {},
): readonly string[] {
  return [command, "--config", file, "--id", id, "--data", at];
}

/** Runs a command in-process, expecting it to fail at startup. */
function runExpectingFailure(args: readonly string[]): Promise<CliResult> {
  return run(args, { inProcess: true });
}

function expectFailure(result: CliResult, code: number, ...patterns: readonly RegExp[]): void {
  expect({ code: result.code, stdout: result.stdout }, result.stderr).toEqual({ code, stdout: "" });
  for (const text of patterns) expect(result.stderr).toMatch(text);
  expect(result.stderr, "must not print a stack trace").not.toMatch(/\n\s+at /);
}

function listenOn(port: number): Promise<Server> {
  return new Promise((resolve) => {
    const server = createServer().listen(port, "127.0.0.1", () => resolve(server));
  });
}

describe("init", () => {
  test("creates the data directory and reports it as JSON", async () => {
    const result = await run([...nodeArgs("init"), "-o", "json"]);

    expect(result).toMatchObject({ code: 0, stderr: "" });
    expect(JSON.parse(result.stdout)).toMatchObject({ id: "n1", clusterName: "test", data });
    expect(existsSync(data)).toBe(true);
  });

  test("rejects a non-empty directory", async () => {
    mkdirSync(data);
    writeFileSync(join(data, "letter.txt"), "dear");

    expectFailure(
      await run(nodeArgs("init")),
      73,
      /is not empty: it contains letter\.txt/,
      /holdfast server/,
    );
    expect(readdirSync(data)).toEqual(["letter.txt"]);
  });

  test("rejects a node ID that is not in the cluster file, and lists the valid ones", async () => {
    expectFailure(
      await run(nodeArgs("init", { id: "n9" })),
      78,
      /n9 is not a member: pass one of n1 with --id/,
    );
    expect(existsSync(data)).toBe(false);
  });
});

describe("server", () => {
  test("runs a node with its data directory locked, and shuts down gracefully on SIGTERM but not SIGHUP", async () => {
    await run(nodeArgs("init"));
    const server = start([...nodeArgs("server"), "-o", "ndjson"]);
    await server.waitForOutput("stderr", /"event":"listening".*"timeZoneRules":"\d{4}/);
    await until(async () => (await fetch(`http://127.0.0.1:${base}/readyz`)).status === 200);
    expectFailure(await runExpectingFailure(nodeArgs("server")), 73, /is in use by another process/);

    server.child.kill("SIGHUP");
    server.child.kill("SIGTERM");
    const result = await server.ended;

    expect(result).toMatchObject({ code: 0, signal: null, stdout: "" });
    const events = result.stderr
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line) as { readonly event: string });
    expect(events.map(({ event }) => event)).toEqual(
      expect.arrayContaining(["listening", "founded", "role", "stopping", "stopped"]),
    );
  });

  test("reloads the cluster file on SIGHUP, and logs settings that need a restart", async () => {
    const file = writeClusterFile(temporary.path, base, "");
    await run(nodeArgs("init", { file }));
    const server = start([...nodeArgs("server", { file }), "-o", "ndjson"]);
    const whoami = async (): Promise<number> => (await fetch(`http://127.0.0.1:${base}/v1/whoami`)).status;
    await server.waitForOutput("stderr", /"event":"listening"/);
    await until(async () => (await whoami()) === 200);

    writeClusterFile(temporary.path, base, "security: { anonymous: none, tls: tls }\n");
    server.child.kill("SIGHUP");
    await server.waitForOutput("stderr", /"event":"restart-needed".*security\.tls/);
    expect(await whoami()).toBe(401);

    writeClusterFile(temporary.path, base, "timing: { tikMs: 1, heartbeatMs: 1s }\n");
    server.child.kill("SIGHUP");
    await server.waitForOutput(
      "stderr",
      /"event":"reload-failed".*tikMs is an unknown key[^\\]*; [^\\]*heartbeatMs/,
    );
    server.child.kill("SIGTERM");
    expect(await server.ended).toMatchObject({ code: 0 });
  });

  test("applies settings from every source, including allowed hosts, and exits with its parent process", async () => {
    const file = writeClusterFile(
      temporary.path,
      base,
      "settings: { lockDelayMs: 1000, sessions: 10, claims: 20000 }\n",
    );
    await run(nodeArgs("init", { file }));
    const args = [...nodeArgs("server", { file }), "--set", "settings.claims=30000", "--until-stdin-ends"];
    const server = start(args, {
      environment: {
        HOLDFAST_SETTINGS_SESSIONS: "11",
        HOLDFAST_SETTINGS_CLAIMS: "25000",
        HOLDFAST_SECURITY_HOSTS: "locks.example, locks.internal",
      },
    });
    let settings: unknown;
    await until(async () => {
      const response = await fetch(`http://127.0.0.1:${base}/v1/cluster`).catch(() => undefined);
      settings = response && ((await response.json()) as { readonly settings?: unknown }).settings;
      return settings !== undefined;
    });

    expect(settings).toMatchObject({
      lockDelayMs: 1000,
      sessions: 11,
      claims: 30_000,
      electionTimeoutMaxMs: 1500,
    });

    const statusTo = (host: string): Promise<number | undefined> =>
      new Promise((resolve, reject) => {
        const request = get({ host: "127.0.0.1", port: base, path: "/v1/cluster", headers: { host } });
        request.on("error", reject).on("response", (response) => resolve(response.resume().statusCode));
      });

    expect(await statusTo("locks.internal")).not.toBe(421);
    expect(await statusTo("evil.example")).toBe(421);

    // In a terminal, the node also receives SIGINT, but only its parent process should decide when the node
    // stops.
    server.child.kill("SIGINT");
    server.child.stdin?.end();

    expect(await server.ended).toMatchObject({ code: 0, signal: null });
    expect(isAlive(server.pid)).toBe(false);
  });

  test("never creates a data directory itself", async () => {
    expectFailure(
      await runExpectingFailure(nodeArgs("server")),
      73,
      /data directory .* does not exist/,
      /holdfast init/,
    );
    expect(existsSync(data)).toBe(false);
  });

  test("rejects a data directory that belongs to another node or cluster", async () => {
    const two = join(temporary.path, "two.yaml");
    const members = ["n1", "n2"].map(
      (id, i) => `  - { id: ${id}, peer: 127.0.0.1:${base + 10 + i}, http: 127.0.0.1:${base + i} }`,
    );
    writeFileSync(two, `clusterName: test\nmembers:\n${members.join("\n")}\n`);
    const other = join(temporary.path, "other.yaml");
    writeFileSync(other, `clusterName: other\nmembers:\n${members.join("\n")}\n`);
    await run(nodeArgs("init"));

    const [node, cluster] = await Promise.all([
      runExpectingFailure(nodeArgs("server", { id: "n2", file: two })),
      runExpectingFailure(nodeArgs("server", { file: other })),
    ]);

    expectFailure(node, 78, /belongs to node n1, not n2/, /--id/);
    expectFailure(cluster, 78, /belongs to cluster test, not other/);
  });

  test.each([
    ["peers", 10, /cannot listen for peers on 127\.0\.0\.1:\d+: the port is in use/],
    ["clients", 0, /in use/],
  ])("exits with 71 if the port for %s is in use", async (_purpose, offset, text) => {
    await run(nodeArgs("init"));
    const portOwner = await listenOn(base + offset);

    const result = await runExpectingFailure(nodeArgs("server"));
    portOwner.close();

    expectFailure(result, 71, text, new RegExp(String(base + offset)));
  });

  test("reports every error in the cluster file with its location, as text and as JSON", async () => {
    const file = writeClusterFile(temporary.path, base, "timing: { tikMs: 1, heartbeatMs: 1s }\n");
    const [text, json] = await Promise.all([
      runExpectingFailure(nodeArgs("server", { file })),
      runExpectingFailure([...nodeArgs("server", { file }), "-o", "json"]),
    ]);

    expectFailure(
      text,
      78,
      /cluster\.yaml:4:11: timing\.tikMs is an unknown key/,
      /cluster\.yaml:4:34: .* use 1000/,
    );
    expect(json.code).toBe(78);
    expect(JSON.parse(json.stderr)).toMatchObject({
      code: "configuration",
      exitCode: 78,
      problems: [
        { origin: { kind: "file", file, line: 4, column: 11 }, path: "timing.tikMs" },
        { origin: { line: 4, column: 34 }, path: "timing.heartbeatMs" },
      ],
    });
  });

  test("rejects a public listen address by default, and accepts it with a warning if security.open is set", async () => {
    const open = `listen: { http: "0.0.0.0:${base}" }\n`;
    const shut = writeClusterFile(temporary.path, base, open);
    expectFailure(
      await run(nodeArgs("init", { file: shut })),
      78,
      /cluster\.yaml:4:17: listen\.http .* open: true/,
    );

    const wide = writeClusterFile(temporary.path, base, `${open}security: { open: true }\n`);
    const result = await run(nodeArgs("init", { file: wide }));

    expect(result.code).toBe(0);
    expect(result.stderr).toMatch(/warning: security\.open is true: 0\.0\.0\.0:\d+ can be reached/);
  });

  test("exits with 78 if the cluster file does not exist", async () => {
    expectFailure(
      await runExpectingFailure(nodeArgs("server", { file: "nowhere.yaml" })),
      78,
      /^nowhere\.yaml: .*no such file/,
    );
  });
});

describe("config check", () => {
  test("exits with 0 for a valid file, and with 78 and a list of errors for an invalid one", async () => {
    const right = await run(["config", "check", config]);
    const wrong = await run(["config", "check", config, "--set", "timing.tickMs=x", "-o", "json"]);

    expect(right).toMatchObject({ code: 0, stdout: `${config} is valid: cluster test, members n1\n` });
    expect(wrong.code).toBe(78);
    expect(JSON.parse(wrong.stdout)).toMatchObject({
      file: config,
      valid: false,
      problems: [{ kind: "flag", path: "timing.tickMs" }],
    });
  });
  test("warns about missing or unusable certificates", async () => {
    const folder = join(temporary.path, "tls");
    const flags = ["--set", `security.tls=${folder}`, "-o", "json"];
    const warnings = async (): Promise<readonly string[]> =>
      (JSON.parse((await run(["config", "check", config, ...flags])).stdout) as { warnings: string[] })
        .warnings;

    expect(await warnings()).toEqual([expect.stringContaining("no member certificates: create them with")]);
    mkdirSync(join(folder, "n1"), { recursive: true });
    expect(await warnings()).toEqual([expect.stringMatching(/ca\.crt .*Regenerate it with/)]);
    expect((await run(["cert", "--config", config, "--to", folder])).code).toBe(0);
    expect(await warnings()).toEqual([]);
    const moved = join(temporary.path, "moved.yaml");
    writeFileSync(moved, readFileSync(config, "utf8").replaceAll("127.0.0.1", "127.0.0.9"));
    expect((await run(["config", "check", moved, ...flags])).stdout).toContain(
      "clients that connect to 127.0.0.9",
    );
  });
});
