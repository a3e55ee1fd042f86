/** Records clients' requests, responses and lease intervals in the history format. Performs no checks. */
import type {
  Abandoned,
  Healthy,
  History,
  JobCall,
  LeaseInterval,
  NoteRecord,
  Operation,
  UnpolledClaim,
  Use,
} from "./history.ts";

type OperationFields<T> = T extends Operation
  ? Omit<T, "id" | "sentAt" | "respondedAt" | "revision" | "response">
  : never;

/**
 * An abandoned waiting claim. The claim is polled only incidentally, when it appears in the result of a read.
 */
export interface UnpolledClaimHandle {
  /** Marks the claim as polled until `ended` is called. */
  begun(): void;
  ended(): void;
}

/** Handle for an in-flight operation. */
export interface PendingOperation {
  /** Records the final response. Not called if no final response arrives. */
  complete(response: Operation["response"], revision: number | undefined): void;
  /** Records that the first "waiting" response has just arrived. */
  queued(): void;
  /** Records the earliest time at which the client disconnected or stopped polling. */
  left(at: number): void;
  /** Records that a live client abandoned this waiting claim. The server may keep it queued for `graceMs`. */
  unpolled(claimId: string, graceMs: number): UnpolledClaimHandle;
}

/** Adds fields to the record of a `once` call. */
export type JobLog = (progress: Partial<JobCall>) => void;

export type Records = Pick<History, "operations" | "leaseIntervals" | "abandoned" | "notes">;

export class HistoryWriter {
  readonly #now: () => number;
  readonly #operations: Operation[] = [];
  readonly #leaseIntervals: LeaseInterval[] = [];
  readonly #uses: Use[] = [];
  readonly #abandoned: Abandoned[] = [];
  readonly #unattended: UnpolledClaim[] = [];
  readonly #healthy: Healthy[] = [];
  readonly #notes: NoteRecord[] = [];
  readonly #jobs: JobCall[] = [];
  /** The number of operations that have received a response. */
  completedCount = 0;

  constructor(now: () => number) {
    this.#now = now;
  }

  get operations(): readonly Operation[] {
    return this.#operations;
  }

  call(fields: OperationFields<Operation>): PendingOperation {
    const at = this.#operations.length;
    const sentAt = this.#now();
    // Mutates in place: there are thousands of operations, and they are read only at the end.
    const change = (part: object): void => void Object.assign(this.#operations[at] as Operation, part);
    this.#operations.push({
      ...fields,
      id: at + 1,
      sentAt,
      respondedAt: undefined,
      revision: undefined,
      response: undefined,
    } as Operation);
    return {
      complete: (response, revision) => {
        this.completedCount++;
        change({ response, revision, respondedAt: this.#now() });
      },
      queued: () => {
        const operation = this.#operations[at] as Operation;
        if (operation.kind === "acquire" && operation.queuedAt === undefined)
          change({ queuedAt: this.#now() });
      },
      left: (time) => {
        const operation = this.#operations[at] as Operation;
        if (operation.kind === "acquire" && operation.leftAt === undefined) change({ leftAt: time });
      },
      unpolled: (claimId, graceMs) => {
        const index = this.#unattended.length;
        const since = (time: number): void => void (this.#unattended[index] = { claimId, at: time, graceMs });
        since(this.#now());
        return { begun: () => since(Infinity), ended: () => since(this.#now()) };
      },
    };
  }

  addLeaseInterval(interval: LeaseInterval): void {
    if (interval.to > interval.from) this.#leaseIntervals.push(interval);
  }

  used(use: Use): void {
    this.#uses.push(use);
  }

  noteSeen(seen: Omit<NoteRecord, "how">): void {
    this.#notes.push({ ...seen, how: "seen" });
  }

  /** Records a note write as attempted. Call the returned function once the cluster confirms the write. */
  noteWritten(tried: Omit<NoteRecord, "how">): () => void {
    const at = this.#notes.push({ ...tried, how: "tried" }) - 1;
    return () => void (this.#notes[at] = { ...tried, how: "written" });
  }

  jobCalled(fields: Pick<JobCall, "client" | "name" | "key">): JobLog {
    const call: JobCall = { ...fields, calledAt: this.#now() };
    this.#jobs.push(call);
    return (progress) => void Object.assign(call, progress);
  }

  abandoned(sessionId: string): void {
    this.#abandoned.push({ sessionId, at: this.#now() });
  }

  healthy(from: number, to: number): void {
    if (to > from) this.#healthy.push({ from, to });
  }

  /** Returns this process's records, to be merged into a multi-process history. */
  get records(): Records {
    return {
      operations: this.#operations,
      leaseIntervals: this.#leaseIntervals,
      abandoned: this.#abandoned,
      notes: this.#notes,
    };
  }

  /**
   * Builds the history. `keys` provides the cluster's claim IDs for Redis clients, which never see those IDs.
   */
  finish({
    keys,
    ...fields
  }: Pick<History, "capacities" | "drift" | "lockDelayMs" | "remembered"> & {
    readonly keys: ReadonlyMap<string, { readonly claimId: string }>;
  }): History {
    const named = <T extends object>(record: T): T => {
      const key = "claimId" in record ? keys.get(String(record.claimId)) : undefined;
      return key === undefined ? record : { ...record, claimId: key.claimId };
    };
    return {
      operations: this.#operations.map(named),
      leaseIntervals: this.#leaseIntervals.map(named),
      uses: this.#uses,
      abandoned: this.#abandoned,
      unattended: this.#unattended,
      healthy: this.#healthy,
      notes: this.#notes,
      jobs: this.#jobs,
      ...fields,
    };
  }
}
