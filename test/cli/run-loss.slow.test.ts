/**
 * Tests `holdfast run` against a stub server: lock-loss notices, late responses, and the errors and warnings
 * that follow them.
 */
import { existsSync } from "node:fs";
import { afterEach, describe, expect, test } from "vitest";
import { until } from "../support/wait.ts";
import { type CliResult, commandLine, endAll, run, start, startFile } from "./process.ts";
import { createStub, type Stub, type StubRequest, type StubResponse } from "./stub.ts";

let stub: Stub | undefined;

afterEach(async () => {
  await endAll();
  await stub?.close();
  stub = undefined;
});

const session = {
  sessionRef: "3f9a",
  ttlMs: 61_000,
  leaseMs: 60_000,
  renewAfterMs: 50,
  revision: 5,
  ended: [],
};
const held = {
  claimId: "3f9a_1",
  state: "held",
  fence: 7,
  resources: [{ lock: "a", mode: "exclusive", sequencer: "hf1.abc" }],
};

const released = { claimId: "3f9a_1", state: "ended", reason: "released" };

type Handlers = Partial<
  Record<
    "open" | "read" | "keep" | "acquire" | "release" | "close" | "lock" | "reserve" | "start",
    (request: StubRequest) => StubResponse
  >
>;

function kindOf({ method, url }: StubRequest): keyof Handlers | "cluster" {
  if (url.endsWith(":keepalive")) return "keep";
  if (url.endsWith(":acquire")) return "acquire";
  if (url.endsWith(":reserve-note")) return "reserve";
  if (url.endsWith(":start-attempt")) return "start";
  if (url.startsWith("/v1/locks/")) return "lock";
  if (url.startsWith("/v1/cluster")) return "cluster";
  if (url.startsWith("/v1/claims/")) return "release";
  if (method === "GET") return "read";
  return method === "DELETE" ? "close" : "open";
}

async function serve(handlers: Handlers): Promise<Stub> {
  const defaults: Record<keyof Handlers | "cluster", StubResponse> = {
    open: { status: 201, body: session },
    read: { status: 200, body: { ...session, claims: [], claimCount: 0 } },
    keep: { status: 200, body: session },
    acquire: { status: 200, body: held },
    release: { status: 200, body: released },
    close: { status: 200, body: {} },
    lock: { status: 200, body: { lock: "a" } },
    reserve: { status: 200, body: { claimId: "3f9a_1", done: false, note: "" } },
    start: { status: 200, body: { due: true, warnings: [] } },
    cluster: { status: 200, body: { members: [], settings: { lockDelayMs: 5000 } } },
  };
  stub = await createStub((request) => {
    const kind = kindOf(request);
    return (kind === "cluster" ? undefined : handlers[kind]?.(request)) ?? defaults[kind];
  });
  return stub;
}

function runArgs(...more: readonly string[]): readonly string[] {
  return ["run", "--json", "--endpoint", stub?.origin ?? "", "a", ...more];
}

/** Runs the CLI in-process, which works because the child command performs no I/O. */
function runToEnd(
  args: readonly string[],
  environment: Readonly<Record<string, string>> = {},
): Promise<CliResult> {
  return run(args, { environment, inProcess: true });
}

function expectNothingRun({ stderr }: CliResult): void {
  expect(eventsIn(stderr).map(({ event }) => event)).not.toContain("started");
}

/** Skips non-JSON lines, because the child command also writes to stderr. */
function eventsIn(text: string): readonly Record<string, unknown>[] {
  return text
    .split("\n")
    .filter((line) => line.startsWith("{"))
    .map((line) => JSON.parse(line) as Record<string, unknown>);
}

/** Runs the script, and delivers the loss notice only after the script has printed `ready`. */
async function runUntilNotice(options: {
  readonly notice: object;
  readonly leaseMs?: number;
  readonly script: string;
  readonly flags?: readonly string[];
}) {
  const { notice, leaseMs = 60_000, script, flags = [] } = options;
  let isNoticeDue = false;
  const good = { ...session, leaseMs };
  const { requests } = await serve({
    open: () => ({ status: 201, body: good }),
    keep: () => ({ status: 200, body: isNoticeDue ? { ...session, ...notice } : good }),
    release: () => ({ status: 409, body: { code: "claim-lost", detail: "Lost." } }),
  });
  const running = start(runArgs(...flags, "-c", script));
  await running.waitForOutput("stdout", /ready/);
  isNoticeDue = true;
  const result = await running.ended;
  const lost = eventsIn(result.stderr).find(({ event }) => event === "lost");
  return { ran: result, lost, asked: requests };
}

