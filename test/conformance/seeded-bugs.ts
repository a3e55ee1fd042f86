/** Bugs that are seeded into a copy of the built TypeScript library, each with a scenario that must catch it. */
import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "../support/root.ts";
import { nodeDriver } from "./clients.ts";
import type { DriverCommand } from "./driver.ts";

interface Edit {
  /** A module of `dist/clients/typescript`. */
  readonly file: string;
  readonly change: readonly [from: string, to: string];
}

export interface SeededBug extends Edit {
  readonly name: string;
  /** The same bug in a second module, which could otherwise mask it. */
  readonly also?: Edit;
  /** A part of the scenario's title. */
  readonly scenario: string;
  readonly failure: RegExp;
  /** True if the scenario fails by timing out, or only after a long wait. */
  readonly hangs?: true;
}

const twoHolders = /two holders/;

export const seededBugs: readonly SeededBug[] = [
  {
    name: "ignores `ended` in keepalive responses",
    file: "session/lease.js",
    change: ["const end = lease.ended.find(", "const end = [].find("],
    scenario: "a hold that is revoked",
    failure: twoHolders,
  },
  {
    name: "ignores `revokes` in keepalive responses",
    file: "session/lease.js",
    change: ["return revokes.map(({ claimId, leftMs", "return [].map(({ claimId, leftMs"],
    scenario: "grace period",
    failure: /beyond its deadline/,
  },
  {
    name: "acknowledges an ended hold that is still in use",
    file: "session/acknowledgment.js",
    change: ["inUse.has(end.claimId)", "false"],
    scenario: "keeps a rival waiting",
    failure: twoHolders,
  },
  {
    name: "treats 410 as a successful renewal",
    file: "session/lease.js",
    change: ['phase: "lost", isRenewing: false', "validUntilMs: 1e9, renewAtMs: 1e9, isRenewing: false"],
    scenario: "session is killed",
    failure: twoHolders,
  },
  {
    name: "ignores `maxHoldLeftMs`",
    file: "acquire/hold.js",
    change: ["sentAtMs + maxHoldLeftMs", "Infinity"],
    scenario: "maximum hold time",
    failure: /beyond its deadline/,
  },
  {
    name: "does not count the time during which it was paused",
    file: "transport/elapsed.js",
    change: ["baseElapsedMs + stepMs", "baseElapsedMs + Math.min(stepMs, 1_500)"],
    // The age of a report from the renewal thread would reveal the pause.
    also: {
      file: "transport/host-clock.js",
      change: ["return Math.max(", "return to.monotonicMs - from.monotonicMs > 1_500 ? 1_500 : Math.max("],
    },
    scenario: "right after a pause",
    failure: twoHolders,
  },
  {
    name: "counts its lease from the response",
    file: "session/lease.js",
    change: ["renewingSinceMs + grant.leaseMs", "nowMs + grant.leaseMs"],
    scenario: "from when it sent",
    failure: twoHolders,
  },
  {
    name: "measures time on the wall clock alone",
    file: "transport/elapsed.js",
    change: [
      "const { base, baseElapsedMs } = before;",
      "return { ...before, elapsedMs: sample.wallMs - before.base.wallMs };",
    ],
    scenario: "wall clock is set back",
    failure: twoHolders,
  },
  {
    name: "retries an acquire with a new claim ID",
    file: "routing/send-loop.js",
    change: [
      "time.spend(pauseMs);",
      'time.spend(pauseMs); if (request.body?.claimId) request.body.claimId += "0";',
    ],
    scenario: "response to an acquire",
    failure: /not-acquired/,
  },
  {
    name: "does not release a cancelled claim",
    file: "acquire/pending-claim.js",
    change: ["async #giveUp() {", "async #giveUp() { return;"],
    scenario: "ghost grant",
    failure: /the ghost grant/,
    hangs: true,
  },
  {
    name: "replaces invalid Unicode in names",
    file: "holdfast.js",
    change: [
      "async lock(resources, options = {}) {",
      "async lock(resources, options = {}) { resources = resources.toWellFormed();",
    ],
    scenario: "not valid Unicode",
    failure: /expected undefined/,
  },
  {
    name: "does not compare the endpoints' cluster IDs",
    file: "routing/requests.js",
    change: ["given.length < 2", "given.length > 0"],
    scenario: "two clusters",
    failure: /waiting for the rejection/,
    hangs: true,
  },
  {
    name: "mistakes a proxy's response for a node's",
    file: "transport/classify.js",
    change: ['headers["holdfast-node"]?.toString()', '"node"'],
    scenario: "a proxy responds",
    failure: /the client failed: lost/,
    hangs: true,
  },
  {
    name: "does not learn the cluster ID",
    file: "routing/addresses.js",
    change: ["cluster.id ??= result.clusterId;", ""],
    scenario: "another cluster at an advertised address",
    failure: /but no session does|expected undefined to be 'other'/,
    hangs: true,
  },
  {
    name: "closes its session under running callbacks",
    file: "calls/runner.js",
    change: ["call.isRunning = true;", ""],
    scenario: "signals its running functions",
    failure: twoHolders,
  },
  {
    name: "abandons a keepalive after 5 s",
    file: "session/keepalive.js",
    change: ["leaseLeftMs: leftMs", "leaseLeftMs: Math.min(leftMs, 5_000)"],
    scenario: "a third of its TTL",
    failure: /a slow response counted as lost/,
    hangs: true,
  },
  {
    name: "relies on its renewal thread to report the deadline",
    file: "session/thread-keeper.js",
    change: ["nextEndMs(lease) - lease.nowMs", "1e9"],
    scenario: "internal failure",
    failure: /waiting for the event "lost"/,
    hangs: true,
  },
];

/** Copies the library, seeds the bug, and returns a driver that uses the copy. */
export function driverWithBug(bug: SeededBug): DriverCommand {
  const copy = join(root, "test/.artifacts/conformance", `bug-${seededBugs.indexOf(bug)}`);
  rmSync(copy, { recursive: true, force: true });
  for (const part of ["index.js", "api", "base", "clients/typescript"])
    cpSync(join(root, "dist", part), join(copy, part), { recursive: true });
  applyEdit(copy, bug);
  if (bug.also !== undefined) applyEdit(copy, bug.also);
  return { ...nodeDriver("typescript.mjs"), environment: { CONFORMANCE_LIBRARY: join(copy, "index.js") } };
}

function applyEdit(copy: string, { file, change: [from, to] }: Edit): void {
  const path = join(copy, "clients/typescript", file);
  const text = readFileSync(path, "utf8");
  if (text.split(from).length !== 2) throw new Error(`${file} must contain "${from}" exactly once`);
  writeFileSync(path, text.replace(from, to));
}
