/**
 * Injects one planned fault: selects the victims, applies the fault, checks for the expected behavior, and
 * heals the fault. docs/operations/troubleshooting.md specifies the expected behavior. Affects only the
 * members passed to it.
 */
import { readdirSync, readFileSync, renameSync, statSync, writeFileSync } from "node:fs";
import { cp, rm } from "node:fs/promises";
import { join } from "node:path";
import { unreachable } from "../../../src/base/assert.ts";
import { pause } from "../../support/wait.ts";
import type { DiskCapabilities } from "./disks.ts";
import { blockDials, hangDisk, shortenTerms, slowDisk } from "./gray-failures.ts";
import { formatExit, isStorageRejection, type Member, type Members, startLimitMs } from "./members.ts";
import { combineUndos, type Undo } from "./network.ts";
import type { Flow } from "./proxy.ts";
import { type FaultKind, isLight, type PlannedFault, toleratedFailures } from "./schedule.ts";

export type Injection =
  | { readonly kind: "installed"; readonly detail: string; readonly hitLeader?: boolean }
  /** This machine does not support the fault. */
  | { readonly kind: "skipped"; readonly reason: string }
  /** The fault was attempted, but may not have had its intended effect. */
  | { readonly kind: "indeterminate"; readonly reason: string };

export interface FaultContext {
  readonly members: Members;
  readonly abilities: DiskCapabilities;
  /** The members that are currently affected by a fault. */
  readonly taken: Set<string>;
  /** Reports a violation of one of Holdfast's guarantees. */
  readonly reportViolation: (text: string) => void;
  /** Pauses a client process for longer than its TTL. The client attempts a write when resumed. */
  readonly pauseClient: () => Promise<Injection>;
  /** Checked between the steps of a fault. Returns true if the fault should end early. */
  readonly isStopping: () => boolean;
}

/** Injects the fault and heals it. The caller must check that all members are ready again. */
export async function injectFault(fault: PlannedFault, context: FaultContext): Promise<Injection> {
  const missing = missingFor(fault.kind, context.abilities);
  if (missing !== undefined) return { kind: "skipped", reason: missing };
  if (fault.kind === "client-pause") return context.pauseClient();
  const leader = await context.members.currentLeader();
  // Choose and reserve the victims without an await in between, or a concurrent fault could choose them too.
  const victims = victimsOf(fault, leader, context);
  if (victims.length === 0) return { kind: "indeterminate", reason: "no member was available as a victim" };
  // A member that is only slowed or briefly disconnected still counts toward the quorum.
  const unavailable = isLight(fault.kind) ? [] : victims;
  for (const { id } of unavailable) context.taken.add(id);
  try {
    const injection = await applyFault(fault, victims, context);
    return injection.kind === "installed"
      ? { ...injection, hitLeader: leader !== undefined && victims.includes(leader) }
      : injection;
  } finally {
    for (const { id } of unavailable) context.taken.delete(id);
  }
}

/** Returns the reason that this machine cannot inject the fault, or undefined if it can. */
export function missingFor(kind: FaultKind, { mount, cut }: DiskCapabilities): string | undefined {
  if (kind === "disk-full") return mount.missing;
  return kind === "power-cut" ? (mount.missing ?? cut.missing) : undefined;
}

const wantsAlwaysLeader: ReadonlySet<FaultKind> = new Set([
  "leader-from-peers",
  "clients-from-leader",
  "slow-disk",
]);

function victimsOf(
  fault: PlannedFault,
  leader: Member | undefined,
  { members, taken }: FaultContext,
): readonly Member[] {
  const needsDisk = fault.kind === "disk-full" || fault.kind === "power-cut";
  const free = members.remaining.filter(
    ({ id, isUp, disk }) => isUp && !taken.has(id) && (!needsDisk || disk !== undefined),
  );
  const isWanted = fault.wantsLeader || wantsAlwaysLeader.has(fault.kind);
  const preferred = fault.victims.map((at) => members.all[at]);
  const first = isWanted ? [leader] : [];
  const order = [...new Set([...first, ...preferred, ...free])].filter(
    (one) => one !== undefined && free.includes(one),
  );
  const unavailable = members.all.length - members.remaining.length + taken.size;
  const spare = toleratedFailures(members.all.length) - unavailable;
  const keepsAllMembers = isLight(fault.kind) || fault.kind === "clients-from-leader";
  const most = fault.isQuorumSafe && !keepsAllMembers ? spare : members.all.length;
  return (order as readonly Member[]).slice(0, Math.min(countOf(fault, members), most));
}

