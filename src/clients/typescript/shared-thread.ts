/** The process's single renewal thread, which starts with the first session and stops after the last. */
import { SHARE_ENV, type TransferListItem, Worker } from "node:worker_threads";

export interface SharedThread {
  post(message: unknown, transfer: readonly TransferListItem[]): void;
  leave(): void;
}

/**
 * Heartbeat sent to the thread. Without it the thread stops renewing, because a hung process must lose its
 * locks.
 */
export const alive = "alive";
const aliveEveryMs = 500;

interface Running {
  readonly worker: Worker;
  readonly heartbeat: NodeJS.Timeout;
  /** Callbacks to run if the thread exits unexpectedly. */
  readonly users: Set<() => void>;
}

let running: Running | undefined;

/**
 * Joins the thread, starting it if necessary. Throws if the process may not start threads. `ended` is called
 * if the thread exits unexpectedly.
 */
export function joinThread(file: URL, ended: () => void): SharedThread {
  const joined = (running ??= start(file));
  joined.users.add(ended);
  return {
    post: (message, transfer) => joined.worker.postMessage(message, transfer),
    leave() {
      joined.users.delete(ended);
      if (joined.users.size === 0) stop(joined);
    },
  };
}

function start(file: URL): Running {
  // Do not inherit the process's flags, because some (`--input-type`) would make the thread exit immediately.
  // Share the environment, because the application may update the token there.
  const worker = new Worker(file, { execArgv: [], env: SHARE_ENV });
  const heartbeat = setInterval(() => worker.postMessage(alive), aliveEveryMs).unref();
  // Only a session with holds keeps the process alive.
  worker.unref();
  const started: Running = { worker, heartbeat, users: new Set() };
  const end = (): void => {
    const { users } = started;
    stop(started);
    for (const notify of users) notify();
  };
  worker.on("error", end);
  worker.on("exit", end);
  return started;
}

function stop(stopped: Running): void {
  clearInterval(stopped.heartbeat);
  void stopped.worker.terminate();
  if (running === stopped) running = undefined;
}
