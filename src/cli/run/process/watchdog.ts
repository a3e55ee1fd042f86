/**
 * The watchdog is an idle shell beside the command, which stops the command if the run cannot. The run sends it new
 * orders with every renewal. It acts if its stdin closes, because the run was killed, or if the orders expire,
 * because the run is frozen. Either way, it starts `watchdog-main.ts`, which finds all of the command's processes.
 */
import { fileURLToPath } from "node:url";
import type { TreeState } from "./process-tree.ts";
import { kill } from "./processes.ts";
import { type Shell, startShell } from "./shell.ts";

/** Times are on the clock of `monotonicMs`. */
export interface Termination {
  /** Undefined if the run has already sent it. */
  readonly signal: NodeJS.Signals | undefined;
  readonly graceMs: number;
  /** When the run will have to signal the command, unless the lease is renewed. */
  readonly deadlineMs: number;
  /** The latest time at which the run itself would send KILL. */
  readonly killAtMs: number;
}

export interface WatchdogOrders extends Termination {
  readonly tree: TreeState;
}

/** Unlike `performance.now`, this clock has the same origin in all processes. */
export function monotonicMs(): number {
  return Number(process.hrtime.bigint() / 1_000_000n);
}

/** A run that misses its deadline by this much is frozen. The cluster waits at least 500 ms longer than the lease. */
const toleranceMs = 150;
const exitMsMax = 1_000;

/**
 * Each line has the seconds until it expires, the orders, and targets for `kill`. A target `PID:START` counts only
 * if that PID has not been reused.
 *
 * dash has no `read -t`, so `next_line` races a reader against `sleep`, which the wall clock does not affect. The
 * reader ends the timer, even if the shell has been killed. When the timer wins, the reader gets a last chance,
 * because it may have been paused too. Without a usable `sleep`, the shell only notices that the run was killed.
 *
 * Node.js starts slowly on a busy host, so the shell first sends STOP. KILL would orphan children in other sessions,
 * which would then count as detached. It is the last resort if Node.js fails, as when the host is out of memory.
 */
const script = `trap '' HUP INT PIPE QUIT TERM TSTP USR1 USR2
set -f
node=$1 main=$2 PATH=$PATH:/usr/bin:/bin timed= seconds=
exec 3<&0
next_line() {
  sleep "$seconds" >/dev/null & timer=$!
  { read -r line <&3 || line=killed; echo "$line"; kill -s KILL $timer; } &
  if wait $timer; then sleep 0.05; kill -s KILL $!; wait; echo frozen; fi
  wait
}
send() {
  for target in $targets; do
    case $target in *:*)
      read -r stat <"/proc/\${target%:*}/stat" || continue
      case $stat in *" \${target#*:} "*) ;; *) continue ;; esac
    esac
    kill -"$1" "\${target%:*}"
  done
}
sleep 0.0 && timed=yes
while :; do
  line=
  [ "$timed" ] && [ "$seconds" ] && line=$(next_line)
  [ "$line" ] || read -r line || line=killed
  set -- $line
  case $1 in end) exit ;; killed | frozen) break ;; esac
  seconds=$1 orders=$2
  shift 2
  targets=$*
done
[ "$1" = frozen ] && { echo frozen; send STOP; }
exec >/dev/null
echo "$orders" | "$node" "$main" "$1" || send KILL`;

export class Watchdog {
  readonly #isNested: boolean;
  readonly #shellFile: string | undefined;
  #shell: Shell | undefined;
  /** The orders that the shell has. */
  #sent = "";
  /** True if the shell has found the run frozen, and stopped the command. */
  hasExpired = false;

  /** `shellFile` replaces /bin/sh. */
  constructor(isNested: boolean, shellFile?: string) {
    this.#shellFile = shellFile;
    this.#isNested = isNested;
  }

  /** Also starts the shell, or replaces one that was killed. */
  update(orders: WatchdogOrders): void {
    const stdin = (this.#shell ??= this.#start())?.child.stdin;
    const json = JSON.stringify(orders);
    // Do not queue lines for a shell that is stopped.
    if (json === this.#sent || !stdin || stdin.writableLength > 0) return;
    this.#sent = json;
    const seconds = (Math.max(0, orders.deadlineMs - monotonicMs()) + toleranceMs) / 1_000;
    stdin.write(`${seconds.toFixed(3)} ${json} ${targetsOf(orders.tree).join(" ")}\n`);
  }

  #start(): Shell | undefined {
    if (this.hasExpired) return undefined;
    const main = fileURLToPath(new URL("./watchdog-main.js", import.meta.url));
    const shell = startShell(
      script,
      ["holdfast-watchdog", process.execPath, main],
      this.#isNested,
      this.#shellFile,
    );
    shell?.child.stdout?.on("data", () => (this.hasExpired = true));
    void shell?.closed.then(() => (this.#shell = undefined));
    this.#sent = "";
    return shell;
  }

  /** Waits until the shell has reaped its timer and exited. Returns `hasExpired`. */
  async end(): Promise<boolean> {
    if (this.#shell !== undefined) {
      const { child, closed } = this.#shell;
      child.stdin?.end("end\n");
      const timer = setTimeout(
        () => kill(this.#isNested ? Number(child.pid) : -Number(child.pid), "SIGKILL"),
        exitMsMax,
      );
      await closed;
      clearTimeout(timer);
    }
    return this.hasExpired;
  }
}

function targetsOf({ ownGroup, command, known }: TreeState): readonly (string | number)[] {
  const members = known.map(({ pid, startedAt }) => `${pid}:${startedAt}`);
  if (ownGroup !== undefined) return [-ownGroup, ...members];
  const isCommandRunning = known.length === 0 || known.some(({ pid }) => pid === command?.pid);
  return command !== undefined && isCommandRunning ? [command.pid, ...members] : members;
}
