/**
 * `holdfast cluster status`, `transfer-leadership` and `settings`.
 */

import type { ClusterView, SettingsView, WhoamiView } from "../../api/types.ts";
import { parseDuration } from "../../base/duration.ts";
import { formatMebibytes } from "../../base/mebibytes.ts";
import { exchange, sleep } from "../../clients/typescript/transport/index.ts";
import { viewOf } from "../../clients/typescript/values/index.ts";
import { isSettingName, type SettingName, settingBounds, settingNames } from "../../core/locks/settings.ts";
import type { ClusterFacts } from "../../diagnosis/facts.ts";
import { hasLeaderContact, reachabilityOf } from "../../diagnosis/health.ts";
import { closest } from "../../server/config/closest.ts";
import { mustSucceed, type TypedResponse } from "../api-failure.ts";
import type { Online } from "../declare.ts";
import { CliError, exitCodes, usageError } from "../exit-codes.ts";
import { callApi, connect, createHttpClient, getView, type HttpClient } from "../http-client.ts";
import { formatUnknownCounts, lagOf } from "../messages.ts";
import { properties, table } from "../output.ts";

/** Prints the cluster status. Returns 69 if the cluster has no leader. */
export async function status({ options, output }: Online): Promise<number> {
  const client = connect(options);
  const response = await fetchLeaderView(client);
  const { name, clusterId, node, leader, term, revision, counts, members, memory } = response.body;
  const isCounted = await hasCounts(client, response.body);
  const fields = {
    cluster: name,
    id: clusterId,
    leader: leader ?? "none",
    term,
    revision,
    sessions: isCounted ? counts.sessions : "?",
    claims: isCounted
      ? `${counts.claimsHeld} held, ${counts.claimsWaiting} waiting`
      : `? (${formatUnknownCounts(node)})`,
    ...(isCounted && counts.notes !== undefined ? { notes: formatNoteUsage(counts) } : {}),
    log: `${counts.logBytes} bytes`,
    ...(isCounted && memory !== undefined ? memoryFields(memory) : {}),
  };
  const rows = members.map((member) => {
    const { id, role, state, http } = member;
    const until = member.certificateExpiresAt?.slice(0, 10);
    const secured = members.some(({ certificateExpiresAt }) => certificateExpiresAt !== undefined);
    const shownState = [state, ...(member.problems ?? []).map(({ code }) => code)].join(", ");
    return {
      node: id,
      role,
      state: shownState,
      http,
      ...lagOf(member),
      ...(secured ? { certificate: until } : {}),
    };
  });
  output.data(response, [properties(fields), "", table(rows)].join("\n"));
  for (const { detail } of members.flatMap(({ problems = [] }) => problems))
    output.note("member-unhealthy", detail);
  if (leader !== undefined) return exitCodes.ok;
  output.note(
    "no-leader",
    [
      `${node} reports that the cluster has no leader`,
      ...reachabilityOf(response.body, response.responders).advice,
    ].join("\n"),
  );
  return exitCodes.unavailable;
}

export async function whoami({ options, output }: Online): Promise<void> {
  const response = await callApi<WhoamiView>(options, { method: "GET", path: "/v1/whoami" });
  const { name = "anonymous (no token)", id, subject, grants, expiresAt } = response.body;
  const permissions = grants.map(({ role, names }) => `${role} ${names}`);
  output.data(response, properties({ name, token: id, subject, permissions, expires: expiresAt }));
}

const leaderTimeoutMs = 1_000;
const surveyTimeoutMs = 2_000;

/**
 * Returns the leader's view, because only the leader knows each member's replication progress. If the leader
 * is unreachable, returns that of a follower. A node without a leader may be the only one that is cut off, so its
 * view is the last resort.
 */
export async function fetchLeaderView(
  client: HttpClient,
  signal?: AbortSignal,
): Promise<TypedResponse<ClusterView> & Pick<ClusterFacts, "responders">> {
  const request = { method: "GET", path: "/v1/cluster", signal } as const;
  const first = mustSucceed<ClusterView>(await client.request(request));
  const { node, leader, members, clusterId } = first.body;
  const query = async (url: string | undefined, timeoutMs: number) => {
    if (url === undefined || !client.plain.mayUse(url)) return undefined;
    const options = {
      endpoints: [url],
      timeoutMs: Math.min(client.timeoutMs, timeoutMs),
      host: client.host,
      refusedRounds: 1,
    };
    const response = await createHttpClient(options)
      .request(request)
      .catch(() => undefined);
    // Another cluster may be at the advertised address.
    return response && viewOf<ClusterView>(response)?.clusterId === clusterId
      ? mustSucceed<ClusterView>(response)
      : undefined;
  };
  if (hasLeaderContact(first.body)) {
    if (leader === node) return first;
    const response = (await query(members.find(({ id }) => id === leader)?.http, leaderTimeoutMs)) ?? first;
    if (hasLeaderContact(response.body)) return response;
  }
  const others = await Promise.all(
    members.filter(({ id }) => id !== node).map(({ http }) => query(http, surveyTimeoutMs)),
  );
  const responses = [first, ...others.filter((response) => response !== undefined)];
  const led = responses
    .filter(({ body }) => hasLeaderContact(body))
    .sort((a, b) => b.body.term - a.body.term);
  const best = led.find(({ body }) => body.leader === body.node) ?? led[0] ?? first;
  return { ...best, responders: responses.map(({ body }) => body.node) };
}

