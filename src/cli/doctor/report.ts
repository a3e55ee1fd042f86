/**
 * The stable schema of `holdfast doctor -o json`: plain data without secrets. A field is absent if the
 * corresponding component is missing from the directory.
 */
import type { Identity } from "../../base/identity.ts";
import type { LogBoundary } from "../../core/raft/types.ts";
import type { DataDirectoryCode } from "../../server/storage/failure.ts";

export interface DoctorReport {
  readonly path: string;
  readonly verdict: DoctorVerdict;
  /** Non-fatal warnings that the node would log at startup, and anything that `doctor` could not verify. */
  readonly warnings: readonly string[];
  readonly identity?: ReadResult<IdentityReport> | undefined;
  readonly anchor?: ReadResult<AnchorReport> | undefined;
  readonly store?: ReadResult<StoreReport> | undefined;
  /** The complete snapshot files in index order, including corrupt ones. */
  readonly snapshots: readonly SnapshotReport[];
  /**
   * Partial files left by a snapshot transfer or by snapshot creation. At startup, the node resumes a partial
   * transfer and deletes a partially created snapshot.
   */
  readonly unfinished: readonly { readonly file: string; readonly bytes: number }[];
  /** The REFUSED file, which records why the node found the directory corrupt at an earlier startup. */
  readonly refused?: RefusedFileReport | undefined;
}

/**
 * The result of a trial start. The node would start if the kind is `sound` or `new`. Any other kind is a
 * failure, and carries the node's own message and exit code.
 */
export interface DoctorVerdict {
  readonly kind: "sound" | "new" | DataDirectoryCode;
  readonly exitCode: number;
  /** The first line says what happened; any further lines say what to do. */
  readonly text: string;
}

export type ReadResult<Details> =
  | ({ readonly readable: true } & Details)
  | { readonly readable: false; readonly why: string };

export type IdentityReport = Pick<
  Identity,
  "clusterName" | "name" | "incarnation" | "state" | "clusterId" | "founders"
>;

/** The anchor's contents, taken from its newest slot. */
export interface AnchorReport extends AnchorSlotReport {
  readonly clusterId: string;
  readonly memberId: string;
  /** Both slots, in file order. */
  readonly slots: readonly ReadResult<AnchorSlotReport>[];
}

export interface AnchorSlotReport {
  readonly step: number;
  readonly term: number;
  readonly vote?: string | undefined;
}

/** Everything that could be read from the store. `faults` lists what is missing or unreadable. */
export interface StoreReport extends Partial<AnchorSlotReport> {
  /** The log starts after this entry. */
  readonly boundary: EntryPosition;
  /** The latest snapshot recorded in the store. */
  readonly snapshot?: EntryPosition | undefined;
  readonly first?: EntryPosition | undefined;
  readonly last?: EntryPosition | undefined;
  readonly entries: number;
  /** Total size of the entries, as counted against `node.logBytes`. */
  readonly logBytes: number;
  /** Total size of the store's files. */
  readonly fileBytes: number;
  /** Files that end in a partial write, as after a crash. That write was never acknowledged. */
  readonly torn: readonly string[];
  /** Lines in LevelDB's own log that report dropped data. */
  readonly complaints: readonly string[];
  readonly faults: readonly string[];
}

/** An entry's position, without its data. `time` is cluster time in milliseconds. */
export type EntryPosition = LogBoundary;

export interface SnapshotReport {
  readonly file: string;
  readonly index: number;
  readonly bytes: number;
  /**
   * `newest`: loaded at startup. `older`: loaded if the newest is unreadable. `unknown`: not recorded in the
   * store, and removed at startup. Absent if the store is unreadable.
   */
  readonly place?: "newest" | "older" | "unknown" | undefined;
  readonly whole: boolean;
  /** Why the snapshot is unusable. */
  readonly why?: string | undefined;
  /** The term of the last entry. This and the following fields are absent if they are unreadable. */
  readonly term?: number | undefined;
  /** Cluster time in milliseconds. */
  readonly time?: number | undefined;
  readonly voters?: readonly string[] | undefined;
  /** The outgoing voters, during joint consensus. */
  readonly outgoing?: readonly string[] | undefined;
  /** The voters of the target configuration, while some of them are still catching up. */
  readonly wished?: readonly string[] | undefined;
  readonly stateHash?: string | undefined;
}

interface RefusedFileReport {
  readonly text: string;
  /**
   * The verdict if the REFUSED file is ignored. Even `sound` does not prove that the data is intact, because
   * the node may have discarded the corrupt data when it first detected it.
   */
  readonly without: DoctorVerdict;
}
