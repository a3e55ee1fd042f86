/**
 * Locks, reads and writes states. Each run is the named holder `tofu ID`, so its lock outlives this process.
 * The note of a state's lock holds the digest of its last write. A bridge whose folder has another version,
 * or none, rejects the run: after "no state", OpenTofu would create all resources again.
 */
import { encodeLockName } from "../../api/names.ts";
import type { BlockerView, LockView, SessionView } from "../../api/types.ts";
import { shellQuote } from "../../base/shell-quote.ts";
import { createHoldfast, type Holdfast } from "../../clients/typescript/holdfast.ts";
import { failureOf, namedSessionId } from "../../clients/typescript/protocol/index.ts";
import type { Requests } from "../../clients/typescript/routing/index.ts";
import {
  type ApiResponse,
  expectView,
  LockLostError,
  NotAcquiredError,
} from "../../clients/typescript/values/index.ts";
import { BackendError, lockNameOf, type Operation, type StateLockInfo } from "./operation.ts";
import { digestOf, type StateFolder } from "./state-folder.ts";

export interface BackendOptions {
  readonly folder: StateFolder;
  readonly requests: Requests;
  readonly timeoutMs: number;
}

export interface BackendResponse {
  readonly status: number;
  readonly body?: Buffer | string | undefined;
}

/** Nothing renews a run's lock. A killed run keeps it this long, or until `tofu force-unlock`. */
const ttlMs = 24 * 3_600_000;
const holderPrefix = "tofu ";

export class Backend {
  readonly #options: BackendOptions;
  /** The last operation on each state. The next one waits for it, so a slow write cannot be overtaken. */
  readonly #tails = new Map<string, Promise<unknown>>();

  constructor(options: BackendOptions) {
    this.#options = options;
  }

  /** Rejects with a Rejection, or with the error of the client library or the file system. */
  execute(operation: Operation): Promise<BackendResponse> {
    const { name } = operation;
    const result = Promise.resolve(this.#tails.get(name)).then(() => this.#execute(operation));
    const tail: Promise<unknown> = result
      .catch(() => undefined)
      .then(() => this.#tails.get(name) === tail && this.#tails.delete(name));
    this.#tails.set(name, tail);
    return result;
  }

  async #execute(operation: Operation): Promise<BackendResponse> {
    if (operation.kind === "read") return this.#read(operation.name, operation.hasQuery);
    const as = holderPrefix + (operation.kind === "write" ? operation.runId : operation.info.ID);
    const { requests, timeoutMs } = this.#options;
    const run = createHoldfast({ endpoints: requests.endpoints, timeoutMs, as, ttlMs });
    try {
      if (operation.kind === "write") await this.#write(run, as, operation.name, operation.state);
      else if (operation.kind === "lock") await this.#lock(run, operation.name, operation.info);
      else await this.#unlock(run, as, operation.name);
      return { status: 200 };
    } catch (error) {
      if (error instanceof NotAcquiredError)
        throw new BackendError(409, error.message, holderOf(error.blockedBy[0]));
      throw error instanceof LockLostError ? new BackendError(409, error.message) : error;
    } finally {
      await run.close();
    }
  }

  async #read(name: string, hasQuery: boolean): Promise<BackendResponse> {
    const state = await this.#load(name, (await this.#lockView(name)).note);
    if (state !== undefined) return { status: 200, body: state };
    // Otherwise `?env=dev` and `?env=prod` would silently share one state.
    if (hasQuery)
      throw new BackendError(400, "Only the path identifies a state. Remove the query from the address.");
    return { status: 404 };
  }

  async #lock(run: Holdfast, name: string, info: StateLockInfo): Promise<void> {
    try {
      const lock = await run.lock(lockNameOf(name), { waitMs: 0, metadata: info });
      const digest = digestOf(await this.#load(name, lock.note));
      // This also reserves the note's space, so that a full cluster fails the run before it changes anything.
      if (lock.note !== digest) await lock.write(digest);
    } catch (error) {
      // A run that could not start sends no unlock request.
      await run.releaseAll().catch(() => undefined);
      throw error;
    }
  }

  async #write(run: Holdfast, as: string, name: string, state: Buffer): Promise<void> {
    const lost = new BackendError(409, `The run "${as}" does not hold the lock of this state.`);
    const { claims = [], ended = [] } = (await this.#session(as)) ?? {};
    if (claims.length === 0 || ended.length > 0) throw lost;
    // This returns the run's existing hold, unless its lock address differs from the state's address.
    const lock = await run.lock(lockNameOf(name), { waitMs: 0 });
    if (!claims.some(({ claimId }) => claimId === lock.claimId)) {
      const now = (await this.#session(as))?.claims ?? [];
      if (!now.some(({ claimId }) => claimId === claims[0]?.claimId)) {
        await run.releaseAll().catch(() => undefined);
        throw lost;
      }
    }
    const previous = await this.#load(name, lock.note);
    await this.#options.folder.stage(name, state);
    await lock.write(digestOf(state));
    // A retried write must not replace the previous state with a copy of the current one.
    await this.#options.folder.commit(name, previous?.equals(state) === true ? undefined : previous);
  }

  async #unlock(run: Holdfast, as: string, name: string): Promise<void> {
    const hadSession = (await this.#session(as)) !== undefined;
    await run.releaseAll().catch((error: unknown) => {
      if (!(error instanceof LockLostError)) throw error;
    });
    const [holder] = hadSession ? [] : (await this.#lockView(name)).holders;
    if (holder !== undefined)
      throw new BackendError(409, `The lock is held by "${holder.label}", not by "${as}".`, holderOf(holder));
  }

  /** Returns the state that `note` describes, or throws if this folder does not have it. */
  async #load(name: string, note = ""): Promise<Buffer | undefined> {
    const { folder } = this.#options;
    const state = await folder.read(name);
    // Earlier releases wrote a fencing token. It shows only that some bridge may have the state.
    const isCurrent = note.startsWith("sha256:")
      ? digestOf(state) === note
      : state !== undefined || !/^\d+$/.test(note);
    if (isCurrent) return state;
    const staged = await folder.readStaged(name);
    if (staged !== undefined && digestOf(staged) === note) {
      await folder.commit(name, state);
      return staged;
    }
    const problem = state === undefined ? "is missing" : "is not the version that was last written";
    throw new BackendError(
      409,
      `${folder.pathOf(name)} ${problem}. Use the bridge that has the state, or restore the file. To accept ` +
        `this folder as it is, run: holdfast run ${shellQuote(lockNameOf(name))} -- holdfast note ''`,
    );
  }

  #get(path: string): Promise<ApiResponse> {
    return this.#options.requests
      .request({ method: "GET", path })
      .catch((error) => Promise.reject(failureOf(error)));
  }

  async #lockView(name: string): Promise<LockView> {
    return expectView<LockView>(await this.#get(`/v1/locks/${encodeLockName(lockNameOf(name))}`));
  }

  /** Returns the named holder's live session, if it has one. */
  async #session(as: string): Promise<SessionView | undefined> {
    const response = await this.#get(`/v1/sessions/${namedSessionId(as)}`);
    return response.status === 404 || response.status === 410 ? undefined : expectView<SessionView>(response);
  }
}

/** Describes a holder as a run. Without one, the lock is in lock-delay or hand-back. */
function holderOf({ label, sessionRef, metadata }: Partial<BlockerView> = {}): StateLockInfo {
  if (label?.startsWith(holderPrefix)) return { ID: label.slice(holderPrefix.length), ...metadata };
  const who = label || sessionRef || "lock-delay";
  return { ID: who, Who: who };
}
