/** Examines the snapshot files of a stopped node in place. Opens them read-only. */
import { createReadStream, readdirSync, statSync } from "node:fs";
import { basename, join } from "node:path";
import { SnapshotDecoder, type SnapshotHeader } from "../../core/codec/snapshot.ts";
import { stateHash } from "../../core/locks/snapshot/hash.ts";
import type { LogIndex } from "../../core/raft/types.ts";
import {
  type LoadedSnapshot,
  SnapshotDamage,
  SnapshotReader,
  type SnapshotScope,
} from "../../server/node/snapshot-reader.ts";
import { formatStorageError } from "../../server/storage/failure.ts";
import { shownConfiguration } from "./dump.ts";
import type { SnapshotReport } from "./report.ts";

/** The details of one snapshot, before it is checked against the log. */
export type ExaminedSnapshot = Omit<SnapshotReport, "place"> & {
  readonly loaded: LoadedSnapshot["last"] | undefined;
};

const readOptions = { highWaterMark: 256 * 1024 };

/**
 * Examines all snapshots in a directory. `scope` identifies the cluster that they should belong to. If
 * `scope` is undefined, it is taken from each file's header.
 */
export async function examineSnapshots(path: string, scope: SnapshotScope | undefined) {
  const names = namesIn(path);
  const unfinished = names
    .filter((name) => /\.(part|tmp)$/.test(name))
    .map((file) => ({ file, bytes: statSync(join(path, file)).size }));
  const whole: ExaminedSnapshot[] = [];
  for (const file of names) {
    const index = /^(\d{1,16})\.snap$/.exec(file)?.[1];
    if (index !== undefined) whole.push(await examineSnapshot(join(path, file), Number(index), scope));
  }
  return { whole: whole.sort((a, b) => a.index - b.index), unfinished };
}

/** Returns an empty list if the directory is unreadable. The trial start reports that error. */
function namesIn(path: string): readonly string[] {
  try {
    return readdirSync(path).sort();
  } catch {
    return [];
  }
}

async function examineSnapshot(
  path: string,
  index: LogIndex,
  scope: SnapshotScope | undefined,
): Promise<ExaminedSnapshot> {
  const file = basename(path);
  let bytes = 0;
  let header: SnapshotHeader | undefined;
  const described = (): Partial<SnapshotReport> => {
    if (header === undefined) return {};
    const { term, time } = header.last;
    return { term, time, ...shownConfiguration(header.configuration.configuration) };
  };
  try {
    bytes = statSync(path).size;
    header = await headerOf(path);
    const { last, state } = await loadSnapshot(path, scope ?? header ?? { clusterId: "" }, index);
    return { file, index, bytes, whole: true, ...described(), stateHash: stateHash(state), loaded: last };
  } catch (error) {
    const why = error instanceof SnapshotDamage ? error.message : formatStorageError(error);
    return { file, index, bytes, whole: false, why, ...described(), loaded: undefined };
  }
}

/** Loads a snapshot file. Rejects with SnapshotDamage, NewerVersionError or a system error. */
export async function loadSnapshot(
  path: string,
  scope: SnapshotScope,
  index: LogIndex,
): Promise<LoadedSnapshot> {
  const reader = new SnapshotReader(scope, index);
  for await (const chunk of createReadStream(path, readOptions)) reader.add(chunk);
  return reader.end();
}

/** Returns the file's header, if it is intact. */
async function headerOf(path: string): Promise<SnapshotHeader | undefined> {
  let found: SnapshotHeader | undefined;
  const decoder = new SnapshotDecoder({ header: (header) => (found = header), record: () => {} });
  for await (const chunk of createReadStream(path, readOptions)) {
    try {
      decoder.add(chunk);
    } catch {
      // SnapshotReader reports decoding errors.
    }
    break;
  }
  return found;
}
