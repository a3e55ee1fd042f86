/** The optional capabilities that a driver can declare. Every client must offer exclusive locks. */

/** Features that users choose a client by. The README's table has a row for each. */
export const documentedFeatures = {
  shared: "Shared locks",
  permits: "Semaphores",
  slots: "Numbered permits",
  several: "Atomic multi-lock acquisition",
  notes: "Notes",
  once: "Run a job once",
  outcomes: "Outcomes, monitored jobs and standbys",
  named: "Named holders",
  "max-hold": "Maximum hold time",
  elections: "Leader election, with observers",
  divide: "Dividing keys among workers",
  changes: "Watching changes",
  deadlock: "Deadlock detection",
  cancel: "Cancelling a wait",
  check: "Validity check that is correct right after a pause",
  crowd: "1,000 waiters on a few threads and connections",
  position: "A waiter keeps its position while disconnected",
  failover: "Failover between nodes",
  tls: "TLS and rotating tokens",
} as const;

/**
 * - `clock`: the driver implements `set-clock`.
 * - `invalid`: it can pass invalid Unicode to the client.
 * - `callbacks`: it implements `work` and `close`.
 * - `break`: it implements `break` and `repair`.
 * - `inspect`: it implements `holders`, `semaphore` and `revocation`, and reports `wait-failed`.
 * - `supplier`: it implements `tokenFile`.
 * - `shutdown`: it implements `shutdown`, `handlesSigterm`, and the options `closes`, `shutsDown`, `leads` and `inner` of `work`.
 * - `refresh`: its supplier writes `token` and can stall, and the client refreshes JWTs before they expire.
 * - `measure`: it writes `call` and `state`.
 * - `interrupts`: stopping a term also interrupts a job that runs under it.
 */
export type Feature =
  | keyof typeof documentedFeatures
  | "clock"
  | "invalid"
  | "callbacks"
  | "break"
  | "inspect"
  | "supplier"
  | "shutdown"
  | "refresh"
  | "measure"
  | "interrupts";
