/**
 * The locks that a coding agent acquires implicitly by editing files. They belong to a named holder, so the
 * hook can find the locks from earlier edits (Guarantees §9). The hook runs in a separate process for each
 * edit.
 */

import type { SessionView } from "../../api/types.ts";
import { closeNamed, createClaims, namedSessionId } from "../../clients/typescript/protocol/index.ts";
import type { ApiRequest } from "../../clients/typescript/routing/index.ts";
import { machineHost, randomHex } from "../../clients/typescript/transport/index.ts";
import { type ApiResponse, problemOf, RefusedError, viewOf } from "../../clients/typescript/values/index.ts";
import type { HolderLookup, ResourceStatus } from "./holders.ts";
import type { AgentResource } from "./lock-names.ts";

export interface EditLocksOptions {
  readonly name: string;
  /** The label shown to other clients. */
  readonly label: string;
  /** How long the locks stay held after the last edit. */
  readonly ttlMs: number;
  /** Details of the edit that other clients can read. */
  readonly metadata: Readonly<Record<string, string>>;
  readonly others: HolderLookup;
  /** Sends a request. Rejects if no node responds. */
  readonly send: (request: ApiRequest) => Promise<ApiResponse>;
  /** The per-request timeout. */
  readonly timeoutMs: number;
}

/** Why an edit is blocked. */
export type EditRejection =
  | { readonly kind: "taken"; readonly resource: AgentResource; readonly situation: ResourceStatus }
  /**
   * The cluster rejected the claim but there is no holder to report, for example during a directory's
   * lock-delay.
   */
  | {
      readonly kind: "unavailable";
      readonly files: readonly AgentResource[];
      readonly availableInMs: number | undefined;
    }
  /** An operator revoked the agent's locks. Reported once. */
  | { readonly kind: "ended"; readonly note: string };

/**
 * Maximum number of attempts. A retry is needed when the conflicting holder releases the file before the
 * holder is looked up.
 */
const triesMax = 3;
/** The maximum number of resources in one claim, including directories. */
const resourcesMax = 64;

export class EditLocks {
  readonly #options: EditLocksOptions;
  readonly #sessionId: string;

  constructor(options: EditLocksOptions) {
    this.#options = options;
    this.#sessionId = namedSessionId(options.name);
  }

  /**
   * Locks the files, or renews the agent's existing locks. Returns undefined if the agent may edit all of
   * them. Rejects with RefusedError if the cluster rejects the request itself.
   */
  async take(files: readonly AgentResource[]): Promise<EditRejection | undefined> {
    const note = await this.#open();
    if (note !== undefined) return { kind: "ended", note };
    for (const batch of batchesOf(files)) {
      const rejection = await this.#takeAll(batch);
      if (rejection !== undefined) return rejection;
    }
    return undefined;
  }

  /**
   * Opens or renews the named holder's session. Returns the operator's reason if the previous session was
   * killed.
   */
  async #open(): Promise<string | undefined> {
    const { send, name, label, ttlMs } = this.#options;
    // No lock-delay is needed: a dead agent has no in-flight writes to local files.
    const body = { sessionId: this.#sessionId, ttlMs, lockDelayMs: 0, label };
    const open = (): Promise<ApiResponse> => send({ method: "POST", path: "/v1/sessions", body });
    const first = await open();
    if (first.status < 300) return undefined;
    if (first.status !== 410) throw new RefusedError(problemOf(first));
    // The agent was idle for longer than the TTL, or an operator killed the session.
    await closeNamed(send, name);
    const second = await open();
    if (second.status >= 300) throw new RefusedError(problemOf(second));
    const { reason, note } = problemOf(first).ended ?? { reason: "expired" };
    return reason === "killed" ? (note ?? "") : undefined;
  }

