/**
 * Tests interoperability with the official Model Context Protocol client, a Python worker pool, pre-forking
 * web servers and logrotate.
 */

import { execFile } from "node:child_process";
import { existsSync, mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { Client } from "@modelcontextprotocol/sdk/client/index.js";
import { StdioClientTransport } from "@modelcontextprotocol/sdk/client/stdio.js";
import { afterAll, afterEach, beforeAll, expect, it } from "vitest";
import { createHoldfast } from "../../src/index.ts";
import { commandLine, endAll, startFile } from "../cli/process.ts";
import { Cluster, eventually } from "../support/cluster.ts";
import { readManual } from "../support/manual.ts";
import { program, root } from "../support/root.ts";
import { find } from "./programs.ts";

const runFile = promisify(execFile);
const python = find("python3");
let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start();
});

afterEach(() => endAll());

afterAll(() => cluster.destroy());

it("the official MCP client lists the tools and acquires a lock", async () => {
  const transport = new StdioClientTransport({
    command: process.execPath,
    args: [program, "mcp"],
    env: { ...(process.env as Record<string, string>), HOLDFAST_ENDPOINTS: cluster.urls.join() },
    cwd: root,
    stderr: "ignore",
  });
  const client = new Client({ name: "clients", version: "1" });
  await client.connect(transport);
  const { tools } = await client.listTools();

  const taken = await client.callTool({
    name: "take_lock",
    arguments: { name: "clients/mcp", why: "to try it" },
  });

  expect(tools.map(({ name }) => name)).toContain("take_lock");
  expect(JSON.stringify(taken)).toContain("You now hold the lock");
  await client.close();
});

/**
 * A worker pool that uses a module-level Holdfast object. The parent acquires a lock before the workers
 * start. All workers then contend for one lock.
 */
const pool = `
import multiprocessing, sys
sys.path.insert(0, sys.argv[1])
from holdfast import Holdfast
HOLDFAST = Holdfast()
def work(i):
    with HOLDFAST.lock("clients/pool", wait=60) as lock:
        return lock.fence
if __name__ == "__main__":
    with HOLDFAST.lock("clients/parent"):
        with multiprocessing.Pool(4) as workers:
            fences = workers.map(work, range(20))
    assert len(set(fences)) == 20, fences
    with HOLDFAST.lock("clients/pool", wait=0):
        print("free")
`;

it.skipIf(python === undefined)(
  "Python multiprocessing workers take turns holding a lock, and the lock is free afterward",
  async () => {
    const env = { ...process.env, HOLDFAST_ENDPOINTS: cluster.urls.join() };
    const { stdout } = await runFile(python as string, ["-c", pool, join(root, "src/clients/python")], {
      env,
    });

    expect(stdout).toBe("free\n");
  },
);

/**
 * The workers are forked from a process that has already acquired a lock. The parent's session outlives a
 * worker crash.
 */
const app = `
import os
from holdfast import Holdfast
HOLDFAST = Holdfast(ttl=6, lock_delay=0)
with HOLDFAST.lock("clients/web") as first:
    before = first.fence
def app(environ, start_response):
    with HOLDFAST.lock("clients/web", wait=30) as lock:
        assert lock.fence > before
        if environ["PATH_INFO"] == "/crash":
            os._exit(1)
        start_response("200 OK", [("Content-Type", "text/plain")])
        return [str(lock.fence).encode()]
`;

/**
 * uWSGI forks from C, without notifying Python. Without `--die-on-term`, SIGTERM only restarts its workers.
 */
const servers = [
  {
    name: "gunicorn",
    words: "--preload --workers 4 --bind 127.0.0.1:0 web:app",
    listens: /Listening at: http:\/\/(\S+)/,
  },
  {
    name: "uwsgi",
    words:
      "--plugin python3 --http-socket 127.0.0.1:0 --module web:app --master --workers 2 --enable-threads --die-on-term",
    listens: /bound to TCP address (\S+)/,
  },
] as const;

