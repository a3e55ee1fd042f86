/** Drives the four request handlers of docs/examples/apps/customers together, against one cluster. */
import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { nameOf } from "../../../src/index.ts";
import { type RunningProcess, startFile } from "../../cli/process.ts";
import { Cluster, type ClusterNode } from "../../support/cluster.ts";
import { freePorts } from "../../support/ports.ts";
import { root } from "../../support/root.ts";
import { pause, until } from "../../support/wait.ts";
import { createGoProject, goEnvironment, goSkipReason } from "../go/go.ts";
import { compileJava, javaSkipReason, quickStart } from "../java/java.ts";
import type { Command } from "./applications.ts";
import { Backend } from "./backend.ts";

interface Handler {
  readonly language: string;
  readonly port: number;
  readonly process: RunningProcess;
}

/** The deadline of 500 ms, and the 200 ms that a library may add. */
const limitMs = 700;
const backend = new Backend();
let cluster: Cluster;
let handlers: readonly Handler[] = [];
let lastId = 0;

function build(cwd: string): Readonly<Record<string, Command>> {
  cpSync(join(root, "docs/examples/apps/customers"), cwd, { recursive: true });
  mkdirSync(join(cwd, "node_modules"));
  symlinkSync(root, join(cwd, "node_modules/holdfast"));
  createGoProject(cwd);
  execFileSync("go", ["build", "-buildvcs=false", "handler.go"], {
    cwd,
    env: { ...process.env, ...goEnvironment },
  });
  return {
    TypeScript: [process.execPath, "handler.mjs"],
    Python: ["python3", "-B", "handler.py"],
    Go: [join(cwd, "handler")],
    Java: ["java", ...quickStart, "-cp", compileJava([join(cwd, "Handler.java")]), "Handler"],
  };
}

async function charge({ port }: Handler, id = `new-${++lastId}`): Promise<{ status: number; ms: number }> {
  const startMs = performance.now();
  const { status } = await fetch(`http://127.0.0.1:${port}/customers/${encodeURIComponent(id)}`, {
    method: "POST",
  });
  return { status, ms: performance.now() - startMs };
}

/** Charges five times in each handler. The median is compared, because a busy machine can delay any one request. */
async function expectStatus(allowed: readonly number[], id?: string): Promise<void> {
  const run = async (handler: Handler) => {
    const results = [];
    for (let i = 0; i < 5; i++) results.push(await charge(handler, id));
    const durationsMs = results.map(({ ms }) => Math.round(ms)).sort((a, b) => a - b);
    const summary = `${handler.language}: ${results.map(({ status }) => status)} in ${durationsMs} ms`;
    console.log(summary);
    expect(allowed, summary).toEqual(
      expect.arrayContaining([...new Set(results.map(({ status }) => status))]),
    );
    expect(durationsMs[2], summary).toBeLessThanOrEqual(limitMs);
  };
  await Promise.all(handlers.map(run));
}

async function untilAllServe(): Promise<void> {
  const serves = (handler: Handler) =>
    charge(handler).then(
      ({ status }) => status === 200,
      () => false,
    );
  for (const handler of handlers) while (!(await serves(handler))) await pause(50);
}

async function whileHung(nodes: readonly ClusterNode[], check: () => Promise<void>): Promise<void> {
  for (const node of nodes) node.signal("SIGSTOP");
  await check().finally(() => nodes.map((node) => node.signal("SIGCONT")));
}

/** Returns a function that lets the charge end, and resolves with its status. */
async function startCharge(handler: Handler, id: string): Promise<() => Promise<number>> {
  const path = `charges/${nameOf(id)}`;
  const before = backend.writesUnder(path).length;
  backend.stalled = [path];
  const charging = charge(handler, id);
  await until(() => backend.writesUnder(path).length > before);
  return async () => {
    backend.stalled = [];
    return (await charging).status;
  };
}

/** Sends more try-locks than the leader can serve. Resolves once it has rejected one as overloaded. */
async function startFlood(): Promise<() => Promise<unknown>> {
  const { url } = await cluster.leader();
  const post = (path: string, body: object) =>
    fetch(`${url}/v1/${path}`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(body),
    }).then(
      (response) => response.text(),
      () => "",
    );
  const sessionId = "the-flood-of-the-handlers";
  await post("sessions", { sessionId, ttlMs: 600_000 });
  let [isOver, isOverloaded, claims] = [false, false, 0];
  const operation = () => ({ op: "acquire", sessionId, claimId: `c${claims++}`, lock: "flood", waitMs: 0 });
  const flood = async () => {
    while (!isOver)
      if (
        (await post("batch", { operations: Array.from({ length: 256 }, operation) })).includes("overloaded")
      )
        isOverloaded = true;
  };
  const floods = Promise.all(Array.from({ length: 128 }, flood));
  onTestFinished(() => void (isOver = true));
  await until(() => isOverloaded);
  return () => ((isOver = true), floods);
}

describe.skipIf((goSkipReason ?? javaSkipReason()) !== undefined)("the four example handlers", () => {
  beforeAll(async () => {
    cluster = await Cluster.start();
    const cwd = join(cluster.directory, "customers");
    const [commands, ports] = [Object.entries(build(cwd)), await freePorts(4)];
    const common = {
      HOLDFAST_ENDPOINTS: cluster.urls.join(),
      BACKEND_URL: await backend.listen(),
      PYTHONPATH: join(root, "src/clients/python"),
    };
    handlers = commands.map(([language, [file, ...args]], i) => {
      const port = ports[i] as number;
      return {
        language,
        port,
        process: startFile(file, args, { cwd, environment: { ...common, PORT: `${port}` } }),
      };
    });
    await untilAllServe();
  }, 600_000);

  afterAll(async () => {
    for (const { process } of handlers) process.child.kill("SIGKILL");
    backend.close();
    await cluster.destroy();
  });

  it.each(["auth0|123", "José", "ann+x@example.com", " a/b~ "])(
    "exclude each other for the ID %j",
    async (id) => {
      for (const holder of handlers) {
        const finish = await startCharge(holder, id);

        const results = await Promise.all(handlers.map((handler) => charge(handler, id)));

        expect([await finish(), ...results.map(({ status }) => status)], holder.language).toEqual([
          200, 409, 409, 409, 409,
        ]);
      }
      expect(backend.conflicts).toEqual([]);
    },
  );

  it("respond with 409 in time while the lock is taken", async () => {
    const finish = await startCharge(handlers[0] as Handler, "taken");

    await expectStatus([409], "taken");

    expect(await finish()).toBe(200);
  });

  it("respond in time while the leader hangs, and recover before it does", async () => {
    await whileHung([await cluster.leader()], async () => {
      await expectStatus([200, 503]);
      await untilAllServe();
    });
  });

  it("respond with 503 in time without a quorum, and recover", async () => {
    const leader = await cluster.leader();

    await whileHung(
      cluster.nodes.filter((node) => node !== leader),
      () => expectStatus([503]),
    );

    await untilAllServe();
  });

  it("respond in time while the leader is overloaded, and recover", async () => {
    const stop = await startFlood();

    await expectStatus([200, 503]);

    await stop();
    await untilAllServe();
  });

  it("have left no claim behind", async () => {
    const { url } = await cluster.leader();
    const locks = async () =>
      ((await (await fetch(`${url}/v1/locks?prefix=customers/`)).json()) as { items: unknown[] }).items;

    await expect.poll(locks, { timeout: 30_000 }).toEqual([]);
  });
});
