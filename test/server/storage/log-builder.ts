/** Shared helpers for storage tests: entries with a valid hash chain, and promisified `write`. */

import { crc32 } from "../../../src/base/hash.ts";
import type { Identity } from "../../../src/base/identity.ts";
import { chainOf, chainStart } from "../../../src/core/raft/chain.ts";
import type { Entry, HardState, LogBoundary } from "../../../src/core/raft/types.ts";
import type { DurableStep, RaftStorage } from "../../../src/server/storage/contract.ts";
import {
  type BootstrappedDirectory,
  initDataDirectory,
  openDataDirectory,
} from "../../../src/server/storage/data-directory.ts";

/** Builds `count` entries in `term` that follow `previous`. */
export function entriesAfter(
  previous: LogBoundary | undefined,
  options: {
    readonly count: number;
    readonly term: number;
    readonly dataBytes?: number;
    /** Generates each command's payload. Defaults to one repeated byte. */
    readonly makeData?: (bytes: number) => Uint8Array;
  },
): readonly Entry[] {
  const entries: Entry[] = [];
  let last: LogBoundary | undefined = previous;
  for (let i = 0; i < options.count; i++) {
    const index = (last?.index ?? 0) + 1;
    const { dataBytes = 24, makeData } = options;
    const data = makeData?.(dataBytes) ?? new Uint8Array(dataBytes).fill((index * 7 + options.term) & 0xff);
    const kind = last?.term === options.term ? "command" : "noop";
    const body = {
      index,
      term: options.term,
      time: 1000 * index,
      kind,
      data: kind === "noop" ? new Uint8Array() : data,
    } as const;
    const entry: Entry = { ...body, chain: chainOf(last?.chain ?? chainStart, body) };
    entries.push(entry);
    last = entry;
  }
  return entries;
}

export function hardState(currentTerm: number, votedFor?: string): HardState {
  return { currentTerm, votedFor };
}

/** Builds a step from `parts`, leaving the other fields empty. */
export function stepOf(parts: Partial<DurableStep>): DurableStep {
  return { hardState: undefined, truncateFrom: undefined, entries: [], snapshot: undefined, ...parts };
}

/** Writes a step and resolves with its error, if any. */
export function writeStep(storage: RaftStorage, parts: Partial<DurableStep>): Promise<Error | undefined> {
  return new Promise((resolve) => storage.write(stepOf(parts), resolve));
}

export async function mustWrite(storage: RaftStorage, parts: Partial<DurableStep>): Promise<void> {
  const error = await writeStep(storage, parts);
  if (error !== undefined) throw error;
}

/** Returns the fields of an entry that remain after compaction. */
export function boundaryOf(entry: LogBoundary | undefined): LogBoundary {
  if (entry === undefined) throw new Error("the entry does not exist");
  const { index, term, time, chain } = entry;
  return { index, term, time, chain };
}

/**
 * Converts entries to plain data for comparison, because their payloads may be different kinds of typed array
 * views.
 */
export function plain(entries: readonly Entry[]): readonly unknown[] {
  return entries.map((entry) => ({ ...entry, data: Buffer.from(entry.data).toString("hex") }));
}

export const expected = { clusterName: "test", name: "n1" };
export const clusterId = "0123456789abcd";

/** Returns bootstrap parameters for the node that `expected` describes, plus two fictitious members. */
export function bootstrapParamsOf(identity: Identity): {
  readonly clusterId: string;
  readonly founders: Readonly<Record<string, string>>;
  readonly since: number;
} {
  return {
    clusterId,
    founders: { n1: identity.incarnation, n2: "2".repeat(32), n3: "3".repeat(32) },
    since: 0,
  };
}

/** Initializes and bootstraps a directory at `path`, which must be missing or empty. */
export async function bootstrapAt(path: string): Promise<BootstrappedDirectory> {
  initDataDirectory({ path, ...expected });
  const opened = await openDataDirectory({ path, expect: expected });
  if (opened.kind !== "new") throw new Error("expected a new directory");
  return opened.bind(bootstrapParamsOf(opened.identity));
}

/** Rewrites an identity file with another format number and a valid checksum. */
export function withFormat(identity: Uint8Array, format: number): Uint8Array {
  const text = new TextDecoder().decode(identity).split(',\n  "crc"')[0] ?? "";
  const body = text.replace(/"format": \d/, `"format": ${format}`);
  const crc = crc32(new TextEncoder().encode(body)).toString(16).padStart(8, "0");
  return new TextEncoder().encode(`${body},\n  "crc": "${crc}"\n}\n`);
}

/** Opens a directory that must already be bootstrapped. */
export async function reopenAt(path: string): Promise<RaftStorage> {
  const opened = await openDataDirectory({ path, expect: expected });
  if (opened.kind !== "founded") throw new Error("expected a bootstrapped directory");
  return opened.storage;
}
