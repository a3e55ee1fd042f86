/**
 * `holdfast cluster members|add|remove|replace`: shows and changes the membership. The leader completes a
 * change on its own. The command only waits for the result, so interrupting it does not abort the change.
 */

import { once } from "node:events";
import { connect as dial } from "node:net";
import type { ClusterView, MembersChange, MemberView, QuorumView } from "../../api/types.ts";
import { formatAddress, type HostPort } from "../../base/host-port.ts";
import { exchange, sleep } from "../../clients/typescript/transport/index.ts";
import { problemOf } from "../../clients/typescript/values/index.ts";
import { readAddress } from "../../server/config/address.ts";
import { mustSucceed, type TypedResponse } from "../api-failure.ts";
import type { Online } from "../declare.ts";
import { CliError, exitCodes } from "../exit-codes.ts";
import { type ApiRequest, connect, createHttpClient, type HttpClient } from "../http-client.ts";
import { formatSnapshotFetch, lagOf } from "../messages.ts";
import { type Output, table } from "../output.ts";
import { fetchLeaderView } from "./cluster.ts";

export interface ChangeOptions {
  readonly dryRun?: boolean;
  /** Commander's representation of `--no-wait`: false if the flag is given. */
  readonly wait: boolean;
  /** In milliseconds. */
  readonly within: number;
}

export interface JoinOptions extends ChangeOptions {
  readonly incarnation?: string;
  readonly peer?: string;
  readonly http?: string;
  readonly by?: string;
  readonly unchecked?: boolean;
}

const path = "/v1/cluster/members";
const pollIntervalMs = 250;
/** How long to retry while a new leader is not yet accepting membership changes. */
const notReadyMsMax = 10_000;
/**
 * The change counts as rolled back once the configuration has been stable this long without matching the
 * requested membership.
 */
const stableMsMax = 3_000;

export async function members({ options, output }: Online): Promise<void> {
  const response = await fetchLeaderView(connect(options));
  const { members: all, joining = [] } = response.body;
  const rows = all.map((member) => {
    const { id, incarnation, role, leaving, state, http } = member;
    return {
      node: id,
      role: leaving ? `${role}, leaving` : role,
      state,
      ...lagOf(member),
      http,
      incarnation,
    };
  });
  const waiting = joining.map(({ id, http, incarnation }) => {
    return { node: id, role: "waiting to join", state: "up", lag: "", contact: "", http, incarnation };
  });
  output.data(response, table([...rows, ...waiting]));
}

/** A requested membership change: the IDs of the joining and leaving members, and the API request. */
interface RequestedChange {
  readonly joiningId?: string;
  readonly leavingId?: string | undefined;
  readonly request: ApiRequest;
}

export function add(invocation: Online<JoinOptions>): Promise<void> {
  return addMember(invocation, invocation.operands[0]);
}

export function replace(invocation: Online<JoinOptions>): Promise<void> {
  const [old] = invocation.operands;
  return addMember(invocation, invocation.options.by ?? old, old);
}

async function addMember(invocation: Online<JoinOptions>, joiningId = "", leavingId?: string): Promise<void> {
  const { incarnation, peer, http, unchecked, timeout } = invocation.options;
  if (peer !== undefined && http !== undefined && unchecked !== true)
    await checkReachable(joiningId, { peer, http }, timeout);
  const body = { id: joiningId, replaces: leavingId, incarnation, peer, http };
  return change({ joiningId, leavingId, request: { method: "POST", path, body } }, invocation);
}

export function remove(invocation: Online<ChangeOptions>): Promise<void> {
  const [leavingId = ""] = invocation.operands;
  const request = { method: "DELETE", path: `${path}/${encodeURIComponent(leavingId)}`, body: {} } as const;
  return change({ leavingId, request }, invocation);
}

async function change(requested: RequestedChange, { options, output }: Online<JoinOptions>): Promise<void> {
  const first = connect(options);
  const { body: view } = await fetchLeaderView(first);
  // The change may remove the member that responded, so give the client the addresses of all members.
  const client = createHttpClient({
    endpoints: first.endpoints,
    clusterId: first.plain.clusterId,
    timeoutMs: options.timeout,
  });
  client.plain.adopt(view.members.flatMap(({ http }) => http ?? []));
  const operation = new MembershipChange(client, requested, view, options.incarnation);
  const response = await operation.submit(options.dryRun);
  const { state, before, after } = response.body;
  if (state === "dry-run")
    return output.data(response, `before: ${formatQuorum(before)}\nafter:  ${formatQuorum(after)}`);
  if (options.wait && (state === "started" || view.configuration.phase !== "at-rest"))
    await operation.watch(after, options.within, output);
  output.data(response, `${options.wait ? "done" : state}: ${formatQuorum(after)}`);
}