const forever = "echo ready; while :; do sleep 0.1; done";

function endOf(reason: string): object {
  return { revision: 9, ended: [{ claimId: "3f9a_1", reason, revision: 8 }] };
}

describe("a skipped `holdfast run`", () => {
  const blockedBy = ["ann", "bob"].map((label) => ({
    claimId: "c",
    sessionRef: "1",
    label,
    heldMs: 25_000,
    metadata: {},
  }));
  const delayedBy = { claimId: "c", sessionRef: "1", label: "ann", reason: "released" };
  const closed = { blockedBy: [], availableInMs: 57_000, delayedBy };

  afterEach(() => void Reflect.deleteProperty(process.stderr, "isTTY"));

  test.each([
    [
      ["--if-held", "skip"],
      { reason: "held", blockedBy },
      /^holdfast: skipped: .*held by ann .*held by bob .*\n$/,
    ],
    [
      ["-n", "-E", "0"],
      { reason: "lock-delay", ...closed },
      /^holdfast: skipped: .*unavailable for another 57s.*\n$/,
    ],
  ])("with %j prints one line if stderr is a terminal, and nothing otherwise", async (flags, why, line) => {
    await serve({ acquire: () => ({ status: 423, body: { code: "locked", ...why } }) });
    const skip = ["run", "--endpoint", stub?.origin ?? "", "a", ...flags, "--", "true"];

    const inCron = await runToEnd(skip);
    Object.defineProperty(process.stderr, "isTTY", { value: true, configurable: true });
    const onTerminal = await runToEnd(skip);

    expect(inCron).toMatchObject({ code: 0, stdout: "", stderr: "" });
    expect(onTerminal).toMatchObject({ code: 0, stdout: "", stderr: expect.stringMatching(line) });
  });
});

test("work completed under the lock is not reported as lost, even if no node responds until the lease expires", async () => {
  let notes = 0;
  const unlessDown = (response: StubResponse) => () => (notes > 0 ? "hang-up" : response);
  const short = { ...session, ttlMs: 1_500, leaseMs: 1_000 };
  await serve({
    open: () => ({ status: 201, body: short }),
    keep: unlessDown({ status: 200, body: short }),
    close: unlessDown({ status: 200 }),
    release: ({ url }) => {
      if (url.endsWith(":note")) notes += 1;
      return unlessDown({ status: 200, body: held })();
    },
  });

  const result = await runToEnd(runArgs("--once", "monday", "--timeout", "3s", "--", "true"));

  expect(result.code).toBe(69);
  // With such a short lease, a renewal may be overdue on a busy machine.
  const events = eventsIn(result.stderr).filter(
    ({ event }) => !/jeopardy|healthy|releasing/.test(String(event)),
  );
  expect(events.map(({ event }) => event)).toEqual([
    "acquired",
    "started",
    "exited",
    "unnoted",
    "unreleased",
  ]);
});

test("`run --once` does not retry a note write that exceeds the cluster's size limit", async () => {
  const detail = "/note must be at most 5 bytes";
  const { requests } = await serve({
    release: ({ url, body }) =>
      url.endsWith(":note") && body.includes("monday")
        ? { status: 422, body: { code: "invalid", detail } }
        : { status: 200, body: held },
  });

  const result = await runToEnd(runArgs("--once", "monday", "--", "true"));

  expect(result.code).toBe(69);
  expect(eventsIn(result.stderr).find(({ event }) => event === "unnoted")?.["text"]).toContain(detail);
  expect(requests.filter(({ url }) => url.endsWith(":note"))).toHaveLength(1);
});

test("a signal stops `run` immediately during the check of its --once key", async () => {
  const { requests } = await serve({ reserve: () => "silence" });
  const running = start(runArgs("--once", "monday", "--", "true"));
  await until(() => requests.some((one) => kindOf(one) === "reserve"));
  const startMs = performance.now();
  process.kill(running.pid, "SIGTERM");
  const result = await running.ended;

  expect(result.code).toBe(143);
  expectNothingRun(result);
  expect(performance.now() - startMs).toBeLessThan(10_000);
});