function countOf({ kind, victims }: PlannedFault, { all }: Members): number {
  switch (kind) {
    case "kill":
    case "restart":
    case "terminate":
    case "pause":
    case "pause-beyond-ttl":
    case "split":
    case "power-cut":
      return victims.length;
    case "swapped":
      // Swap two data directories only if the cluster tolerates two failures.
      return toleratedFailures(all.length) >= 2 ? 2 : 1;
    default:
      return 1;
  }
}

async function applyFault(
  fault: PlannedFault,
  victims: readonly Member[],
  context: FaultContext,
): Promise<Injection> {
  const [victim] = victims as readonly [Member, ...Member[]];
  const victimIds = victims.map(({ id }) => id).join(", ");
  switch (fault.kind) {
    case "kill":
    case "restart":
      await Promise.all(victims.map((one) => one.kill()));
      await pause(fault.holdMs);
      for (const one of victims) one.start();
      return installed(`${victimIds} killed, restarted after ${fault.holdMs} ms`);
    case "terminate": {
      const ended = await Promise.all(victims.map((one) => one.terminate()));
      if (ended.includes(false))
        context.reportViolation(`at least one of ${victimIds} did not exit within 10 s of SIGTERM`);
      await pause(fault.holdMs);
      for (const one of victims) one.start();
      return installed(`${victimIds} terminated, restarted after ${fault.holdMs} ms`);
    }
    case "pause":
    case "pause-beyond-ttl":
      for (const one of victims) one.node.signal("SIGSTOP");
      await pause(fault.holdMs);
      for (const one of victims) one.node.signal("SIGCONT");
      return installed(`${victimIds} paused for ${fault.holdMs} ms`);
    case "split":
    case "one-way":
    case "bridge":
    case "leader-from-peers":
    case "clients-from-leader":
    case "slow-link":
      return disturb(fault, victims, context);
    case "flapping":
      return flap(fault, victim, context);
    case "reset":
      return resetLinks(fault, victim, context);
    case "wiped":
      return wipe(victim, context);
    case "swapped":
      return swap(victims, context);
    case "flipped":
      return flip(fault, victim, context);
    case "disk-full":
      return fillDisk(victim, context);
    case "power-cut":
      return cutPower(fault, victims);
    case "hung-disk":
      return hangDisk(victim, context);
    case "slow-disk":
      return slowDisk(victim, context);
    case "one-way-dial":
      return blockDials(victim, fault.holdMs, context);
    case "short-terms":
      return shortenTerms(fault.index, context);
    case "client-pause":
      return context.pauseClient();
    default:
      return unreachable(fault.kind);
  }
}

function installed(detail: string): Injection {
  return { kind: "installed", detail };
}

// ---- links

async function disturb(
  fault: PlannedFault,
  victims: readonly Member[],
  context: FaultContext,
): Promise<Injection> {
  const { undo, detail } = disturbance(fault, victims, context);
  try {
    await pause(fault.holdMs);
  } finally {
    undo();
  }
  return installed(`${detail}, for ${fault.holdMs} ms`);
}

function disturbance(
  fault: PlannedFault,
  victims: readonly Member[],
  { members }: FaultContext,
): { readonly undo: Undo; readonly detail: string } {
  const { network } = members;
  const [a = 0, b = 0, c = 0] = fault.draws;
  const [{ id: victim }] = victims as readonly [Member, ...Member[]];
  const taken = victims.map(({ id }) => id);
  const others = members.all.map(({ id }) => id).filter((id) => !taken.includes(id));
  const passes = passesOf(fault);
  switch (fault.kind) {
    case "split": {
      // If the fault breaks the quorum, isolate the victims from each other as well.
      const isShattered = !fault.isQuorumSafe;
      const groups = isShattered ? [...taken.map((id) => [id]), others] : [taken, others];
      const cuts = groups.flatMap((one, i) =>
        groups.slice(i + 1).map((other) => network.split(one, other, passes)),
      );
      return {
        undo: combineUndos(cuts),
        detail: `${groups.map((group) => group.join("+")).join(" | ")} (${passes})`,
      };
    }
    case "one-way": {
      const peers = a < 0.5 ? others : others.slice(0, 1);
      const isOut = b < 0.5;
      const undos = peers.map((id) =>
        isOut ? network.disturb(victim, id, { passes }) : network.disturb(id, victim, { passes }),
      );
      const direction = isOut ? "cannot send to" : "cannot receive from";
      return { undo: combineUndos(undos), detail: `${victim} ${direction} ${peers.join(", ")} (${passes})` };
    }
    case "bridge": {
      const half = Math.ceil(others.length / 2);
      const [left, right] = [others.slice(0, half), others.slice(half)];
      const undo = network.split(left, right, passes);
      return { undo, detail: `${left.join("+")} | ${right.join("+")}, both reach ${victim} (${passes})` };
    }
    case "leader-from-peers":
      return {
        undo: network.split([victim], others, passes),
        detail: `${victim} is isolated from all other members (${passes})`,
      };
    case "clients-from-leader": {
      const undo = network.disturbBoth("clients", victim, { passes });
      return { undo, detail: `clients cannot reach ${victim} (${passes})` };
    }
    default: {
      const flow = { delayMs: Math.round(10 + a * 70), bytesPerSecond: Math.round(40_000 + b * 400_000) };
      const peers = c < 0.5 ? others : others.slice(0, 1);
      const undo = combineUndos(peers.map((id) => network.disturbBoth(victim, id, flow)));
      const text = `${flow.delayMs} ms and ${Math.round(flow.bytesPerSecond / 1_000)} kB/s`;
      return { undo, detail: `${text} between ${victim} and ${peers.join(", ")}` };
    }
  }
}