for (const { name, words: args, listens } of servers) {
  const found = find(name);

  it.skipIf(found === undefined)(
    `${name} workers take turns holding a lock and leave it free, even after a worker crash`,
    async () => {
      const folder = mkdtempSync(join(cluster.directory, "web-"));
      writeFileSync(join(folder, "web.py"), app);
      const environment = {
        HOLDFAST_ENDPOINTS: cluster.urls.join(),
        PYTHONPATH: `${folder}:${join(root, "src/clients/python")}`,
      };
      const server = startFile(found as string, args.split(" "), { environment, cwd: folder });
      const [, address] = listens.exec(await server.waitForOutput("stderr", listens)) ?? [];

      await expect(fetch(`http://${address}/crash`)).rejects.toThrow();
      const responses = await Promise.all(
        Array.from({ length: 20 }, async () => {
          const response = await fetch(`http://${address}`);
          return `${response.status} ${await response.text()}`;
        }),
      );
      const lock = await fetch(`${cluster.urls[0]}/v1/locks/clients%2Fweb`);

      expect(responses.filter((response) => !response.startsWith("200 "))).toEqual([]);
      expect(new Set(responses).size).toBe(20);
      expect(await lock.json()).toMatchObject({ state: "free" });
    },
  );
}

/** A minimal service manager. The pid file is written before the script creates its log file. */
const manager = `trap 'kill $!; exit' TERM; while :; do sh -c 'echo $$ > pid; exec sh audit.sh' & wait; done`;

const logrotate = find("logrotate");

it.skipIf(logrotate === undefined)(
  "the audit log recipe neither drops nor duplicates changes when logrotate rotates the file",
  async () => {
    const folder = mkdtempSync(join(cluster.directory, "audit-"));
    const page = readManual("operations/monitoring.md");
    const [, recipe = ""] = /```sh\n(# file: audit\.sh\n[^]*?)```/.exec(page) ?? [];
    writeFileSync(join(folder, "audit.sh"), recipe);
    writeFileSync(join(folder, "holdfast"), `#!/bin/sh\nexec ${commandLine([])} "$@"\n`, { mode: 0o755 });
    writeFileSync(
      join(folder, "logrotate.conf"),
      `${folder}/audit.ndjson {
  rotate 9
  compress
  delaycompress
  notifempty
  postrotate
    kill "$(cat ${folder}/pid)"
  endscript
}
`,
    );
    const endpoints = cluster.urls.join();
    const environment = { HOLDFAST_ENDPOINTS: endpoints, PATH: `${folder}:${process.env["PATH"]}` };
    startFile("/bin/sh", ["-c", manager], { environment, cwd: folder });
    const holdfast = createHoldfast({ endpoints });
    let taken = 0;
    const take = async (): Promise<void> => holdfast.withLock(`audited/${++taken}`, () => {});
    const changes = async (): Promise<readonly string[]> => {
      const { stdout } = await runFile("/bin/sh", ["-c", "zcat -f $(ls -r audit.ndjson*)"], { cwd: folder });
      const lines = stdout.split("\n").filter((line) => line.includes('"audited/'));
      return lines.map((line) => {
        const { resources, state } = JSON.parse(line);
        return `${resources[0].lock} ${state}`;
      });
    };
    /**
     * Rotates the log while acquiring `locks` locks. If `locks` is 0, nothing has been logged since the last
     * rotation.
     */
    const rotate = async (locks: number): Promise<void> => {
      await eventually(
        () => Promise.resolve(existsSync(join(folder, "audit.ndjson"))),
        () => "audit.sh has not created its log file",
      );
      const args = ["--force", "--state", join(folder, "state"), join(folder, "logrotate.conf")];
      const rotated = runFile(logrotate as string, args);
      for (let i = 0; i < locks; i++) await take();
      await rotated;
      const last = `audited/${taken} ended`;
      await eventually(
        async () => (await changes()).includes(last),
        () => `${last} is missing`,
      );
    };

    for (const locks of [10, 10, 0, 0, 10]) await rotate(locks);

    const all = Array.from({ length: taken }, (_, i) => [`audited/${i + 1} held`, `audited/${i + 1} ended`]);
    expect(await changes()).toEqual(all.flat());
    await holdfast.close();
  },
);
