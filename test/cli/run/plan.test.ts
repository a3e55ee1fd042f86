import fc from "fast-check";
import { describe, expect, test } from "vitest";
import {
  childExitCode,
  clipGrace,
  exitCodeBeforeStart,
  killAtMs,
  maxHoldTimes,
  planRun,
  spawnExitCode,
} from "../../../src/cli/run/plan.ts";
import { isOfEndedRun } from "../../../src/cli/run/session.ts";
import { endSignals, forwardedSignals, parseSignal } from "../../../src/cli/signals.ts";
import type { ClaimStatus } from "../../../src/clients/typescript/session/lease.ts";
import { scaled } from "../../support/scale.ts";

function planOf(options: object, ...args: readonly string[]) {
  const dashes = args.indexOf("--");
  const operands = dashes < 0 ? args : [...args.slice(0, dashes), ...args.slice(dashes + 1)];
  return planRun({ timeout: 1, ...options }, operands, ["run", ...args]);
}

describe("planRun", () => {
  test("defaults to an exclusive lock and an unlimited wait", () => {
    expect(planOf({}, "a", "--", "cmd", "-x", "--", "y")).toEqual({
      keepsStderr: false,
      name: "a",
      wanted: { lock: "a", mode: "exclusive" },
      file: "cmd",
      args: ["-x", "--", "y"],
      waitMs: undefined,
      notAcquiredCodes: { held: 75, other: 75 },
      onLost: "TERM",
      ignored: [],
      graceMs: 5000,
      maxHoldMs: undefined,
      leftovers: "wait",
      forwardTo: "all",
      isElection: false,
    });
  });

  test.each([
    [{ shared: true }, { wanted: { lock: "a", mode: "shared" } }],
    [{ permits: 2, capacity: 5 }, { wanted: { semaphore: "a", permits: 2, capacity: 5 } }],
    [
      { nonblock: true, conflictExitCode: 9 },
      { waitMs: 0, notAcquiredCodes: { held: 9, other: 9 } },
    ],
    [{ wait: 10 }, { waitMs: 10, notAcquiredCodes: { held: 75, other: 75 } }],
    [{ ifHeld: "skip" }, { waitMs: 0, notAcquiredCodes: { held: 0, other: 75 } }],
    [{ ifHeld: "fail" }, { waitMs: 0, notAcquiredCodes: { held: 75, other: 75 } }],
    [{ grace: 0 }, { graceMs: 0 }],
  ])("maps options %j to %j", (options, parts) => {
    expect(planOf(options, "a", "--", "cmd")).toMatchObject(parts);
  });

  test("runs the -c command line in a shell", () => {
    expect(planOf({ command: "a | b" }, "a")).toMatchObject({ file: "/bin/sh", args: ["-c", "a | b"] });
  });

  test.each([
    [{ exclusive: true, shared: true }, ["a", "--", "c"], /-x and -s are mutually exclusive/],
    [
      { shared: true, permits: 1 },
      ["a", "--", "c"],
      /--permits and --slots \(for semaphores\) cannot be combined with -x or -s/,
    ],
    [{ capacity: 1 }, ["a", "--", "c"], /add --permits 1/],
    [{ nonblock: true, wait: 1 }, ["a", "--", "c"], /-n and --wait are mutually exclusive/],
    [{ ifHeld: "skip", wait: 1 }, ["a", "--", "c"], /--if-held does not wait/],
    [{ ifHeld: "skip", conflictExitCode: 1 }, ["a", "--", "c"], /cannot be combined with -E/],
    [{ maxHold: 0 }, ["a", "--", "c"], /--max-hold must be greater than 0/],
    [{ ignore: ["HUP", "TERM"] }, ["a", "--", "c"], /--ignore TERM .* --on-lost/],
    [{}, ["a"], /missing command: holdfast run a -- COMMAND/],
    [{}, ["a", "--"], /missing command/],
    [{}, ["a", "ls", "x"], /put -- before the command: holdfast run a -- ls x/],
    [{}, ["run", "ls"], /: holdfast run run -- ls$/],
    [{}, ["a", "echo hi; date"], /put -c before a shell command line: holdfast run a -c 'echo hi; date'$/],
    [{}, ["a", "b", "--", "ls"], /expected one name before --, got 2: 'a' and 'b'/],
    [{ command: "x" }, ["a", "--", "ls"], /-c cannot be combined with a command after --/],
    [{}, ["a//b", "--", "ls"], /must not/],
  ])("rejects options %j with arguments %j", (options, args, text) => {
    expect(() => planOf(options, ...args)).toThrow(text);
  });
});

test.each([
  ["TERM", "TERM"],
  ["sigusr1", "USR1"],
  ["9", "KILL"],
  ["15", "TERM"],
])("parseSignal parses %s as %s", (text, signal) => {
  expect(parseSignal(text, endSignals)).toBe(signal);
});

test.each(["STOP", "CONT", "TREM", "", "0", "99"])(
  "parseSignal rejects %j as a termination signal",
  (text) => {
    expect(() => parseSignal(text, endSignals)).toThrow(/Expected one of TERM, HUP/);
  },
);

