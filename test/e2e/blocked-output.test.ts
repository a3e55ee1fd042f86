/** Tests a node, the MCP server and the bridges while the reader of their output has stalled. */
import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { calls, flags, ZooKeeperClient } from "../bridges/zookeeper/client.ts";
import { type BlockableOutput, createBlockableOutput, type OutputKind } from "../support/blocked-output.ts";
import { bodyOf, Cluster, holdfast } from "../support/cluster.ts";
import { freePorts } from "../support/ports.ts";
import { program } from "../support/root.ts";
import { until } from "../support/wait.ts";

const isLinux = process.platform === "linux";

describe.runIf(isLinux)("a node", () => {
  async function startLeader(kind: OutputKind, size: 1 | 3) {
    const log = await createBlockableOutput(kind);
    const cluster = await Cluster.create({ size });
    onTestFinished(() => cluster.destroy());
    const node = cluster.node("n1");
    const launcher = ["sh", "-c", 'exec "$@" > "$0" 2>&1', log.path];
    for (const each of cluster.nodes) each.start(each === node ? { launcher } : { inProcess: true });
    if ((await cluster.leader()) !== node) await cluster.makeLeader(node);
    await log.block();
    /** Causes a long `audit` line. Returns false if the node has shed the request instead. */
    const audit = async () => {
      const response = await fetch(`${node.url}/v1/jobs/${"x".repeat(1_400)}`, { method: "DELETE" });
      await response.text();
      return response.status === 422;
    };
    /** Overflows the node's buffer. Returns the number of `audit` lines that it has caused. */
    const overflow = async () => {
      let lines = 0;
      while (lines < 3_200)
        lines += (await Promise.all(Array.from({ length: 16 }, audit))).filter(Boolean).length;
      return lines;
    };
    return { cluster, node, log, audit, overflow };
  }

  it("keeps serving behind a full pipe, and drops and counts the lines beyond its buffer", async () => {
    const { cluster, node, log, overflow } = await startLeader("pipe", 1);

    const lines = await overflow();
    expect(await holdfast(["run", "a", "--", "true"], cluster.urls)).toMatchObject({ code: 0 });
    log.unblock();

    await expect.poll(() => log.text().slice(-5_000)).toMatch(/log-dropped leftOut=\d+\n/);
    const written = log.text().split(" audit ").length - 1;
    expect(written).toBeLessThan(lines);
    expect(written + Number(/log-dropped leftOut=(\d+)/.exec(log.text())?.[1])).toBeGreaterThanOrEqual(lines);
    await node.stop();
    await until(() => log.text().includes(" stopped"));
  });

  it("resumes logging when a new reader replaces a stalled one, and counts the lines that neither received", async () => {
    const { log, audit, overflow } = await startLeader("pipe", 1);
    let lost = await overflow();
    await log.killReader();
    for (let i = 0; i < 3; i++) lost += Number(await audit());
    let lines = lost;

    log.restartReader();

    await until(async () => {
      lines += Number(await audit());
      return log.text().includes(" audit ");
    });
    const reports = log.text().matchAll(/ log-dropped leftOut=(\d+)$/gm);
    const reported = [...reports].reduce((sum, [, count]) => sum + Number(count), 0);
    expect(reported).toBeGreaterThanOrEqual(lost);
    // A few other events may have been dropped too.
    expect(reported).toBeLessThan(lines + 50);
  });

  it("yields its leadership on a stopped terminal, and rejoins afterward", async () => {
    const { cluster, node, log, audit } = await startLeader("terminal", 3);
    const others = cluster.urls.slice(1);

    void audit().catch(() => undefined);

    await expect.poll(async () => (await bodyOf(`${others[0]}/v1/cluster`))?.["leader"]).toMatch(/n[23]/);
    expect(await holdfast(["run", "a", "--", "true"], others)).toMatchObject({ code: 0 });
    log.unblock();
    await cluster.ready(node);
  });
});

