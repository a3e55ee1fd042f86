/**
 * Decides whether to admit a peer. Runs the HELLO checks (`checks.ts`) with the state remembered from earlier
 * connections. If the same member is already connected with a different boot ID, the connected process is
 * first probed for liveness. A dead process must not block its successor. Conversely, a node started from a
 * copied data directory must not evict a responsive process.
 */

import { identityMember } from "../../base/identity.ts";
import { checkHello, type HelloContext, type HelloVerdict, promisedStep } from "./checks.ts";
import type { PeerConnection } from "./connection.ts";
import type { Hello } from "./hello.ts";
import { MemberMemory } from "./memory.ts";

export interface Candidate {
  readonly hello: Hello;
  /** Returns this node's state at the time of the decision. */
  readonly self: () => Pick<HelloContext, "identity" | "digest" | "known" | "version">;
  /** Returns the currently established connections. */
  readonly connections: () => readonly PeerConnection[];
}

export class PeerAdmission {
  readonly #aliveWithinMs: number;
  readonly #memory = new MemberMemory();

  constructor(aliveWithinMs: number) {
    this.#aliveWithinMs = aliveWithinMs;
  }

  /**
   * Decides whether to admit a candidate. Calls back once, possibly synchronously, and never with the verdict
   * `probe`. `silent` holds the connections that have already failed a liveness probe.
   */
  decide(
    candidate: Candidate,
    done: (verdict: HelloVerdict) => void,
    silent: ReadonlySet<PeerConnection> = new Set(),
  ): void {
    const rivals = rivalsOf(candidate).filter((connection) => !silent.has(connection));
    const verdict = this.#check(candidate, rivals.length === 0 ? "none" : "unknown");
    if (verdict.kind !== "probe") {
      if (verdict.kind !== "refuse") for (const connection of silent) connection.destroy();
      done(verdict);
      return;
    }
    probeAll(rivals, this.#aliveWithinMs, (alive) => {
      if (alive) done(this.#check(candidate, "alive"));
      else this.decide(candidate, done, new Set([...silent, ...rivals]));
    });
  }

  #check({ hello, self }: Candidate, otherBoot: HelloContext["otherBoot"]): HelloVerdict {
    const stepFloor = this.#memory.stepFloor(identityMember(hello), hello.bootId);
    return checkHello(hello, { ...self(), otherBoot, stepFloor });
  }

  /**
   * Records an accepted HELLO and the latest step that its sender reported. Returns true if this proves that
   * an earlier process of the same incarnation has exited.
   */
  remember(hello: Hello, step = hello.step): boolean {
    return this.#memory.record(identityMember(hello), hello.bootId, promisedStep({ ...hello, step }));
  }
}

/** Returns the connections from the same incarnation with a different boot ID. */
function rivalsOf({ hello, connections }: Candidate): PeerConnection[] {
  const member = identityMember(hello);
  return connections().filter(
    (connection) => connection.member === member && connection.hello?.bootId !== hello.bootId,
  );
}

/**
 * Probes all connections and calls back once: with true as soon as one replies, or with false when all have
 * timed out or closed.
 */
function probeAll(
  connections: readonly PeerConnection[],
  timeoutMs: number,
  done: (alive: boolean) => void,
): void {
  let remaining = connections.length;
  for (const connection of connections) {
    connection.probeLiveness(timeoutMs, (alive) => {
      if (remaining === 0) return;
      remaining = alive ? 0 : remaining - 1;
      if (alive || remaining === 0) done(alive);
    });
  }
}