function passesOf({ draws }: PlannedFault): Exclude<Flow["passes"], "all"> {
  return (draws[6] ?? 0) < 0.5 ? "hold" : "swallow";
}

async function flap(
  fault: PlannedFault,
  { id }: Member,
  { members, isStopping }: FaultContext,
): Promise<Injection> {
  const [a = 0, b = 0, c = 0] = fault.draws;
  const others = members.all.map((one) => one.id).filter((other) => other !== id);
  const peers = a < 0.5 ? others : others.slice(0, 1);
  const [downMs, upMs] = [Math.round(30 + b * 270), Math.round(30 + c * 220)];
  const until = performance.now() + fault.holdMs;
  let cuts = 0;
  while (performance.now() < until && !isStopping()) {
    const undo = members.network.split([id], peers, passesOf(fault));
    cuts++;
    await pause(downMs);
    undo();
    await pause(upMs);
  }
  return installed(
    `the link from ${id} to ${peers.join(", ")} flapped ${cuts} times (${downMs} ms down, ${upMs} ms up)`,
  );
}

async function resetLinks(
  fault: PlannedFault,
  { id }: Member,
  { members }: FaultContext,
): Promise<Injection> {
  const others = members.all.map((one) => one.id).filter((other) => other !== id);
  const times = 3;
  for (let i = 0; i < times; i++) {
    for (const other of others) members.network.reset(id, other);
    await pause(fault.holdMs / times);
  }
  return installed(`all connections of ${id} reset ${times} times`);
}

// ---- data directories

async function wipe(member: Member, context: FaultContext): Promise<Injection> {
  const { node } = member;
  const kept = `${node.dataPath}.kept`;
  await member.kill();
  renameSync(node.dataPath, kept);
  try {
    await member.init();
    await expectStartupFailure(member, {}, "was wiped and reinitialized", context);
  } finally {
    await rm(node.dataPath, { recursive: true, force: true });
    renameSync(kept, node.dataPath);
  }
  member.start();
  return installed(`${member.id} was wiped and rejected; restarted with its original directory`);
}

async function swap(victims: readonly Member[], context: FaultContext): Promise<Injection> {
  const [a, b] = victims as readonly [Member, Member | undefined];
  if (b === undefined) {
    const { members } = context;
    const other = members.all[(members.all.indexOf(a) + 1) % members.all.length] as Member;
    const copy = join(members.directory, `${a.id}-has-${other.id}`);
    await a.terminate();
    await copyLive(other.node.dataPath, copy);
    await expectStartupFailure(a, { data: copy }, `was started with the directory of ${other.id}`, context);
    await rm(copy, { recursive: true, force: true });
    a.start();
    return installed(`${a.id} started with the directory of ${other.id} and was rejected`);
  }
  await Promise.all([a.terminate(), b.terminate()]);
  await Promise.all([
    expectStartupFailure(a, { data: b.node.dataPath }, `was started with the directory of ${b.id}`, context),
    expectStartupFailure(b, { data: a.node.dataPath }, `was started with the directory of ${a.id}`, context),
  ]);
  a.start();
  b.start();
  return installed(`${a.id} and ${b.id} started with swapped directories and were both rejected`);
}

/** Retries, because the running node may delete files during the copy. */
async function copyLive(from: string, to: string): Promise<void> {
  for (let tries = 0; ; tries++) {
    try {
      await cp(from, to, { recursive: true, force: true });
      return;
    } catch (error) {
      if (tries === 20) throw error;
    }
  }
}

async function expectStartupFailure(
  member: Member,
  options: { readonly data?: string },
  what: string,
  { reportViolation }: FaultContext,
): Promise<void> {
  member.start(options);
  member.expect(({ code }) => code === 78);
  const exit = await member.exitWithin(startLimitMs);
  if (exit === undefined) {
    reportViolation(
      `${member.id} ${what} and is still running after ${startLimitMs} ms; expected exit code 78`,
    );
    await member.kill();
  } else if (exit.code !== 78)
    reportViolation(`${member.id} ${what} and exited with ${formatExit(exit)}; expected 78`);
}