test.each([
  [["--once", "monday"], "does not support notes"],
  [["--latest", "web", "--newer", "7"], "does not support `latestNumber`"],
])(
  "`run` with %j does not start the command while the leader is running an older version",
  async (flags, why) => {
    const detail = "/latestNumber is not a field of this request";
    const unknownVerb = {
      status: 404,
      body: {
        code: "not-found",
        detail: "A POST to this path must end in one of :shrink.",
        verbs: ["shrink"],
      },
    };
    const errors = [{ path: "/latestNumber", message: "is not a field of this request" }];
    await serve({
      acquire: ({ body }) =>
        body.includes("latestNumber")
          ? { status: 422, body: { code: "invalid", detail, errors } }
          : { status: 200, body: held },
      reserve: () => unknownVerb,
      release: ({ url }) => (url.endsWith(":note") ? unknownVerb : { status: 200 }),
    });

    const result = await runToEnd(runArgs(...flags, "--", "true"));

    expect(result.code).toBe(69);
    expectNothingRun(result);
    const failed = eventsIn(result.stderr).at(-1);
    expect(failed).toMatchObject({ event: "failed", code: "config-conflict" });
    expect(failed?.["detail"]).toMatch(
      new RegExp(`older release .*${why}.*\n.*Upgrade every member to the new release`),
    );
  },
);

describe("a keepalive response reporting that the hold has ended", () => {
  test("stops the command before the notice is acknowledged and the session is closed", async () => {
    const script = `trap 'echo cleaned; exit 0' TERM; ${forever}`;

    const { ran: result, lost, asked: requests } = await runUntilNotice({ notice: endOf("forced"), script });

    expect(result).toMatchObject({ code: 90, stdout: "ready\ncleaned\n" });
    expect(lost).toMatchObject({ cause: "claim-ended", reason: "forced" });
    const last = requests.slice(-3).map(({ method, body }) => [method, body]);
    expect(last).toEqual([
      ["POST", '{"seen":9}'],
      ["GET", ""],
      ["DELETE", ""],
    ]);
    expect(requests.filter(({ body }) => body.includes("seen"))).toHaveLength(1);
  });

  test("limits the time until SIGKILL to the remaining lease, even with a longer --grace", async () => {
    const flags = ["--grace", "1h", "--lock-delay", "1h"];
    const script = `trap '' TERM; ${forever}`;

    const { ran: result, lost } = await runUntilNotice({
      notice: endOf("forced"),
      leaseMs: 1200,
      script,
      flags,
    });

    expect(result.code).toBe(90);
    expect(lost?.["killInMs"]).toBeLessThanOrEqual(1200);
  });

  test("makes `run` exit with 91 if the reason is max-hold", async () => {
    expect((await runUntilNotice({ notice: endOf("max-hold"), script: forever })).ran.code).toBe(91);
  });

  test("prevents the command from starting if the command has not started yet", async () => {
    await serve({
      open: () => ({
        status: 201,
        body: { ...session, ended: [{ claimId: "3f9a_1", reason: "forced", revision: 8 }] },
      }),
    });

    const result = await runToEnd(runArgs("--", "true"));

    expect(result.code).toBe(75);
    expectNothingRun(result);
  });

  test("is ignored if it concerns a different claim in the same session", async () => {
    const ended = [{ claimId: "3f9a_9", reason: "forced", revision: 8 }];
    const { requests } = await serve({ keep: () => ({ status: 200, body: { ...session, ended } }) });
    const running = start(runArgs("-c", "read line; exit 3"));
    await until(() => requests.filter((one) => kindOf(one) === "keep").length > 2);

    running.child.stdin?.end("\n");

    expect((await running.ended).code).toBe(3);
  });
});

