/**
 * The fatal errors of a running node, each with a message for the operator and an exit code
 * (docs/operations/troubleshooting.md).
 */

import { InvariantError } from "../base/assert.ts";
import { errorMessageOf } from "../base/error-message.ts";
import { NewerFormatError } from "../core/codec/entry.ts";
import { asDirectoryError } from "./storage/failure.ts";

export interface ServerFailure {
  readonly exitCode: number;
  readonly text: string;
}

export function diskFailure(error: Error): ServerFailure {
  return {
    exitCode: 70,
    text: `disk failure: ${errorMessageOf(error)}\nThis node stopped immediately; the other members keep running. Fix the disk, then restart the node.`,
  };
}

/**
 * Returns the fatal error for a data directory problem detected at runtime, after the directory was opened
 * successfully.
 */
export function directoryFailure(path: string, error: unknown): ServerFailure {
  const { exitCode, message } = asDirectoryError(path, error);
  return { exitCode, text: message };
}

/** Returns the fatal error used when the stored data or the cluster requires a newer version of Holdfast. */
export function newerVersionFailure(path: string, { message }: Error): ServerFailure {
  return directoryFailure(path, new NewerFormatError(message));
}

export function divergedFailure(id: string, index: number): ServerFailure {
  const text =
    `the state of ${id} at entry ${index} differs from that of a quorum that applied the same entries, which indicates faulty memory or a faulty build.\n` +
    "The node stopped immediately to avoid serving incorrect data; the other members keep running. Check that all members run the same " +
    "version and test this host's memory, then replace the node. A restart is not enough, because the wrong state may be in a snapshot " +
    "(docs/operations/troubleshooting.md#state-divergence).";
  return { exitCode: 70, text };
}

/** Returns the fatal error for a bug in Holdfast. */
export function bugFailure(error: unknown): ServerFailure {
  const what = error instanceof InvariantError ? "invariant violated" : "internal error";
  return {
    exitCode: 70,
    text: `${what}: ${error instanceof Error ? (error.stack ?? error.message) : String(error)}`,
  };
}
