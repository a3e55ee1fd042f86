/** Tests that a command never works beside the next holder, whatever blocks or freezes its `holdfast run`. */
import { execFileSync } from "node:child_process";
import {
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { commandLine, type RunningProcess, startFile } from "../cli/process.ts";
import type { Cluster } from "../support/cluster.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { pause, until } from "../support/wait.ts";
import { createTools, eventsOf, signal, startShortCluster, waitForRunEvent } from "./run-harness.ts";

let cluster: Cluster;
const tools = createTools(() => cluster);
const directory = temporaryDirectory();
const ttlMs = 6_000;

beforeAll(async () => {
  cluster = await startShortCluster({ size: 1, inProcess: true, defaultTtlMs: ttlMs });
});

afterAll(async () => {
  await tools.clean();
  await cluster.destroy();
  directory.remove();
});

/** Works until it gets KILL, or the file `done` appears. */
const work = `exec 2>/dev/null; trap 'echo term >> ledger' TERM; echo $PPID > pid
until [ -e done ] || [ ! -e pid ]; do echo first >> ledger; sleep 0.05; done`;
/** Fills stderr, and then exits. */
const flood = "timeout 0.5 yes '' >&2";
/** Copies the pipe `log` to stderr, but only after stdin has closed. */
const stalledReader = "mkfifo log; exec 4<&0; { read -r line <&4; cat >&2; } <log &";

interface Job {
  readonly name: string;
  readonly running: RunningProcess;
  /** The innermost run. */
  readonly pid: number;
  path(file: string): string;
}

async function startJob(
  argsOf: (name: string) => readonly string[],
  { before = ":", isOnTerminal = false, isStalled = false, environment = {} } = {},
): Promise<Job> {
  const name = tools.name();
  const cwd = join(directory.path, name);
  const path = (file: string) => join(cwd, file);
  mkdirSync(cwd);
  writeFileSync(path("token"), "hft_unused");
  const line = `exec ${commandLine([...argsOf(name), "--json", "-c", `${before}; ${work}`])}`;
  const options = {
    cwd,
    environment: {
      HOLDFAST_ENDPOINTS: cluster.urls.join(),
      HOLDFAST_TOKEN_FILE: path("token"),
      ...environment,
    },
  };
  const running = isOnTerminal
    ? startFile("script", ["-qefc", line, "/dev/null"], options)
    : startFile("sh", ["-c", isStalled ? `${stalledReader} ${line} 2>log` : line], options);
  await until(() => existsSync(path("ledger")));
  return { name, running, path, pid: Number(readFileSync(path("pid"), "utf8")) };
}

async function revoke({ name }: Job): Promise<void> {
  const [holder] = (await tools.lock(name))["holders"] as { claimId: string }[];
  await tools.request("POST", `/v1/claims/${holder?.claimId}:revoke`, { reason: "a test" });
}

const plain = (name: string) => ["run", name];
const stalled = { before: flood, isStalled: true };

/** Each function blocks the run, and returns one that unblocks it. */
const blockers: readonly [string, Parameters<typeof startJob>[1], (job: Job) => () => unknown][] = [
  [
    "a full pipe",
    stalled,
    ({ running }) =>
      () =>
        running.child.stdin?.end(),
  ],
  [
    "Ctrl-S",
    { isOnTerminal: true },
    ({ running: { child } }) => {
      child.stdin?.write("\x13");
      return () => child.stdin?.write("\x11");
    },
  ],
  [
    "SIGSTOP",
    {},
    ({ pid }) => {
      signal(pid, "SIGSTOP");
      return () => signal(pid, "SIGCONT");
    },
  ],
  [
    "a token file that blocks",
    {},
    ({ path }) => {
      execFileSync("mkfifo", [path("fifo")]);
      const writer = openSync(path("fifo"), "r+");
      renameSync(path("fifo"), path("token"));
      return () => {
        rmSync(path("token"));
        closeSync(writer);
      };
    },
  ],
];

const variants: readonly [string, (name: string) => readonly string[], number][] = [
  ["--max-hold", (name) => ["run", name, "--max-hold", "5s"], 91],
  // Its second term finds the work done.
  ["elect", (name) => ["elect", name], 0],
  [
    "a nested run",
    (name) => ["run", `${name}-outer`, "--", "sh", "-c", `exec ${commandLine(plain(name))} "$@"`, "sh"],
    90,
  ],
  ["--as", (name) => ["run", name, "--as", name, "--ttl", `${ttlMs}ms`], 90],
];

describe.each(blockers)("after %s", (blocker, options, block) => {
  test.concurrent.each(variants)(
    "the command of %s stops before the next holder starts",
    async (variant, argsOf, code) => {
      const job = await startJob(argsOf, options);
      const unblock = block(job);
      const next = tools.run([job.name, "-c", "echo second >> ledger; sleep 0.5; touch done; cat ledger"], {
        cwd: job.path(""),
      });
      await Promise.race([waitForRunEvent(next, "waiting"), waitForRunEvent(next, "acquired")]);

      if (variant !== "--max-hold") await revoke(job);
      const ledger = (await next.ended).stdout.trim().split("\n");
      unblock();

      expect(ledger.slice(ledger.indexOf("second"))).toEqual(["second"]);
      // Only a frozen run needs its watchdog, which sends no TERM.
      expect(ledger.includes("term")).toBe(blocker !== "SIGSTOP");
      const result = await job.running.ended;
      const isLapsed = blocker === "SIGSTOP" && variant === "--max-hold";
      expect(result.code).toBe(isLapsed ? 90 : code);
      expect(result.stdout + result.stderr).toMatch(/"event":"(lost|max-hold)"/);
    },
  );
});

describe.concurrent("a healthy command outlasts its first lease", () => {
  async function expectSuccess({ running, path }: Job, events: readonly string[] = []): Promise<void> {
    await pause(ttlMs);
    writeFileSync(path("done"), "");
    running.child.stdin?.end();
    const { code, stderr } = await running.ended;
    const names = eventsOf(stderr)
      .map(({ event }) => event)
      .filter((event) => !/jeopardy|healthy/.test(event));
    expect([code, names]).toEqual([0, ["acquired", "started", ...events, "exited", "released"]]);
  }

  test("while a message waits for a stalled reader, which then gets all of them in order", async () => {
    const job = await startJob((name) => [...plain(name), "--forward-to", "command"], {
      ...stalled,
      before: `${flood}; trap '' USR1`,
    });
    signal(job.pid, "SIGUSR1");

    await expectSuccess(job, ["signal"]);
  });

  test("after a short Ctrl-Z", async () => {
    const job = await startJob(plain);
    signal(job.pid, "SIGTSTP");
    await until(() => readFileSync(`/proc/${job.pid}/stat`, "latin1").includes(") T "));
    await pause(1_000);
    signal(job.pid, "SIGCONT");

    await expectSuccess(job);
  });

  test("after a jump of the wall clock", async () => {
    const setClock = `let ms = 0; const { now } = Date; Date.now = () => now() + ms; process.on("SIGWINCH", () => { ms = 120_000; });`;
    const environment = { NODE_OPTIONS: `--import data:text/javascript,${encodeURIComponent(setClock)}` };
    const job = await startJob((name) => [...plain(name), "--max-hold", "1m"], { environment });
    signal(job.pid, "SIGWINCH");

    await expectSuccess(job, ["clock-jumped"]);
  });
});

describe.concurrent("a run", () => {
  test("that wakes within the grace period lets its command clean up", async () => {
    const job = await startJob((name) => [...plain(name), "--grace", "1m", "--lock-delay", "1m"]);
    signal(job.pid, "SIGSTOP");
    await until(async () => (await tools.lock(job.name))["state"] === "delayed");

    signal(job.pid, "SIGCONT");
    await until(() => readFileSync(job.path("ledger"), "utf8").includes("term"));
    writeFileSync(job.path("done"), "");

    const { code, stderr } = await job.running.ended;
    expect([code, eventsOf(stderr).find(({ event }) => event === "exited")?.["signal"]]).toEqual([90, null]);
  });

  test("that froze before telling its watchdog of a renewal lets its command clean up", async () => {
    const freezeOnRenewal = `import { Socket } from "node:net";
      const { write } = Socket.prototype;
      let firstMs;
      Socket.prototype.write = function (text, ...rest) {
        const deadlineMs = Number(/^\\norders .*"deadlineMs":([0-9]+)/.exec(text)?.[1]);
        firstMs ||= deadlineMs;
        if (deadlineMs > firstMs + 1_000) {
          firstMs = Infinity;
          process.kill(process.pid, "SIGSTOP");
        }
        return write.call(this, text, ...rest);
      };`;
    const job = await startJob((name) => [...plain(name), "--grace", "10s", "--lock-delay", "10s"], {
      before: "echo $$ > command",
      environment: { NODE_OPTIONS: `--import data:text/javascript,${encodeURIComponent(freezeOnRenewal)}` },
    });
    const command = Number(readFileSync(job.path("command"), "utf8"));
    await until(() => readFileSync(`/proc/${command}/stat`, "latin1").includes(") T "));

    signal(job.pid, "SIGCONT");
    await until(() => readFileSync(job.path("ledger"), "utf8").includes("term"));
    writeFileSync(job.path("done"), "");

    const { code, stderr } = await job.running.ended;
    expect([code, eventsOf(stderr).find(({ event }) => event === "exited")?.["signal"]]).toEqual([90, null]);
  });

  // One check of the lease reads the clock fewer times than this.
  test.each(Array.from({ length: 15 }, (_, i) => i + 1))(
    "that froze at clock read %i reports the expired lease, and not only --max-hold",
    async (read) => {
      const freezeOnClockRead = `import { existsSync } from "node:fs";
        const { now } = Date;
        let reads = 0;
        Date.now = () => {
          if (existsSync("ledger") && ++reads === ${read}) process.kill(process.pid, "SIGSTOP");
          return now();
        };`;
      const job = await startJob((name) => [...plain(name), "--max-hold", "5s"], {
        environment: {
          NODE_OPTIONS: `--import data:text/javascript,${encodeURIComponent(freezeOnClockRead)}`,
        },
      });
      await until(() => readFileSync(`/proc/${job.pid}/stat`, "latin1").includes(") T "));
      await until(async () => (await tools.lock(job.name))["state"] === "free");

      signal(job.pid, "SIGCONT");

      expect((await job.running.ended).code).toBe(90);
    },
  );

  test("releases its lock despite a full pipe, and then stops waiting for the reader on TERM", async () => {
    const job = await startJob(plain, stalled);
    const { child } = job.running;
    writeFileSync(job.path("done"), "");
    await until(async () => (await tools.lock(job.name))["state"] === "free");

    // The first signal may only end the last requests.
    await until(() => !child.kill("SIGTERM"));
    child.stdin?.end();

    expect(child.signalCode).toBe("SIGTERM");
  });

  test.skipIf(!existsSync("/dev/full"))("is unaffected by an unwritable stderr", async () => {
    const name = tools.name();
    const line = commandLine([
      "run",
      "-v",
      "--endpoint",
      cluster.urls.join(),
      name,
      "-c",
      "sleep 0.3; exit 3",
    ]);

    const { code } = await startFile("sh", ["-c", `${line} 2>/dev/full`]).ended;

    expect([code, (await tools.lock(name))["state"]]).toEqual([3, "free"]);
  });
});