describe("after a lapse, `run`", () => {
  /** Starts a run, and then an outage that lasts until `recover` is called. */
  async function lapse(flags: readonly string[], claimCount = 0) {
    let isDown = false;
    const short = { ...session, leaseMs: 2_000 };
    const { requests } = await serve({
      open: () => ({ status: 201, body: short }),
      keep: () => (isDown ? "hang-up" : { status: 200, body: short }),
      release: () => (isDown ? "hang-up" : { status: 200, body: released }),
      read: () => ({ status: 200, body: { ...session, claimCount } }),
    });
    const running = start(runArgs(...flags, "-c", forever));
    await running.waitForOutput("stdout", /ready/);
    isDown = true;
    return { running, requests, recover: () => (isDown = false) };
  }

  test.each([
    ["closes its empty session", 0, ["release", "read", "close"]],
    ["leaves a session with another claim open", 1, ["release", "read"]],
  ])("releases its lock once the cluster responds, and %s", async (_, claimCount, last) => {
    const { running, requests, recover } = await lapse([], claimCount);
    await running.waitForOutput("stderr", /"event":"releasing"/);

    recover();

    expect((await running.ended).code).toBe(90);
    expect(
      requests
        .map(kindOf)
        .filter((kind) => kind !== "cluster")
        .slice(-last.length),
    ).toEqual(last);
  });

  test("does not release a named holder's lock, which its other processes may be using", async () => {
    const { running, requests } = await lapse(["--as", "pipeline"]);

    expect((await running.ended).code).toBe(90);
    expect(requests.filter(({ method }) => method === "DELETE")).toEqual([]);
  });
});

test("`elect` withdraws its standby claim after an outage that outlasts --timeout, but not its lease", async () => {
  const waiting = { claimId: "3f9a_1", state: "waiting", position: 1, waitedMs: 5, blockedBy: [] };
  let [isDown, isWithdrawn, opened] = [true, false, 0];
  const { origin } = await serve({
    open: () => (++opened === 1 ? { status: 201, body: session } : "hang-up"),
    acquire: () => ({ status: 202, body: waiting }),
    close: () => "hang-up",
    release: ({ method }) => {
      isWithdrawn ||= !isDown && method === "DELETE";
      return isDown ? "hang-up" : { status: 200, body: released };
    },
  });
  const running = start(["elect", "a", "--json", "--endpoint", origin, "--timeout", "2s", "--", "true"]);
  await running.waitForOutput("stderr", /"event":"again"/);
  await until(() => opened > 1);

  isDown = false;

  await until(() => isWithdrawn);
});

describe("a wall clock jump past the lease deadline", () => {
  /** Moves the wall clock forward by two minutes when the run receives SIGWINCH. */
  const setClock = `let ms = 0; const { now } = Date; Date.now = () => now() + ms; process.on("SIGWINCH", () => { ms = 120_000; });`;
  const environment = { NODE_OPTIONS: `--import data:text/javascript,${encodeURIComponent(setClock)}` };

  test("pauses the command until the cluster confirms that the session is alive", async () => {
    const { requests } = await serve({});
    const script = `trap 'echo asked; exit 1' TERM; echo ready; read line; exit 3`;
    const running = start(runArgs("--max-hold", "1m", "-c", script), { environment });
    await running.waitForOutput("stdout", /ready/);

    running.child.kill("SIGWINCH");
    await running.waitForOutput("stderr", /"event":"clock-jumped".*\n/);
    const { length } = requests;
    await until(() => requests.length > length + 2);
    running.child.stdin?.end("\n");

    const result = await running.ended;
    expect(result).toMatchObject({ code: 3, stdout: "ready\n" });
    expect(eventsIn(result.stderr).at(-1)).toMatchObject({ event: "released" });
    expect(requests.filter((one) => kindOf(one) === "close")).toHaveLength(1);
  });

  test("terminates the command if the session has expired, and reports the size of the jump", async () => {
    const rare = { ...session, renewAfterMs: 30_000 };
    await serve({
      open: () => ({ status: 201, body: rare }),
      keep: () => ({ status: 410, body: { code: "session-expired", detail: "Gone." } }),
    });
    const running = start(runArgs("-c", forever), { environment });
    await running.waitForOutput("stdout", /ready/);

    running.child.kill("SIGWINCH");

    const result = await running.ended;
    expect(result.code).toBe(90);
    expect(eventsIn(result.stderr)).toContainEqual(
      expect.objectContaining({
        event: "lost",
        cause: "lapsed",
        text: expect.stringContaining("the system clock jumped by 2m"),
      }),
    );
  });
});