class MembershipChange {
  readonly #client: HttpClient;
  readonly #requested: RequestedChange;
  readonly #before: ClusterView;
  /**
   * The incarnation of the joining node, if that node is already waiting to join. Needed to distinguish the
   * new node from an old one with the same ID.
   */
  readonly #incarnation: string | undefined;

  constructor(
    client: HttpClient,
    requested: RequestedChange,
    before: ClusterView,
    incarnation: string | undefined,
  ) {
    this.#client = client;
    this.#requested = requested;
    this.#before = before;
    const waiting = before.joining?.find(({ id }) => id === requested.joiningId);
    this.#incarnation = waiting && (incarnation ?? waiting.incarnation);
  }

  /**
   * Submits the change, retrying until the leader is ready to accept it. If a response is lost, the retry is
   * rejected because the membership has already changed. That rejection counts as success if the membership
   * changed as requested.
   */
  async submit(dryRun: boolean | undefined): Promise<TypedResponse<MembersChange>> {
    const startedMs = performance.now();
    const { request } = this.#requested;
    const body = { ...request.body, dryRun, configuration: this.#before.configuration.index };
    for (;;) {
      const response = await this.#client.request({ ...request, body });
      const reason = response.status === 409 ? problemOf(response).reason : undefined;
      if (reason === "stale" && dryRun !== true) {
        const { body: now } = await fetchLeaderView(this.#client);
        if (this.#isApplied(now)) return synthesizeResponse(this.#before, now);
      }
      if (reason !== "not-ready" || performance.now() - startedMs > notReadyMsMax)
        return mustSucceed(response, nameOf);
      await sleep(pollIntervalMs);
    }
  }

  /**
   * Returns true if the membership has changed, or is changing, as requested. Returns false for a request
   * that adds an existing member. Such a request can change the member's addresses but not the membership.
   */
  #isApplied(now: ClusterView): boolean {
    const { joiningId, leavingId } = this.#requested;
    const names = new Set(namesOf(this.#before).filter((name) => name !== leavingId));
    if (joiningId !== undefined) {
      // If the new node reuses the old node's ID, only the incarnation can show that the replacement
      // happened.
      if (names.has(joiningId) || (joiningId === leavingId && this.#incarnation === undefined)) return false;
      names.add(joiningId);
    }
    return namesOf(now).join() === [...names].sort().join() && this.#hasJoined(now);
  }

  #hasJoined({ members: all }: ClusterView): boolean {
    const [joiningId, known] = [this.#requested.joiningId, this.#incarnation];
    return (
      known === undefined || all.some(({ id, incarnation }) => id === joiningId && incarnation === known)
    );
  }

  /** Waits until the membership equals `members`, reporting progress on stderr. */
  async watch({ members: wanted }: QuorumView, withinMs: number, output: Output): Promise<void> {
    const startedMs = performance.now();
    let lastMessage = "";
    let stableSinceMs: number | undefined;
    for (;;) {
      const { body: view } = await fetchLeaderView(this.#client);
      const isLeaders = view.leader === view.node;
      const text = isLeaders ? formatProgress(view) : "no leader at the moment";
      if (text !== lastMessage) output.note("progress", text);
      lastMessage = text;
      if (isLeaders && view.configuration.phase === "at-rest" && view.configuration.committed) {
        const current = view.members.map(({ id }) => id).sort();
        if (current.join() === [...wanted].sort().join() && this.#hasJoined(view)) return;
        // A new leader may not know about the change yet. If the change is still missing after `stableMsMax`,
        // it was rolled back.
        stableSinceMs ??= performance.now();
        if (performance.now() - stableSinceMs > stableMsMax) throw rolledBackFailure(current);
      } else stableSinceMs = undefined;
      if (performance.now() - startedMs > withinMs) throw unfinishedFailure(text);
      await sleep(pollIntervalMs);
    }
  }
}

/** Synthesizes a response from the current membership when the original response was lost. */
function synthesizeResponse(before: ClusterView, now: ClusterView): TypedResponse<MembersChange> {
  const { index, phase, committed } = now.configuration;
  const state = phase === "at-rest" && committed ? "done" : "started";
  const body = { state, configuration: index, before: quorumOf(before), after: quorumOf(now) } as const;
  return { status: 200, text: JSON.stringify(body), body };
}

function quorumOf(view: ClusterView): QuorumView {
  const names = namesOf(view);
  const quorum = Math.floor(names.length / 2) + 1;
  return { members: names, quorum, mayFail: names.length - quorum };
}

function namesOf({ members: all }: ClusterView): readonly string[] {
  return all.flatMap(({ id, leaving }) => (leaving === true ? [] : [id])).sort();
}

/** Maps a request field to its name on the command line. */
function nameOf(field: string): string {
  const name = field.replace(/^\//, "");
  return name === "id"
    ? "the node ID"
    : name === "replaces"
      ? "the ID of the member to replace"
      : `--${name}`;
}

function formatQuorum({ members: names, quorum, mayFail }: QuorumView): string {
  const summary = `${names.length} ${names.length === 1 ? "member" : "members"} (${names.join(", ")})`;
  const tolerance = `tolerates ${mayFail} ${mayFail === 1 ? "failure" : "failures"}`;
  return `${summary}, quorum ${quorum}, ${tolerance}`;
}

function formatProgress({ configuration, members: all }: ClusterView): string {
  switch (configuration.phase) {
    case "catching-up": {
      const learners = all.filter(({ role }) => role === "learner");
      return `catching up: ${learners.map(formatLearner).join("; ")}`;
    }
    case "joint":
      return "joint consensus: a quorum of both the old and the new members is required";
    default:
      return configuration.committed ? "stable" : "waiting for a quorum to commit the change";
  }
}

function formatLearner({ id, state, match, lagEntries, fetchedBytes }: MemberView): string {
  // A node that was just added is not connected yet.
  if (state === "down") return match === 0 ? `connecting to ${id}` : `${id} is not connected`;
  if (fetchedBytes === undefined) return `${id} is ${lagEntries ?? "?"} entries behind`;
  return `${id} is ${formatSnapshotFetch(fetchedBytes)}`;
}

function rolledBackFailure(current: readonly string[]): CliError {
  const detail =
    `the change was rolled back or superseded: the members are ${current.join(", ")}\n` +
    "Check `holdfast cluster members`, and retry if the change is still needed.";
  return new CliError({ exitCode: exitCodes.failed, code: "undone", detail });
}

function unfinishedFailure(text: string): CliError {
  const detail =
    `the change has not completed yet (${text}) and continues in the background\n` +
    "Follow its progress with `holdfast cluster members`. To cancel it, remove the joining member with `holdfast cluster remove NAME`.";
  return new CliError({ exitCode: exitCodes.failed, code: "unfinished", detail });
}

const probeTimeoutMsMax = 5_000;

/** Throws CliError unless node `id` responds at `http` and `peer` accepts connections. */
async function checkReachable(
  id: string,
  addresses: { readonly peer: string; readonly http: string },
  timeoutMs: number,
): Promise<void> {
  const [peer, http] = [readAddress(addresses.peer), readAddress(addresses.http)];
  if (peer.kind === "wrong" || http.kind === "wrong") return;
  const probeTimeoutMs = Math.min(timeoutMs, probeTimeoutMsMax);
  const [respondingId, isOpen] = await Promise.all([
    nodeIdAt(http.address, probeTimeoutMs),
    isListening(peer.address, probeTimeoutMs),
  ]);
  const advice = `Start ${id} at that address and retry. If this host cannot reach the address, pass --unchecked.`;
  if (respondingId === undefined)
    throw unreachableFailure(`no node responded at --http ${addresses.http}\n${advice}`);
  if (respondingId !== id) {
    const detail = `the node at --http ${addresses.http} is ${respondingId}, not ${id}\nPass the address of ${id}: clients are redirected to that address when ${id} is the leader.`;
    throw new CliError({ exitCode: exitCodes.usage, code: "another-node", detail });
  }
  if (!isOpen) throw unreachableFailure(`cannot connect to --peer ${addresses.peer}\n${advice}`);
}

function unreachableFailure(detail: string): CliError {
  return new CliError({ exitCode: exitCodes.unavailable, code: "not-there", detail });
}

/**
 * Returns the ID of the node at this address. Every response includes it, even while the node is waiting to
 * join.
 */
async function nodeIdAt(address: HostPort, ms: number): Promise<string | undefined> {
  try {
    const signal = AbortSignal.timeout(ms);
    const url = `http://${formatAddress(address)}/livez`;
    const { headers } = await exchange(url, { signal, isAnonymous: true });
    return headers["holdfast-node"]?.toString();
  } catch {
    return undefined;
  }
}

function isListening({ host, port }: HostPort, ms: number): Promise<boolean> {
  const socket = dial({ host, port });
  socket.setTimeout(ms, () => socket.destroy(new Error("connection timed out")));
  const opened = once(socket, "connect").then(
    () => true,
    () => false,
  );
  return opened.finally(() => socket.destroy());
}
