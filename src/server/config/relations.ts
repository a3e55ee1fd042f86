/**
 * Cross-field validation of a cluster file: timing, limits, members and addresses. Each problem is attributed
 * to an explicitly set value, never to a default.
 */
import { isAllowed } from "../../api/access.ts";
import { formatAddress, type HostPort } from "../../base/host-port.ts";
import { settingOrder } from "../../core/locks/settings.ts";
import { canonicalAddress, isLoopback, isWildcard } from "./address.ts";
import type { ConfigProblem, Origin } from "./problems.ts";
import { anonymousRole, type ClusterConfig } from "./types.ts";

/** Where each value came from, by path (`timing.tickMs`, `members[0].peer`). */
export type Origins = ReadonlyMap<string, Origin>;

/** Returns the problems, and warnings about values that are valid but probably unintended. */
export function checkRelations(config: ClusterConfig, origins: Origins, mayBeExposed = false) {
  const problems: ConfigProblem[] = [];
  const report: Report = ([path, ...others], what, fix) => {
    const explicit = [path, ...others]
      .map((one) => origins.get(one))
      .find((origin) => origin?.kind !== "default");
    problems.push({ origin: explicit ?? { kind: "default" }, path, what, right: fix });
  };
  checkTiming(config, report);
  checkLimits(config, report);
  checkMembers(config, report);
  if (!mayBeExposed) checkExposure(config, report);
  checkIssuers(config, report);
  return { problems, warnings: problems.length > 0 ? [] : warningsOf(config) };
}

/**
 * Reports a problem. `paths` lists the invalid key first, followed by the keys that it depends on. The
 * problem is attributed to the first of them that was set explicitly.
 */
type Report = (paths: readonly [string, ...string[]], what: string, fix: string) => void;

function checkTiming({ timing }: ClusterConfig, report: Report): void {
  const { tickMs, heartbeatMs, electionTimeoutMs } = timing;
  for (const [name, value] of Object.entries({ heartbeatMs, electionTimeoutMs })) {
    if (value % tickMs === 0) continue;
    const fix = `use ${Math.max(1, Math.round(value / tickMs)) * tickMs}`;
    const what = `must be a multiple of tickMs (${tickMs}), got ${value}`;
    report([`timing.${name}`, "timing.tickMs"], what, fix);
  }
  if (electionTimeoutMs > 2 * heartbeatMs) return;
  report(
    ["timing.electionTimeoutMs", "timing.heartbeatMs"],
    `must be more than twice heartbeatMs (${heartbeatMs}), got ${electionTimeoutMs}`,
    `use ${((2 * heartbeatMs) / tickMs + 1) * tickMs} or more, so that two lost heartbeats do not trigger an election`,
  );
}

/** A smaller journal would have no room beside its manifest. */
const historyBytesMin = 131_072;
const memoryBytesMin = 64 << 20;

function checkLimits({ settings, node }: ClusterConfig, report: Report): void {
  const pairs = [
    ...settingOrder.map(
      ([low, high]) => [`settings.${low}`, settings[low], `settings.${high}`, settings[high]] as const,
    ),
    ["node.bodyBytes", node.bodyBytes, "node.batchBytes", node.batchBytes] as const,
  ];
  for (const [low, lowValue, high, highValue] of pairs) {
    if (lowValue <= highValue) continue;
    const what = `must not exceed ${high} (${highValue}), got ${lowValue}`;
    report([low, high], what, `lower ${low} or raise ${high}`);
  }
  if (node.memoryBytes > 0 && node.memoryBytes < memoryBytesMin) {
    const what = `must be at least ${memoryBytesMin}, got ${node.memoryBytes}`;
    report(["node.memoryBytes"], what, "give it in bytes, or use 0 to detect it");
  }
  if (node.historyBytes === 0 || node.historyBytes >= historyBytesMin) return;
  const what = `must be at least ${historyBytesMin}, got ${node.historyBytes}`;
  report(["node.historyBytes"], what, "raise it, or use 0 to disable history");
}

function checkMembers({ members, listen }: ClusterConfig, report: Report): void {
  const ids = new Map<string, number>();
  const addresses = new Map<string, string>();
  members.forEach(({ id, peer, http }, index) => {
    const at = `members[${index}]`;
    const first = ids.get(id);
    if (first === undefined) ids.set(id, index);
    else {
      const what = `is ${id}, which is already used by members[${first}]`;
      report([`${at}.id`], what, "give each member a unique id");
    }
    for (const [key, address] of Object.entries({ peer, http })) {
      const path = `${at}.${key}`;
      const formatted = formatAddress(address);
      const usedBy = addresses.get(canonicalAddress(address));
      if (usedBy === undefined) addresses.set(canonicalAddress(address), path);
      else report([path], `is ${formatted}, which is already used by ${usedBy}`, "use a different port");
      if (isWildcard(address.host)) {
        const fix = "use a reachable address here, and put the wildcard under listen";
        report([path], `is ${formatted}, a wildcard address that cannot be dialed`, fix);
      }
    }
  });
  const { http, peer } = listen;
  if (http !== undefined && peer !== undefined && canonicalAddress(http) === canonicalAddress(peer)) {
    const what = `is ${formatAddress(peer)}, which is already used by listen.http`;
    report(["listen.peer"], what, "use a different port");
  }
}

/** Requires encryption and authentication on every port that other hosts can reach. */
function checkExposure(config: ClusterConfig, report: Report): void {
  if (config.security.open || isSecured(config)) return;
  for (const [path, address] of exposedAddresses(config)) {
    const what = `is ${formatAddress(address)}, which other hosts may reach without TLS or without a token`;
    const fix =
      "run `holdfast cert` and set `security: { tls: tls }`, use a loopback address, or set `security: { open: true }` if the network is trusted";
    report([path], what, fix);
  }
}

/** Without access control, every caller is an admin and no JWT would be checked. */
function checkIssuers({ security: { issuers, tls, anonymous } }: ClusterConfig, report: Report): void {
  if (issuers.length === 0 || tls !== undefined || anonymous !== undefined) return;
  report(["security.issuers[0].url"], "has no effect without access control", "set security.tls");
}

function isSecured({ security }: ClusterConfig): boolean {
  return security.tls !== undefined && !security.plain && isAllowed("read", anonymousRole(security));
}

function exposedAddresses({ members, listen }: ClusterConfig): readonly (readonly [string, HostPort])[] {
  const all: (readonly [string, HostPort])[] = members.flatMap(({ peer, http }, index) => [
    [`members[${index}].peer`, peer] as const,
    [`members[${index}].http`, http] as const,
  ]);
  if (listen.http !== undefined) all.push(["listen.http", listen.http]);
  if (listen.peer !== undefined) all.push(["listen.peer", listen.peer]);
  return all.filter(([, { host }]) => !isLoopback(host));
}

function warningsOf(config: ClusterConfig): readonly string[] {
  const warnings: string[] = [];
  const exposed = exposedAddresses(config);
  if (exposed.length > 0 && !isSecured(config)) {
    const list = exposed.map(([, address]) => formatAddress(address)).join(", ");
    warnings.push(`security.open is true: ${list} can be reached without encryption or without a token`);
  }
  const count = config.members.length;
  if (count % 2 === 0) {
    warnings.push(
      `a ${count}-member cluster tolerates no more failures (${count / 2 - 1}) than a ${count - 1}-member cluster: use an odd number of members`,
    );
  }
  return warnings;
}