test("a nested run is terminated when the cluster ends the outer run's hold", async () => {
  const outer = { ...held, claimId: "outer", resources: [{ lock: "a", mode: "exclusive", sequencer: "" }] };
  let isNoticeDue = false;
  const ended = [{ claimId: "outer", reason: "max-hold", revision: 8 }];
  const { requests } = await serve({
    keep: () => ({ status: 200, body: isNoticeDue ? { ...session, revision: 9, ended } : session }),
    acquire: () => ({ status: 409, body: { code: "already-held", detail: "Held.", claim: outer } }),
  });
  const environment = { HOLDFAST_SESSION: "s".repeat(16), HOLDFAST_OWNER: "run-outer" };
  const running = start(runArgs("-c", forever), { environment });
  await running.waitForOutput("stdout", /ready/);
  isNoticeDue = true;
  const result = await running.ended;

  expect(result.code).toBe(91);
  expect(eventsIn(result.stderr)).toContainEqual(
    expect.objectContaining({ event: "lost", cause: "claim-ended", reason: "max-hold" }),
  );
  // The nested run must not release, close or acknowledge anything on the outer run's behalf. The outer run
  // may still consider the hold valid.
  expect(requests.filter(({ method, body }) => method === "DELETE" || body.includes("seen"))).toEqual([]);
});

test("a nested run does not release the outer run's hold when their shared session cannot be renewed", async () => {
  const outer = { ...held, claimId: "outer" };
  let isCut = false;
  const { requests } = await serve({
    keep: () => (isCut ? "hang-up" : { status: 200, body: { ...session, leaseMs: 2_000 } }),
    acquire: () => ({ status: 409, body: { code: "already-held", detail: "Held.", claim: outer } }),
  });
  const environment = { HOLDFAST_SESSION: "s".repeat(16), HOLDFAST_OWNER: "run-outer" };
  const running = start(runArgs("-c", forever), { environment });
  await running.waitForOutput("stdout", /ready/);
  isCut = true;
  const result = await running.ended;

  expect(result.code).toBe(90);
  // The outer command may still be running.
  expect(requests.filter(({ method }) => method === "DELETE")).toEqual([]);
});

test("`run` does not start the command if the lease has expired by the time the lock is granted", async () => {
  await serve({ open: () => ({ status: 201, body: { ...session, leaseMs: 1 } }) });

  const result = await runToEnd(runArgs("--", "true"));

  expect(result.code).toBe(69);
  expectNothingRun(result);
});

test("a session that took longer than its TTL to open is renewed before the command starts", async () => {
  const short = { ...session, leaseMs: 1_000 };
  let firstMs: number | undefined;
  await serve({
    open: () => {
      firstMs ??= performance.now();
      return performance.now() < firstMs + 1_100 ? "hang-up" : { status: 200, body: short };
    },
  });

  const result = await runToEnd(runArgs("--timeout", "1m", "--", "true"));

  expect(result.code).toBe(0);
  expect(eventsIn(result.stderr).map(({ event }) => event)).not.toContain("session");
});

test("a session that expires while the run is waiting is replaced within --timeout", async () => {
  const waiting = { claimId: "3f9a_1", state: "waiting", position: 1, waitedMs: 5, blockedBy: [] };
  const ids = new Set<string>();
  const isFirst = () => ids.size === 1;
  await serve({
    open: ({ body }) => {
      ids.add(JSON.parse(body).sessionId);
      return { status: 201, body: isFirst() ? { ...session, leaseMs: 500 } : session };
    },
    keep: () => (isFirst() ? "hang-up" : { status: 200, body: session }),
    acquire: () => (isFirst() ? { status: 202, body: waiting } : { status: 200, body: held }),
    release: ({ method }) => (method === "GET" ? "silence" : { status: 200, body: released }),
  });

  const result = await runToEnd(runArgs("--timeout", "1m", "--", "true"));

  expect([result.code, ids.size]).toEqual([0, 2]);
});

test("`run` exits with 90 and reports the cause if the release shows that the lock was lost", async () => {
  await serve({ release: () => ({ status: 409, body: { code: "claim-lost", detail: "It was forced." } }) });

  const result = await runToEnd(runArgs("--", "true"));

  expect(result.code).toBe(90);
  expect(eventsIn(result.stderr).at(-1)).toMatchObject({
    code: "claim-lost",
    text: expect.stringContaining("It was forced."),
  });
});