/**
 * Shuts the node down cleanly first, so that the corruption cannot be mistaken for a torn write from a crash.
 */
async function flip(
  fault: PlannedFault,
  member: Member,
  { reportViolation }: FaultContext,
): Promise<Injection> {
  const { dataPath } = member.node;
  const kept = `${dataPath}.kept`;
  await member.terminate();
  await rm(kept, { recursive: true, force: true });
  await cp(dataPath, kept, { recursive: true });
  const what = flipBytes(dataPath, fault.draws);
  member.start();
  member.expect(isStorageRejection);
  const until = performance.now() + startLimitMs;
  let wasReady = false;
  while (member.isUp && performance.now() < until && !wasReady) {
    wasReady = await member.isReady();
    if (!wasReady) await pause(30);
  }
  if (member.isUp) {
    // The checkers decide whether the node behaves correctly. Never restore the copy of the directory from
    // before the corruption, because that copy is now stale.
    member.isDamaged = true;
    await rm(kept, { recursive: true, force: true });
    if (!wasReady) reportViolation(`${member.id} with ${what} neither exited nor became ready`);
    return installed(`${member.id} started with ${what} and is running`);
  }
  const exit = await member.node.exit;
  await rm(dataPath, { recursive: true, force: true });
  renameSync(kept, dataPath);
  member.start();
  return installed(
    `${member.id} refused to start with ${what} (${formatExit(exit)}); restarted from the intact copy`,
  );
}

function flipBytes(path: string, draws: readonly number[]): string {
  const files = readdirSync(path, { recursive: true, encoding: "utf8" })
    .filter((name) => !/(^|\/)(LOCK|LOG|LOG\.old)$|^history\//.test(name))
    .map((name) => ({ name, path: join(path, name) }))
    .filter((file) => statSync(file.path).isFile() && statSync(file.path).size > 0)
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  const file = files[Math.floor((draws[0] ?? 0) * files.length)];
  if (file === undefined) throw new Error(`no files in ${path}`);
  const bytes = readFileSync(file.path);
  const offsets = draws
    .slice(1, 2 + Math.floor((draws[5] ?? 0) * 3))
    .map((draw) => Math.floor(draw * bytes.length));
  for (const [i, at] of offsets.entries()) {
    const mask = 1 << Math.floor((draws[(i + 2) % draws.length] ?? 0) * 8);
    bytes[at] = (bytes[at] ?? 0) ^ mask;
  }
  writeFileSync(file.path, bytes);
  return `a flipped bit at ${offsets.join(" and ")} of ${bytes.length} in ${file.name}`;
}

// ---- disks

async function fillDisk(member: Member, { members, reportViolation }: FaultContext): Promise<Injection> {
  const { disk } = member;
  if (disk === undefined) return { kind: "indeterminate", reason: `${member.id} has no dedicated disk` };
  member.expect(({ code }) => code === 70);
  let exit: Awaited<ReturnType<Member["exitWithin"]>>;
  try {
    await disk.fill();
    exit = await member.exitWithin(8_000);
  } finally {
    await disk.free();
  }
  if (exit === undefined) {
    const leader = await members.currentLeader();
    return {
      kind: "indeterminate",
      reason: `${member.id} did not write within 8 s (leader: ${leader?.id ?? "none"})`,
    };
  }
  if (exit.code !== 70)
    reportViolation(`${member.id} exited with ${formatExit(exit)} when its disk was full; expected 70`);
  member.start();
  return installed(
    `the disk of ${member.id} was filled; the node exited with ${formatExit(exit)} and was restarted`,
  );
}

async function cutPower(fault: PlannedFault, victims: readonly Member[]): Promise<Injection> {
  const hits = victims.flatMap((member) =>
    member.disk === undefined ? [] : [{ member, disk: member.disk }],
  );
  if (hits.length === 0) return { kind: "indeterminate", reason: "no victim has a dedicated disk" };
  // The processes keep running briefly, and must not acknowledge any write as synced during that time.
  for (const { member } of hits) member.expect(({ code, signal }) => signal === "SIGKILL" || code === 70);
  await Promise.all(hits.map(({ disk }) => disk.cutPower()));
  await pause((fault.draws[0] ?? 0) * 150);
  for (const { member } of hits) {
    member.node.signal("SIGKILL");
    await member.node.exit;
  }
  await pause(fault.holdMs);
  for (const { member, disk } of hits) {
    await disk.restorePower();
    member.start();
  }
  return installed(`power to ${hits.map(({ member }) => member.id).join(", ")} was cut`);
}