describe.runIf(isLinux)("behind a blocked", () => {
  let cluster: Cluster;

  beforeAll(async () => {
    cluster = await Cluster.start({ size: 1, inProcess: true });
  });

  afterAll(() => cluster.destroy());

  function start(args: readonly string[], stdout: BlockableOutput, stderr = stdout) {
    const child = spawn(process.execPath, [program, ...args], {
      cwd: cluster.directory,
      env: { HOLDFAST_ENDPOINTS: cluster.urls.join() },
      stdio: ["pipe", stdout.fd, stderr.fd],
    });
    onTestFinished(() => void child.kill("SIGKILL"));
    return child;
  }

  async function startBridge(kind: OutputKind, ...args: readonly string[]) {
    const log = await createBlockableOutput(kind);
    start(["bridge", ...args], log);
    await until(() => /:\d+\s/.test(log.text()));
    const [address = ""] = /127\.0\.0\.1:\d+/.exec(log.text()) ?? [];
    await log.block();
    return { log, address };
  }

  describe.each(["shared pipe", "terminal"] as const)("%s", (kind) => {
    it.each(["stdout", "stderr"] as const)(
      "as its %s, the MCP server reports a loss on the other stream, and keeps its other lock",
      async (name) => {
        const [blocked, open] = [await createBlockableOutput(kind), await createBlockableOutput("pipe")];
        const [stdout, stderr] = name === "stdout" ? [blocked, open] : [open, blocked];
        const prefix = randomUUID();
        const child = start(["mcp", "--prefix", prefix, "--ttl", "9s"], stdout, stderr);
        const send = (id: string, method: string, params: object) =>
          child.stdin?.write(`${JSON.stringify({ jsonrpc: "2.0", id, method, params })}\n`);
        const holders = async (path: string) => {
          const { stdout: json } = await holdfast(["show", `${prefix}/${path}`, "-o", "json"], cluster.urls);
          return (JSON.parse(json) as { readonly holders: readonly { readonly claimId: string }[] }).holders;
        };
        send("hello", "initialize", {
          protocolVersion: "2024-11-05",
          capabilities: {},
          clientInfo: { name: "a" },
        });
        await until(() => stdout.text().includes("hello"));
        await blocked.block();
        for (const path of ["revoked", "kept"]) {
          send(path, "tools/call", { name: "take_lock", arguments: { path, why: "edit" } });
          await expect.poll(() => holders(path)).toHaveLength(1);
        }

        const revoke = ["revoke", `${prefix}/revoked`, "--reason", "maintenance"];
        expect(await holdfast(revoke, cluster.urls)).toMatchObject({ code: 0 });

        await expect.poll(open.text).toContain("maintenance");
        expect(await holders("kept")).toHaveLength(1);
        blocked.unblock();
        child.stdin?.end();
        expect(await once(child, "exit")).toEqual([0, null]);
        await expect.poll(blocked.text).toContain("maintenance");
      },
    );

    it("the ZooKeeper bridge keeps serving its sessions", async () => {
      const { log, address } = await startBridge(
        kind,
        "zookeeper",
        "0",
        "--connections-per-address-max",
        "1",
      );
      const client = await ZooKeeperClient.open(address);

      await expect(ZooKeeperClient.open(address)).rejects.toThrow();

      await client.ping();
      const created = await client.call(calls.create(`/${randomUUID()}`, undefined, flags.ephemeral));
      expect(created).toMatchObject({ error: 0 });
      log.unblock();
      await expect.poll(log.text).toContain("--connections-per-address-max");
    });

    it("the OpenTofu bridge keeps locking, and drops and counts the lines beyond its buffer", async () => {
      const [port] = await freePorts(1);
      const { log, address } = await startBridge(kind, "opentofu", ".", "--port", String(port));
      const password = readFileSync(join(cluster.directory, "password"), "utf8").trim();
      const headers = { authorization: `Basic ${btoa(`holdfast:${password}`)}` };
      const lock = async (name: string, body: string) =>
        (await fetch(`http://${address}/${name}`, { method: "LOCK", headers, body })).status;

      for (let i = 0; i < 20; i++) expect(await lock(`a?${"x".repeat(10_000)}`, "")).toBe(400);

      expect(await lock(randomUUID(), JSON.stringify({ ID: randomUUID() }))).toBe(200);
      log.unblock();
      await expect.poll(() => /^\d+ messages/m.test(log.text())).toBe(true);
      expect(log.text().split("LOCK /a").length - 1 + Number(/^\d+/m.exec(log.text()))).toBe(20);
    });
  });
});