test.skipIf(!existsSync("/dev/full"))("`run` is unaffected by an unwritable stderr", async () => {
  const { requests } = await serve({});
  const line = commandLine(["run", "-v", "--endpoint", stub?.origin ?? "", "a", "-c", "sleep 0.3; exit 3"]);

  const result = await startFile("/bin/sh", ["-c", `${line} 2>/dev/full`]).ended;

  expect(result.code).toBe(3);
  expect(requests.some((one) => kindOf(one) === "release")).toBe(true);
});

describe("without -v, a stalled run", () => {
  /**
   * Shortens both the initial 10-second delay and the 4-minute repeat interval to 100 ms. Both are needed,
   * because the first reminder may have nothing to report yet.
   */
  const hurry = `const wait = setTimeout; globalThis.setTimeout = (run, ms, ...rest) => wait(run, [10_000, 240_000].includes(ms) ? 100 : ms, ...rest);`;
  const environment = { NODE_OPTIONS: `--import data:text/javascript,${encodeURIComponent(hurry)}` };
  const quiet = () => ["run", "--endpoint", stub?.origin ?? "", "a"];

  test("eventually reports who holds the lock", async () => {
    const blockedBy = [{ sessionRef: "77aa", label: "deploy@ci", heldMs: 720_000 }];
    const waiting = { claimId: "3f9a_1", state: "waiting", position: 1, waitedMs: 5, blockedBy };
    let isFree = false;
    await serve({
      acquire: () => ({ status: 202, body: waiting }),
      release: ({ method }) => ({ status: 200, body: method === "GET" && !isFree ? waiting : held }),
    });
    const running = start([...quiet(), "-c", "exit 3"], { environment });

    await running.waitForOutput(
      "stderr",
      /^holdfast: waiting for a at position 1, held by deploy@ci \(session 77aa\) for 12m/m,
    );

    isFree = true;
    expect((await running.ended).code).toBe(3);
  });

  test("stays silent with --once, so that cron does not send an email from every host", async () => {
    const blockedBy = [{ sessionRef: "77aa", label: "deploy@ci", heldMs: 720_000 }];
    const waiting = { claimId: "3f9a_1", state: "waiting", position: 1, waitedMs: 5, blockedBy };
    const note = "monday";
    const startMs = performance.now();
    const { requests } = await serve({
      acquire: () => ({ status: 202, body: waiting }),
      release: () => ({ status: 200, body: performance.now() < startMs + 2_000 ? waiting : held }),
      lock: () => ({ status: 200, body: { lock: "a", note } }),
    });

    const result = await start([...quiet(), "--once", note, "--", "true"], { environment }).ended;

    expect(requests.length).toBeGreaterThan(5);
    expect(result).toMatchObject({ code: 0, stdout: "", stderr: "" });
  });

  test("eventually reports which leftover child process is delaying the lock's release", async () => {
    await serve({});
    const script = "exec 3<&0; (read line <&3) & exit 3";
    const running = start([...quiet(), "-c", script], { environment });

    await running.waitForOutput(
      "stderr",
      /^holdfast: the command exited \S+ ago, but a is still held .*: process (\d+) \(\w+\)\. To release it, run: kill \1$/m,
    );

    running.child.stdin?.end("\n");
    expect((await running.ended).code).toBe(3);
  });
});

test("a release request is retried until the server responds", async () => {
  let count = 0;
  const { requests } = await serve({
    release: () => (++count < 3 ? "hang-up" : { status: 200, body: { state: "ended", reason: "released" } }),
  });

  expect((await runToEnd(runArgs("-c", "exit 3"))).code).toBe(3);
  expect(requests.filter((one) => kindOf(one) === "release")).toHaveLength(3);
});

test("a signal does not abort an in-flight release, so the lock avoids lock-delay", async () => {
  let count = 0;
  let interrupt = (): void => undefined;
  await serve({
    release: () => {
      if (++count > 1) return { status: 200, body: { state: "ended", reason: "released" } };
      interrupt();
      return "hang-up";
    },
  });
  const running = start(runArgs("-c", "read line; exit 3"));
  interrupt = () => running.child.kill("SIGTERM");
  running.child.stdin?.end("\n");

  const result = await running.ended;
  expect([result.code, eventsIn(result.stderr).at(-1)]).toEqual([
    3,
    expect.objectContaining({ event: "released" }),
  ]);
});

