/**
 * Downloads a backup. It comes from the leader, directly or through a follower. If neither works, it comes from
 * the follower that responded, so one reachable node is enough.
 */
import type { IncomingMessage } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { clusterHeader, confirmsHeader, passOnHeader } from "../../api/frames.ts";
import { errorMessageOf } from "../../base/error-message.ts";
import { classify, exchange, open, readResponse } from "../../clients/typescript/transport/index.ts";
import { apiFailure } from "../api-failure.ts";
import { CliError, exitCodes } from "../exit-codes.ts";
import type { HttpClient } from "../http-client.ts";
import type { Output } from "../output.ts";
import { unusableFileFailure } from "./unusable-file.ts";

/** Time allowed for a node to write a large snapshot. */
export const snapshotTimeoutMs = 290_000;
/** Maximum time to wait for the next chunk of a backup. */
const idleMsMax = 60_000;
/** Time allowed for the leader to show that it is reachable. A firewall may drop packets silently. */
const probeTimeoutMs = 1_000;
/** The same, when the alternative is a stale backup. */
const lastProbeTimeoutMs = 5_000;
const confirmTimeoutMs = 10_000;
const retryPauseMs = 500;
const redirectsMax = 5;

type Cluster = Pick<HttpClient["plain"], "mayUse" | "clusterId">;

/**
 * Passes backups to `receive`, until one arrives intact. Rejects with CliError. The client's timeout counts from the
 * first failure, because a large snapshot alone can take longer.
 */
export async function downloadBackup<Received>(
  client: HttpClient,
  output: Output,
  receive: (parts: AsyncIterable<Uint8Array>) => Promise<Received>,
): Promise<Received> {
  let deadlineMs: number | undefined;
  for (;;) {
    try {
      return await tryEachEndpoint(client, output, receive);
    } catch (error) {
      deadlineMs ??= performance.now() + client.timeoutMs;
      const isUnavailable = error instanceof CliError && error.failure.exitCode === exitCodes.unavailable;
      if (!isUnavailable || performance.now() + retryPauseMs > deadlineMs) throw error;
      await sleep(retryPauseMs);
    }
  }
}

async function tryEachEndpoint<Received>(
  { plain: cluster }: HttpClient,
  output: Output,
  receive: (parts: AsyncIterable<Uint8Array>) => Promise<Received>,
): Promise<Received> {
  const { BackupError } = await import("../../server/snapshots/backup-file.ts");
  let servedBy = "";
  // The request starts only when `receive` reads, so a file that cannot be created costs no snapshot.
  async function* partsFrom(endpoint: string): AsyncGenerator<Uint8Array, void> {
    const { base, message } = await requestBackup(endpoint, cluster, output);
    servedBy = base;
    yield* message;
  }
  let failure: CliError | undefined;
  for (const endpoint of cluster.endpoints) {
    try {
      const received = await receive(partsFrom(endpoint));
      await confirmBackup(servedBy, output);
      return received;
    } catch (error) {
      if (error instanceof BackupError && error.kind !== "damaged") throw unusableFileFailure(error);
      // Prefer an error response over a connection error, because it is more informative.
      if (error instanceof CliError) failure = error;
      else if (error instanceof BackupError || failure === undefined)
        failure = downloadFailure((error as Error).message);
      if (failure.failure.exitCode !== exitCodes.unavailable) throw failure;
    }
  }
  throw failure ?? downloadFailure("no endpoints to try");
}

/** Reports that the backup is stored, which is what the overdue alert tracks. Never rejects. */
async function confirmBackup(base: string, output: Output): Promise<void> {
  const options = { method: "POST", signal: AbortSignal.timeout(confirmTimeoutMs) } as const;
  const failure = await exchange(`${base}/v1/cluster:confirm-backup`, options).then(
    ({ status }) => (status === 200 ? undefined : `status ${status}`),
    errorMessageOf,
  );
  if (failure === undefined) return;
  const text = `the backup is stored, but the node did not record that (${failure}), so HoldfastBackupOverdue may fire`;
  output.note("warning", `warning: ${text}`);
}

function downloadFailure(reason: string): CliError {
  const detail = `could not download a complete backup from any node (${reason})\nCheck \`holdfast cluster status\`, then retry.`;
  return new CliError({ exitCode: exitCodes.unavailable, code: "broken-off", detail });
}

/** Requests the backup, following redirects to the leader. */
async function requestBackup(
  endpoint: string,
  cluster: Cluster,
  output: Output,
): Promise<{ readonly base: string; readonly message: IncomingMessage }> {
  const { clusterId } = cluster;
  let base = endpoint;
  let mode: "direct" | "proxied" | "stale" = "direct";
  for (let redirects = 0; redirects <= redirectsMax; redirects++) {
    const url = `${base}/v1/cluster/backup${mode === "stale" ? "?consistency=stale" : ""}`;
    const { host } = new URL(base);
    const message = await openStream(url, clusterId, mode === "proxied");
    // A backup's body is not JSON, so only its headers are classified.
    const isBackup = message.statusCode === 200;
    const received = isBackup
      ? { status: 200, headers: message.headers, text: "{}" }
      : await readResponse(message);
    const result = classify(base, received, clusterId);
    if (result.kind === "failure") {
      message.destroy();
      throw downloadFailure(result.failure.text);
    }
    if (isBackup) {
      maybeWarnStale(message, output);
      return { base, message };
    }
    if (result.kind === "redirect") {
      const timeoutMs = mode === "direct" ? probeTimeoutMs : lastProbeTimeoutMs;
      if (cluster.mayUse(result.origin) && (await isReachable(result.origin, clusterId, timeoutMs)))
        [base, mode] = [result.origin, "direct"];
      else if (mode !== "stale") mode = mode === "direct" ? "proxied" : "stale";
      else
        throw downloadFailure(
          `the leader at ${new URL(result.origin).host} is unreachable, and ${host} is not ready`,
        );
      continue;
    }
    throw apiFailure(result.response);
  }
  throw downloadFailure("too many redirects");
}

function isReachable(origin: string, clusterId: string | undefined, timeoutMs: number): Promise<boolean> {
  const options = { signal: AbortSignal.timeout(timeoutMs), isAnonymous: true };
  return exchange(`${origin}/livez`, options).then(
    (received) => classify(origin, { ...received, text: "{}" }, clusterId).kind === "response",
    () => false,
  );
}

function maybeWarnStale({ headers }: IncomingMessage, output: Output): void {
  const { "holdfast-node": node, "holdfast-staleness-ms": staleness } = headers;
  if (staleness === undefined) return;
  const text = `the leader is unreachable from this host, so follower ${node} serves the backup: it may lack the latest writes (it was last known to be current ${staleness} ms ago)`;
  output.note("stale", text, { node, stalenessMs: Number(staleness) });
}

/** Opens the backup stream, which fails if it stays idle for `idleMsMax`. */
async function openStream(
  url: string,
  clusterId: string | undefined,
  passOn: boolean,
): Promise<IncomingMessage> {
  const headers = {
    [confirmsHeader]: "yes",
    ...(clusterId !== undefined && { [clusterHeader]: clusterId }),
    ...(passOn && { [passOnHeader]: "yes" }),
  };
  const timeout = new AbortController();
  const timer = setTimeout(() => timeout.abort(), snapshotTimeoutMs);
  const opening = open(url, { signal: timeout.signal, headers }).finally(() => clearTimeout(timer));
  const message = await opening.catch((error: unknown) => {
    throw timeout.signal.aborted ? new Error("timed out waiting for a response") : error;
  });
  return message.setTimeout(idleMsMax, () => message.destroy(new Error("no data received for a minute")));
}