  /**
   * Locks all files atomically, so a blocked edit leaves no locks held. A conflict with only the agent's own
   * holds does not block the edit. Any other conflict does.
   */
  async #takeAll(files: readonly AgentResource[], tries = 1): Promise<EditRejection | undefined> {
    const response = await this.#claim(files);
    if (response === undefined) return undefined;
    const { code, availableInMs } = problemOf(response);
    if (code === "claim-lost") return { kind: "ended", note: await this.#releaseAll().catch(() => "") };
    if (response.status !== 423 && code !== "deadlock") throw new RefusedError(problemOf(response));
    const unexplained: EditRejection = {
      kind: "unavailable",
      files,
      availableInMs: typeof availableInMs === "number" ? availableInMs : undefined,
    };
    // Report the conflict, even if the cluster becomes unreachable before its holder is known.
    return this.#takeRest(files, tries, unexplained).catch((error: unknown) => {
      if (error instanceof RefusedError) throw error;
      return unexplained;
    });
  }

  /**
   * Handles a lock conflict. Reports the holder if there is one, and otherwise retries without the files that
   * the agent has already locked through an MCP tool.
   */
  async #takeRest(
    files: readonly AgentResource[],
    tries: number,
    unexplained: EditRejection,
  ): Promise<EditRejection | undefined> {
    const found = await Promise.all(
      files.map(async (resource) => ({ resource, situation: await this.#options.others.around(resource) })),
    );
    const rest = found.filter(({ situation }) => !situation.isOwn);
    const taken = rest.find(
      ({ situation: { others, freeInMs } }) => others.length > 0 || freeInMs !== undefined,
    );
    if (taken !== undefined) return { kind: "taken", ...taken };
    const missing = rest.flatMap(({ resource, situation }) =>
      situation.isOwnInside === true ? [] : resource,
    );
    if (missing.length < files.length) return this.#takeAll(missing, tries);
    return tries < triesMax ? this.#takeAll(files, tries + 1) : unexplained;
  }

  /** Returns undefined if the named holder now holds the files, and otherwise the error response. */
  async #claim(files: readonly AgentResource[]): Promise<ApiResponse | undefined> {
    const { send, timeoutMs, name: owner, metadata } = this.#options;
    const claims = createClaims({ requests: { request: send }, host: machineHost, timeoutMs });
    const names = new Set(files.map(({ lock }) => lock));
    const folders = new Set(files.flatMap(({ above }) => above).filter((folder) => !names.has(folder)));
    let resources = [
      ...[...names].map((lock) => ({ lock, mode: "exclusive" })),
      ...[...folders].map((lock) => ({ lock, mode: "shared" })),
    ];
    while (resources.length > 0) {
      const claimId = `c_${randomHex(machineHost, 16)}`;
      const wanted = { sessionId: this.#sessionId, claimId, waitMs: 0, owner, resources, metadata };
      const response = await claims.acquire(wanted);
      if (response.status === 200) return undefined;
      const { code, claim } = problemOf(response);
      if (code !== "already-held" || claim?.state !== "held") return response;
      // The cluster rejects a request for locks that the named holder already holds. Retry without the locks
      // covered by the existing claim, which the response includes.
      const { resources: had } = claim;
      const rest = resources.filter(
        ({ lock, mode }) =>
          !had.some(
            (other) =>
              "lock" in other && other.lock === lock && (other.mode === "exclusive" || mode === "shared"),
          ),
      );
      if (rest.length === resources.length) return response;
      resources = rest;
    }
    return undefined;
  }

  /**
   * Releases all locks. If an operator revoked one of them, returns the operator's reason. A revoked lock
   * stays unavailable until this call, because the agent might still be using the file.
   */
  async #releaseAll(): Promise<string> {
    const { send, name } = this.#options;
    const response = await send({ method: "GET", path: `/v1/sessions/${this.#sessionId}` });
    const { ended = [] } = viewOf<SessionView>(response) ?? {};
    await closeNamed(send, name);
    return ended.find(({ note }) => note !== undefined)?.note ?? "";
  }
}

/** Splits the files into batches, so that each batch and its parent directories fit in one claim. */
function batchesOf(files: readonly AgentResource[]): readonly (readonly AgentResource[])[] {
  const batches: AgentResource[][] = [];
  let locks = new Set<string>();
  for (const file of files) {
    const needed = [file.lock, ...file.above];
    locks = new Set([...locks, ...needed]);
    const last = batches.at(-1);
    if (last !== undefined && locks.size <= resourcesMax) last.push(file);
    else {
      batches.push([file]);
      locks = new Set(needed);
    }
  }
  return batches;
}
