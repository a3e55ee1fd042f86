/**
 * Converts log entries to plain objects for output. Session IDs are secrets, so the output identifies
 * sessions only by ref.
 */

import { unreachable } from "../../base/assert.ts";
import { errorMessageOf } from "../../base/error-message.ts";
import { decodeCommand } from "../../core/codec/command.ts";
import { entryBytes } from "../../core/codec/entry.ts";
import type { Command } from "../../core/locks/commands.ts";
import { emptyBoundary } from "../../core/raft/chain.ts";
import { readConfiguration } from "../../core/raft/configuration.ts";
import type { Configuration, Entry, EntryKind, LogIndex } from "../../core/raft/types.ts";
import { refOf } from "../../server/frontend/handlers/request/session-ref.ts";
import { openDatabase } from "../../server/storage/store-check.ts";
import type { EntryPosition, SnapshotReport } from "./report.ts";
import { entryPositionOf, type IndexRange, recordsOf, type SeenRecord } from "./survey.ts";

/** The first line is a LogHead, followed by one line per entry. */
export type DumpLine = LogHead | DumpedEntry | UnreadableEntry;

export interface LogHead {
  /** The log starts after this entry. Index 0 if nothing has been compacted yet. */
  readonly boundary: EntryPosition;
  /** The latest snapshot recorded in the store. */
  readonly snapshot?: EntryPosition;
}

interface DumpedEntry {
  readonly index: LogIndex;
  readonly term: number;
  /** Cluster time in milliseconds. */
  readonly time: number;
  readonly kind: EntryKind;
  /** The command, without its session ID. */
  readonly command?: object;
  readonly configuration?: ShownConfiguration;
  /** The decoding error, if the entry could be decoded as neither a command nor a configuration. */
  readonly undecodable?: string;
  /** Size of the entry on disk and on the wire. */
  readonly bytes: number;
  readonly chain: number;
}

/** A record that cannot be decoded as an entry. */
interface UnreadableEntry {
  readonly index: LogIndex;
  readonly undecodable: string;
  readonly bytes: number;
}

export type ShownConfiguration = Pick<SnapshotReport, "voters" | "outgoing" | "wished">;

export const emptyHead: LogHead = { boundary: entryPositionOf(emptyBoundary) };

/**
 * Yields the log's entries. `path` must be a copy of a store, because opening modifies it. Throws the
 * database's error on corruption.
 */
export async function* dumpLog(path: string, range: IndexRange): AsyncGenerator<DumpLine> {
  const db = await openDatabase(path, false);
  try {
    let head: LogHead | undefined = emptyHead;
    for await (const record of recordsOf(db, range)) {
      if (record.kind === "start") {
        const { boundary, last } = record.start;
        head = { boundary: entryPositionOf(boundary), snapshot: entryPositionOf(last) };
      }
      const line = lineOf(record);
      if (line === undefined) continue;
      if (head !== undefined) yield head;
      head = undefined;
      yield line;
    }
    if (head !== undefined) yield head;
  } finally {
    await db.close();
  }
}

/** Returns undefined for records that are not entries; `doctor` reports those. */
function lineOf(record: SeenRecord): DumpedEntry | UnreadableEntry | undefined {
  if (record.kind === "unreadable" && record.index !== undefined)
    return { index: record.index, undecodable: record.why, bytes: record.bytes };
  if (record.kind !== "entry") return undefined;
  const { index, term, time, kind, chain } = record.entry;
  return { index, term, time, kind, ...content(record.entry), bytes: entryBytes(record.entry), chain };
}

function content({ kind, data }: Entry): Pick<DumpedEntry, "command" | "configuration" | "undecodable"> {
  if (kind === "noop") return {};
  if (kind === "configuration") {
    const read = readConfiguration(data);
    return typeof read === "string" ? { undecodable: read } : { configuration: shownConfiguration(read) };
  }
  try {
    return { command: redactCommand(decodeCommand(data)) };
  } catch (error) {
    return { undecodable: redactIds(errorMessageOf(error)) };
  }
}

/** Returns the voters, plus the outgoing and target voters if there are any. */
export function shownConfiguration({ voters, outgoing, wished }: Configuration): ShownConfiguration {
  return {
    voters,
    outgoing: outgoing.length === 0 ? undefined : outgoing,
    wished: wished.length === 0 ? undefined : wished,
  };
}

/**
 * Redacts anything that may be a session ID, because a decoding error may quote the entry's contents.
 * Ordinary words in these messages are kept: they are shorter than any session ID.
 */
function redactIds(text: string): string {
  return text.replace(/[A-Za-z0-9._~-]{16,}/g, "…");
}

/**
 * Removes secrets from a command. The switch is exhaustive, so every new command kind must be checked for
 * secrets here.
 */
function redactCommand(command: Command): object {
  switch (command.kind) {
    case "open-session": {
      const { sessionId, stepOf, ...rest } = command;
      const hold = stepOf && { sessionRef: refOf(stepOf.sessionId), claimId: stepOf.claimId };
      return { ...rest, sessionRef: refOf(sessionId), stepOf: hold };
    }
    case "close-session":
    case "acquire":
    case "release":
    case "shrink":
    case "write-note":
    case "start-attempt":
    case "start-job":
    case "report-job":
    case "reserve-note": {
      const { sessionId, ...rest } = command;
      return { ...rest, sessionRef: refOf(sessionId) };
    }
    case "keep-alive": {
      const items = command.items.map(({ sessionId, seen }) => ({ sessionRef: refOf(sessionId), seen }));
      return { ...command, items };
    }
    case "set-token": {
      const { hash: _, ...rest } = command;
      return rest;
    }
    case "change-keys":
      // Omit each key's value, because any client that knows the value can release the lock.
      return {
        ...command,
        keys: command.keys.map(({ name, seen, effect, leaseMs }) => ({ name, seen, effect, leaseMs })),
      };
    case "delete-token":
    case "remove-notes":
    case "remove-job":
    case "forget-claims":
    case "found":
    case "advance-time":
    case "revoke":
    case "end-hand-back":
    case "kill-session":
    case "kill-gone-session":
    case "cancel":
    case "set-semaphore":
    case "delete-semaphore":
    case "set-settings":
    case "raise-fence":
    case "raise-version":
      return { ...command };
    default:
      return unreachable(command);
  }
}
