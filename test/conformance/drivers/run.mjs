// The driver for `holdfast run`. Each hold is one process, whose command runs until the hold is released.
// CONFORMANCE_PROGRAM selects the CLI of another build.
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { emit, serve } from "./serve.mjs";

const program =
  process.env.CONFORMANCE_PROGRAM ?? fileURLToPath(new URL("../../../bin/holdfast.js", import.meta.url));
const features = [
  "shared",
  "permits",
  "slots",
  "several",
  "once",
  "named",
  "max-hold",
  "failover",
  "tls",
  "outcomes",
];
const runs = new Map();
/** The flags of each client: `connection` for every command, and `session` for those that take locks. */
const clients = new Map();

function flagsOf([first, ...others], { waitMs, maxHoldMs, overdueAfterMs }) {
  return [
    first.lock ?? first.semaphore,
    ...(first.mode === "shared" ? ["--shared"] : []),
    ...(first.semaphore
      ? [first.slots ? "--slots" : "--permits", first.permits, "--capacity", first.capacity]
      : []),
    ...others.flatMap(({ lock }) => ["--also", lock]),
    ...(waitMs === undefined ? [] : waitMs === 0 ? ["--nonblock"] : ["--wait", `${waitMs}ms`]),
    ...(maxHoldMs === undefined ? [] : ["--max-hold", `${maxHoldMs}ms`]),
    ...(overdueAfterMs === undefined ? [] : ["--overdue-after", `${overdueAfterMs}ms`]),
  ];
}

/** `started` resolves with the command's first line, or with undefined if the command was skipped. */
function run(flags, script, { command = "run", client } = {}) {
  const { connection, session } = clients.get(client);
  const args = [command, ...flags, ...connection, ...session, "--", "sh", "-c", script];
  const child = spawn(process.execPath, [program, ...args]);
  let stderr = "";
  child.stderr.on("data", (text) => (stderr += text));
  const exited = once(child, "close").then(([code]) => {
    if (code !== 0) throw Object.assign(new Error(stderr), { code });
  });
  const line = once(createInterface({ input: child.stdout }), "line").then(([text]) => text);
  return { child, exited, started: Promise.race([line, exited]) };
}

function isRunning(pid) {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}

const operations = {
  open({ client, endpoints = [], ttlMs, as, timeoutMs = 30_000 }) {
    clients.set(client, {
      connection: ["--timeout", `${timeoutMs}ms`, ...endpoints.flatMap((url) => ["--endpoint", url])],
      session: ["--ttl", `${ttlMs}ms`, ...(as === undefined ? [] : ["--as", as])],
    });
    return { features };
  },
  async acquire({ id, client, resources, ...limits }) {
    const { child, exited, started } = run(
      flagsOf(resources, limits),
      'echo "$$ $HOLDFAST_FENCE $HOLDFAST_SLOTS"; exec cat',
      { client },
    );
    const [pid, fence, ...slots] = (await started).match(/\d+/g).map(Number);
    runs.set(id, { child, exited, pid });
    // After a lapse, the run outlives its command while it waits for the cluster.
    new Promise((lost) => {
      exited.catch(lost);
      child.stderr.on("data", (text) => text.includes("for the cluster, to release") && lost());
    }).then(() => emit({ event: "lost", id }));
    return { fence, slots };
  },
  check: ({ hold }) => ({ held: isRunning(runs.get(hold).pid) }),
  release({ hold }) {
    runs.get(hold).child.stdin.end();
    return runs.get(hold).exited;
  },
  async health({ client }) {
    await promisify(execFile)(process.execPath, [
      program,
      "ls",
      "health/",
      ...clients.get(client).connection,
    ]);
  },
  // A signal always ends the command, as with `failsOnSignal`.
  async work({ id, name, via, key = "k", fails, schedule, rerun, keepsError, ...limits }) {
    const job = schedule
      ? ["--schedule", schedule, "--time-zone", "UTC", "--due-within", "1m"]
      : ["--once", key];
    const { child, exited, started } = run(
      [
        ...flagsOf([{ lock: name }], limits),
        ...(via === "once" ? job : []),
        ...(rerun ? ["--rerun"] : []),
        ...(keepsError ? ["--keep-stderr"] : []),
      ],
      `echo working; read _; ${keepsError ? "echo the work failed: $HOLDFAST_SCHEDULED_AT >&2;" : ""} exit ${fails ? 1 : 0}`,
      { command: via === "elect" ? "elect" : "run" },
    );
    runs.set(id, { child, exited });
    if ((await started) !== undefined) emit({ event: "working", id });
    await exited;
  },
  resume({ hold }) {
    runs.get(hold).child.stdin.end();
  },
  async once({ name, key }) {
    const { started, exited } = run([name, "--once", key], "echo ran");
    await exited;
    return { ran: (await started) !== undefined };
  },
};

serve(operations, ({ code, message }) => {
  if (code === 75 && message.includes("superseded")) return "superseded";
  return { 75: "not-acquired", 90: "lost", 91: "lost" }[code] ?? "other";
});