test("--ignore accepts HUP but not KILL", () => {
  expect(parseSignal("sighup", forwardedSignals)).toBe("HUP");
  expect(() => parseSignal("KILL", forwardedSignals)).toThrow(
    "Expected one of HUP, INT, QUIT, TERM, USR1, USR2.",
  );
});

describe("exit codes of `holdfast run`", () => {
  test.each([
    [{ code: 0, signal: null }, 0],
    [{ code: 255, signal: null }, 255],
    [{ code: null, signal: "SIGKILL" as const }, 137],
    [{ code: null, signal: "SIGTERM" as const }, 143],
  ])("a child's exit status %j maps to %i", (ended, code) => {
    expect(childExitCode(ended)).toBe(code);
  });

  test.each([
    ["ENOENT", 127],
    ["ENOTDIR", 127],
    ["EACCES", 126],
    ["E2BIG", 126],
    [undefined, 126],
  ])("spawn error %s maps to %i", (code, exitCode) => {
    expect(spawnExitCode(code)).toBe(exitCode);
  });

  test.each([
    [75, "locked", 8],
    [75, "wait-timeout", 8],
    [75, "refused", 8],
    [75, "deadlock", 9],
    [75, "session-expired", 75],
    [69, "unreachable", 69],
    [69, "lapsed", 69],
    [64, "usage", 64],
    [1, "capacity-conflict", 64],
    [1, "kind-mismatch", 64],
    [1, "not-found", 64],
    [1, "session-expired", 75],
    [90, "claim-lost", 75],
    [1, "already-waiting", 9],
    [1, "quota", 69],
    [1, "config-conflict", 69],
    [77, "not-holder", 77],
    [1, "internal", 70],
    [126, "command-not-executable", 126],
    [127, "command-not-found", 127],
  ])(
    "a failure before the command starts, with CLI exit code %i and error %s, maps to %i",
    (exitCode, code, expected) => {
      expect(exitCodeBeforeStart({ exitCode, code, detail: "" }, { held: 8, other: 9 })).toBe(expected);
    },
  );
});

test.each([
  ["closed", "session-expired", { ended: { reason: "closed" } }, true],
  ["forgotten", "not-found", {}, true],
  ["expired", "session-expired", { ended: { reason: "expired" } }, false],
  ["killed", "session-expired", { ended: { reason: "killed" } }, false],
] as const)(
  "isOfEndedRun detects whether an inherited %s session belongs to a finished run",
  (_, code, body, isEnded) => {
    expect(isOfEndedRun({ exitCode: 1, code, detail: "", body: JSON.stringify(body) })).toBe(isEnded);
  },
);

describe("the SIGKILL deadline for the command's process group", () => {
  type Over = ClaimStatus & { readonly kind: "over" };
  const lapsed: Over = { kind: "over", over: { kind: "lapsed" }, knownUntilMs: 1000 };
  const forced: Over = { kind: "over", over: { kind: "claim-ended", reason: "forced" }, knownUntilMs: 1000 };

  test("is the lease deadline plus the grace period, regardless of when the expiry was noticed", () => {
    expect(killAtMs(lapsed, { nowMs: 1000, graceMs: 300, lockDelayMs: 5000 })).toBe(1300);
    expect(killAtMs(lapsed, { nowMs: 90_000, graceMs: 300, lockDelayMs: 5000 })).toBe(1300);
    expect(killAtMs(lapsed, { nowMs: 1000, graceMs: 5000, lockDelayMs: 200 })).toBe(1200);
  });

  test("is one grace period after a loss is reported, but no later than the lease deadline", () => {
    expect(killAtMs(forced, { nowMs: 400, graceMs: 300, lockDelayMs: 0 })).toBe(700);
    expect(killAtMs(forced, { nowMs: 900, graceMs: 300, lockDelayMs: 0 })).toBe(1000);
  });

  test("is never later than the end of the lock-delay or hand-back that protects the lock", () => {
    const any = fc.integer({ min: 0, max: 100_000 });
    fc.assert(
      fc.property(any, any, any, any, (knownUntilMs, nowMs, graceMs, lockDelayMs) => {
        const times = { nowMs, graceMs, lockDelayMs };

        expect(killAtMs({ ...lapsed, knownUntilMs }, times)).toBeLessThanOrEqual(knownUntilMs + lockDelayMs);
        expect(killAtMs({ ...forced, knownUntilMs }, times)).toBeLessThanOrEqual(knownUntilMs);
        expect(clipGrace(graceMs, lockDelayMs)).toBeLessThanOrEqual(lockDelayMs);
      }),
      { numRuns: scaled(500, 100) },
    );
  });

  test("falls before max-hold elapses, and the grace period is capped at half of max-hold", () => {
    expect(maxHoldTimes({ untilMs: 60_000, maxHoldMs: 60_000, graceMs: 5000 })).toEqual({
      signalAtMs: 54_500,
      killAtMs: 59_500,
    });
    expect(maxHoldTimes({ untilMs: 2000, maxHoldMs: 2000, graceMs: 5000 })).toEqual({
      signalAtMs: 800,
      killAtMs: 1800,
    });
  });
});
