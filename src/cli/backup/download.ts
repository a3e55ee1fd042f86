/**
 * Downloads a backup. It comes from the leader if this host can reach it, and otherwise from the follower that
 * responded, so one reachable node is enough.
 */
import type { IncomingMessage } from "node:http";
import { exchange, open, readResponse } from "../../clients/typescript/cli-requests.ts";
import { parseObject, problemOf } from "../../clients/typescript/cli-values.ts";
import { apiFailure } from "../api-failure.ts";
import { CliError, exitCodes } from "../exit-codes.ts";
import type { ApiResponse, HttpClient } from "../http-client.ts";
import type { Output } from "../output.ts";
import { unusableFileFailure } from "./unusable-file.ts";

/** Time allowed for a node to write a large snapshot. */
export const snapshotTimeoutMs = 290_000;
/** Maximum time to wait for the next chunk of a backup. */
const idleMsMax = 60_000;
/** Time allowed for the leader to show that it is reachable. A firewall may drop packets silently. */
const probeTimeoutMs = 5_000;
const redirectsMax = 5;

/** Passes each endpoint's backup to `receive`, until one arrives intact. Rejects with CliError. */
export async function downloadBackup<Received>(
  { plain: { endpoints, isAnonymous } }: HttpClient,
  output: Output,
  receive: (parts: AsyncIterable<Uint8Array>) => Promise<Received>,
): Promise<Received> {
  const { BackupError } = await import("../../server/snapshots/backup-file.ts");
  // The request starts only when `receive` reads. If it cannot create its file, no node records a backup.
  async function* partsFrom(endpoint: string): AsyncGenerator<Uint8Array, void> {
    yield* await requestBackup(endpoint, isAnonymous, output);
  }
  let failure: CliError | undefined;
  for (const endpoint of endpoints) {
    try {
      return await receive(partsFrom(endpoint));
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

function downloadFailure(reason: string): CliError {
  const detail = `could not download a complete backup from any node (${reason})\nCheck \`holdfast cluster status\`, then retry.`;
  return new CliError({ exitCode: exitCodes.unavailable, code: "broken-off", detail });
}

/** Requests the backup, following redirects to the leader. */
async function requestBackup(
  endpoint: string,
  isAnonymous: boolean,
  output: Output,
): Promise<IncomingMessage> {
  let url = new URL(`${endpoint}/v1/cluster/backup`);
  for (let redirects = 0; redirects <= redirectsMax; redirects++) {
    const message = await openStream(url.href, isAnonymous);
    if (message.statusCode === 200) {
      maybeWarnStale(message, output);
      return message;
    }
    const { status, headers, text } = await readResponse(message);
    const { location } = headers;
    if (status !== 307 || typeof location !== "string") {
      const response = responseOf(status, text);
      if (status === 503) throw downloadFailure(problemOf(response).detail ?? text);
      // Release 0.3.0 and earlier reject the query parameter.
      if (url.search !== "" && problemOf(response).code === "invalid")
        throw downloadFailure(
          `the leader is unreachable, and ${url.host} is too old to serve a backup as a follower`,
        );
      throw apiFailure(response);
    }
    const leader = new URL(location);
    if (await isReachable(leader)) url = leader;
    else if (url.search === "") url.search = "consistency=stale";
    else throw downloadFailure(`the leader at ${leader.host} is unreachable, and ${url.host} is not ready`);
  }
  throw downloadFailure("too many redirects");
}

function isReachable(node: URL): Promise<boolean> {
  const options = { signal: AbortSignal.timeout(probeTimeoutMs), isAnonymous: true };
  return exchange(`${node.origin}/livez`, options).then(
    () => true,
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
async function openStream(url: string, isAnonymous: boolean): Promise<IncomingMessage> {
  const timeout = new AbortController();
  const timer = setTimeout(() => timeout.abort(), snapshotTimeoutMs);
  const opening = open(url, { signal: timeout.signal, isAnonymous }).finally(() => clearTimeout(timer));
  const message = await opening.catch((error: unknown) => {
    throw timeout.signal.aborted ? new Error("timed out waiting for a response") : error;
  });
  return message.setTimeout(idleMsMax, () => message.destroy(new Error("no data received for a minute")));
}

function responseOf(status: number, text: string): ApiResponse {
  return { status, text, body: parseObject(text) ?? {} };
}
