/**
 * The processes of a run (`membership.ts`) as one unit that can be signaled and awaited. The same set serves
 * for forwarding signals, for killing after a loss, and for deciding when to release. Contains no lock logic.
 */
import { type Evidence, hasOnlyZombies, isSameProcess, membersOf, type ProcessId } from "./membership.ts";
import type { PidMark, ProcessRow, ProcessTable } from "./process-row.ts";
import { isUnsignalable, kill, processTable } from "./processes.ts";

/** All that another process needs to find the same members. Plain JSON. */
export interface TreeState extends Evidence {
  /** A moment before the command started. */
  readonly since: PidMark | undefined;
  /** The command's own process group, until it is empty. Reaches even processes that /proc hides. */
  readonly ownGroup: number | undefined;
}

/** Bounds the scans that follow processes which were forked during the previous scan. */
const roundsMax = 20;

const relayPrograms: ReadonlySet<string> = new Set(["su", "runuser", "sudo"]);

export class ProcessTree {
  readonly #table: ProcessTable;
  #state: TreeState;
  #observedUntil: PidMark | undefined;

  /** Call this before starting the command with `marker` in its environment. */
  static create(marker: string, hasOwnSession: boolean, table: ProcessTable = processTable): ProcessTree {
    const outerSession = table.read(process.pid)?.session;
    const unstarted = { command: undefined, ownGroup: undefined, known: [], signaledSessions: [] };
    return new ProcessTree({ marker, hasOwnSession, outerSession, since: table.mark(), ...unstarted }, table);
  }

  constructor(state: TreeState, table: ProcessTable = processTable) {
    this.#state = state;
    this.#table = table;
    this.#observedUntil = state.since;
  }

  get state(): TreeState {
    return this.#state;
  }

  /** Call this before the command can be reaped, so that its PID cannot have been reused. */
  setCommand(pid: number): void {
    const command = { pid, startedAt: this.#table.read(pid)?.startedAt ?? 0 };
    this.#state = { ...this.#state, command, ownGroup: this.#state.hasOwnSession ? pid : undefined };
  }

  /** Returns the running members. The list is incomplete if /proc hides processes. */
  members(): readonly ProcessRow[] {
    return this.#scan().members;
  }

  /** Returns true if no member is running. */
  isGone(): boolean {
    const group = this.#existingGroup();
    if (this.#membersIn(this.#knownRows()).length > 0) return false;
    const { rows, members } = this.#scan();
    if (members.length > 0) return false;
    if (group === undefined) return true;
    const inGroup = rows.filter(({ pgid }) => pgid === group);
    return hasOnlyZombies(inGroup, (pid) => this.#table.read(pid) !== undefined);
  }

  /**
   * Records the current members, so that they stay members if they lose their parent. Needed only for those
   * that clear their environment in a shared session. Reads only the processes started since the last call.
   */
  observe(): void {
    const from = this.#observedUntil;
    if (this.#state.hasOwnSession || from === undefined) return;
    this.#observedUntil = this.#table.mark();
    this.#update(this.#table.list(from, this.#observedUntil));
  }

  /**
   * Signals each member once, parents first, so that a script does not start its next step. Skips the process
   * group `except`.
   */
  signal(signal: NodeJS.Signals, except?: number): void {
    const signaled = new Set<number>();
    // A process that can handle the signal may start others to clean up, which must not receive it.
    const rounds = signal === "SIGKILL" || signal === "SIGSTOP" ? roundsMax : 1;
    for (let round = 0; round < rounds; round++) {
      const members = this.members().filter(({ pid }) => !signaled.has(pid));
      const sessions = new Set([...this.#state.signaledSessions, ...members.map(({ session }) => session)]);
      this.#state = { ...this.#state, signaledSessions: [...sessions] };
      // The kernel signals a group atomically, even while its members fork.
      const relays = rounds === 1 && signal !== "SIGCONT" ? this.#relaysAmong(members) : [];
      const group = relays.length === 0 ? this.#existingGroup() : undefined;
      if (group !== undefined && round === 0) kill(-group, signal);
      for (const { pid, pgid } of members) {
        signaled.add(pid);
        if (pgid !== except && pgid !== group && !relays.includes(pid)) kill(pid, signal);
      }
      if (members.length === 0) break;
    }
  }

  /**
   * Returns the members that would pass a signal on to a child which receives it directly. `su` and `runuser`
   * would also kill that child two seconds later. They exit when it does.
   */
  #relaysAmong(members: readonly ProcessRow[]): readonly number[] {
    const parents = new Set(members.filter(({ pid }) => !isUnsignalable(pid)).map(({ ppid }) => ppid));
    const pids = members.map(({ pid }) => pid);
    return pids.filter((pid) => parents.has(pid) && relayPrograms.has(this.#table.programOf(pid) ?? ""));
  }

  #existingGroup(): number | undefined {
    const { ownGroup } = this.#state;
    // Forget an empty group, because its ID may be reused.
    if (ownGroup !== undefined && !kill(-ownGroup, 0)) this.#state = { ...this.#state, ownGroup: undefined };
    return this.#state.ownGroup;
  }

  /** A member may fork and exit during a scan, so an empty result is final only if nothing has started since. */
  #scan(): { readonly rows: readonly ProcessRow[]; readonly members: readonly ProcessRow[] } {
    const rows: ProcessRow[] = [];
    let [from, to] = [this.#state.since, this.#table.mark()];
    for (let round = 1; ; round++) {
      const listed = this.#table.list(from, to);
      rows.push(...listed);
      const members = this.#update(listed);
      if (members.length > 0) return { rows, members };
      [from, to] = [to, this.#table.mark()];
      if (from?.lastPid === to?.lastPid || round === roundsMax) return { rows, members };
    }
  }

  /** Returns the members among the known processes and `listed`, and remembers them. */
  #update(listed: readonly ProcessRow[]): readonly ProcessRow[] {
    const pids = new Set(listed.map(({ pid }) => pid));
    const members = this.#membersIn([...this.#knownRows(({ pid }) => !pids.has(pid)), ...listed]);
    this.#state = { ...this.#state, known: members.map(({ pid, startedAt }) => ({ pid, startedAt })) };
    return members;
  }

  #knownRows(isWanted: (id: ProcessId) => boolean = () => true): readonly ProcessRow[] {
    return this.#state.known.filter(isWanted).flatMap((id) => {
      const row = this.#table.read(id.pid);
      return row !== undefined && isSameProcess(row, id) ? [row] : [];
    });
  }

  #membersIn(rows: readonly ProcessRow[]): readonly ProcessRow[] {
    return membersOf(rows, this.#state, this.#table.environmentOf);
  }
}