test("a keepalive is retried after an error that does not end the session", async () => {
  const { requests } = await serve({
    keep: () => ({ status: 500, body: { code: "internal", detail: "Oh." } }),
  });
  const running = start(runArgs("-c", "read line; exit 3"));
  await until(() => requests.filter((one) => kindOf(one) === "keep").length > 2);

  running.child.stdin?.end("\n");

  expect((await running.ended).code).toBe(3);
});

test("`run` sends the given claim and session options", async () => {
  const { requests } = await serve({});
  const read = { ...held, maxHoldLeftMs: 60_000 };
  const acquire = () => JSON.parse(requests.filter((one) => kindOf(one) === "acquire").at(-1)?.body ?? "{}");

  await runToEnd(runArgs("-s", "--lock-delay", "2s", "--label", "me", "--ttl", "30s", "--", "true"));
  expect(acquire()).toMatchObject({
    mode: "shared",
    lockDelayMs: 2000,
    owner: expect.stringMatching(/^run-/),
  });
  expect(JSON.parse(requests.find((one) => kindOf(one) === "open")?.body ?? "{}")).toMatchObject({
    label: "me",
    ttlMs: 30_000,
  });

  await runToEnd(runArgs("--permits", "2", "--capacity", "5", "-w", "1s", "--", "true"));
  expect(requests.filter((one) => kindOf(one) === "acquire").at(-1)?.url).toBe("/v1/semaphores/a:acquire");
  expect(acquire()).toMatchObject({ permits: 2, capacity: 5, lockDelayMs: 5000 });

  await stub?.close();
  await serve({
    release: ({ method }) => ({ status: 200, body: method === "GET" ? read : { state: "ended" } }),
  });
  const result = await run(runArgs("--max-hold", "1m", "-c", "echo $HOLDFAST_SEQUENCER $HOLDFAST_MODE"));
  expect(result).toMatchObject({ code: 0, stdout: "hf1.abc exclusive\n" });
  expect(JSON.parse(stub?.requests.find((one) => kindOf(one) === "acquire")?.body ?? "{}")).toMatchObject({
    maxHoldMs: 60_000,
  });
});

test.each([[], ["-n"]])(
  "with flags %j, a claim cancelled by a broken connection is requested again with a new ID",
  async (...flags) => {
    let count = 0;
    const { requests } = await serve({
      acquire: () => {
        count++;
        if (count === 1) return "hang-up";
        if (count === 2) return { status: 409, body: { code: "claim-ended", detail: "It has ended." } };
        return { status: 200, body: { ...held, claimId: "3f9a_2" } };
      },
    });

    expect((await runToEnd(runArgs(...flags, "-c", "exit 3"))).code).toBe(3);
    const ids = requests
      .filter((one) => kindOf(one) === "acquire")
      .map(({ body }) => JSON.parse(body).claimId as string);
    expect(ids).toEqual(["3f9a_1", "3f9a_1", "3f9a_2"]);
  },
);

test.each(["cancelled", "forgotten"])("a claim that is %s as its wait ends is a timeout", async (reason) => {
  await serve({
    acquire: () => ({ status: 202, body: { claimId: "3f9a_1", state: "waiting" } }),
    // This handler also gets the long poll.
    release: () => ({ status: 200, body: { claimId: "3f9a_1", state: "ended", reason } }),
  });

  const result = await runToEnd(runArgs("-w", "1ms", "--", "true"));

  expect(result).toMatchObject({ code: 75, stderr: expect.stringContaining("not acquired in time") });
});

test("a nested run releases its claim if the acquire fails with an internal server error", async () => {
  const { requests } = await serve({
    keep: () => ({ status: 200, body: session }),
    acquire: () => ({ status: 500, body: { code: "internal", detail: "Oh." } }),
  });
  const environment = { HOLDFAST_SESSION: "s".repeat(16), HOLDFAST_OWNER: "run-outer" };

  expect((await runToEnd(runArgs("--", "true"), environment)).code).toBe(70);
  const [claimId] = requests
    .filter((one) => kindOf(one) === "acquire")
    .map(({ body }) => JSON.parse(body).claimId);
  const released = requests.filter((one) => kindOf(one) === "release");
  expect(released.map(({ url }) => url)).toEqual([`/v1/claims/${claimId}`]);
});