function formatNoteUsage({ notes, noteBytes, noteBytesMax }: ClusterView["counts"]): string {
  return `${notes}, ${noteBytes}${noteBytesMax === undefined ? "" : ` of ${noteBytesMax}`} bytes`;
}

type MemoryView = NonNullable<ClusterView["memory"]>;

const budgetOrigins: Readonly<Record<MemoryView["source"], string>> = {
  "node.memoryBytes": "set by node.memoryBytes",
  cgroup: "set by its cgroup's limit",
  host: "which is all of the host's memory",
  heap: "but the Node.js heap limit reduces the state's share",
};

function memoryFields(memory: MemoryView): Readonly<Record<string, string>> {
  const { usedBytes, usedBytesMax, totalBytes, source, kinds, consumers } = memory;
  const [used, max, total] = [usedBytes, usedBytesMax, totalBytes].map(formatSize);
  const list = (sizes: readonly (readonly [string, number])[]): string =>
    sizes.map(([name, bytes]) => `${name} ${formatSize(bytes)}`).join(", ") || "none";
  return {
    memory: `the state uses ${used} of ${max} (${Math.floor((100 * usedBytes) / usedBytesMax)}%)`,
    "by kind": list(Object.entries(kinds).filter(([, bytes]) => bytes > 0)),
    "by token": list(consumers.map(({ name, bytes }) => [name, bytes])),
    budget: `${total} for the whole node, ${budgetOrigins[source]}`,
    metadata: `${memory.textLength} of ${memory.textLengthMax} characters in labels, owners and metadata`,
    ended: `${memory.rememberedClaims} claims remembered to recognize retries`,
  };
}

function formatSize(bytes: number): string {
  return bytes < 2 ** 20 ? `${Math.ceil(bytes / 1_024)} KiB` : formatMebibytes(bytes);
}

const countsTimeoutMs = 1_000;

/**
 * Returns true if the counts in the cluster view are valid. A restarted node has no valid counts until it
 * learns the commit index from a leader. Since it also rejects stale reads until then, a stale read serves as
 * the probe.
 */
export async function hasCounts(
  client: HttpClient,
  { leader, revision, node, members }: ClusterView,
): Promise<boolean> {
  if (leader !== undefined) return true;
  if (revision === 0) return false;
  const url = members.find(({ id }) => id === node)?.http;
  if (url === undefined || !client.plain.mayUse(url)) return true;
  const signal = AbortSignal.timeout(countsTimeoutMs);
  const path = "/v1/oldest?consistency=stale&limit=1";
  return exchange(`${url}${path}`, { signal }).then(
    ({ status }) => status !== 503,
    () => true,
  );
}

/** How long the command waits for a new leader. Raft itself aborts a transfer much sooner. */
const transferMsMax = 10_000;
const pollIntervalMs = 100;

export async function transferLeadership({
  options,
  output,
}: Online<{ readonly to?: string }>): Promise<void> {
  const client = connect(options);
  const path = "/v1/cluster:transfer-leadership";
  const response = mustSucceed<{ readonly target: string }>(
    await client.request({ method: "POST", path, body: { to: options.to } }),
  );
  const { target } = response.body;
  const leader = await waitForLeader(client, target);
  output.data(response, leader === target ? `${target} is now the leader` : "");
  if (leader === target) return;
  const detail = `leadership transfer to ${target} failed (current leader: ${leader ?? "none"})`;
  throw new CliError({ exitCode: exitCodes.failed, code: "not-transferred", detail });
}

/** Polls until `target` is the leader or the transfer has timed out, and returns the current leader's ID. */
async function waitForLeader(client: HttpClient, target: string): Promise<string | undefined> {
  const startedMs = performance.now();
  for (;;) {
    const { leader } = (await getView<ClusterView>(client, "/v1/cluster")).body;
    if (leader === target || performance.now() - startedMs > transferMsMax) return leader;
    await sleep(pollIntervalMs);
  }
}

const settingsPath = "/v1/cluster/settings";

export async function showSettings({ options, output }: Online): Promise<void> {
  const response = await callApi<SettingsView>(options, { method: "GET", path: settingsPath });
  const rows = settingNames.map((name) => {
    return { setting: name, value: response.body.settings[name], description: settingBounds[name].doc };
  });
  output.data(response, table(rows));
}

export async function setSetting({ operands, options, output }: Online): Promise<void> {
  const [name = "", text = ""] = operands;
  if (!isSettingName(name)) {
    const guess = closest(name, settingNames);
    const known =
      guess === undefined ? `valid settings are ${settingNames.join(", ")}` : `did you mean ${guess}?`;
    throw usageError(`unknown setting ${JSON.stringify(name)}: ${known}`);
  }
  const request = {
    method: "PUT",
    path: settingsPath,
    body: { [name]: parseSettingValue(name, text) },
  } as const;
  // Errors must use the setting's field name. By default they would name another command's flag for the same
  // field.
  const response = await callApi<SettingsView>(options, request, (field) => field.replace(/^\//, ""));
  output.data(response, `${name} set to ${response.body.settings[name]}`);
}

/**
 * Parses a setting's value. A bare number is in the setting's own unit; time settings also accept a duration.
 */
function parseSettingValue(name: SettingName, text: string): number {
  if (/^\d{1,15}$/.test(text)) return Number(text);
  const isTime = /Ms(Max)?$/.test(name);
  const ms = isTime ? parseDuration(text) : undefined;
  if (ms !== undefined) return ms;
  const unit = isTime ? " of milliseconds or a duration such as 10s" : "";
  throw usageError(`${name} must be a whole number${unit}, got ${text}`);
}
