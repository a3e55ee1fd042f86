/**
 * The simulated network that connects members to each other and to clients. Models delay, loss, duplication,
 * reordering, and one-way or two-way partitions. Each directed link has its own random stream.
 */
import { createPrng, type Prng } from "../../../src/base/prng.ts";
import { decodeMessage, encodeMessage, type PeerMessage } from "../../../src/core/codec/message.ts";
import type { Scheduler } from "./scheduler.ts";

export interface NetworkFaults {
  /** The probabilities that a peer message is lost or duplicated. */
  readonly loss: number;
  readonly duplication: number;
  /** Delay bounds in milliseconds. With `reorder`, messages on one link can overtake each other. */
  readonly delayMin: number;
  readonly delayMax: number;
  readonly reorder: boolean;
  /** The bandwidth for appends and snapshot parts. As on a paced link, other messages overtake those. */
  readonly bytesPerMs?: number | undefined;
  /** If true, every message passes through the real codec. */
  readonly encode: boolean;
}

export interface SimNetwork {
  isCut(from: string, to: string): boolean;
  /** Returns true if the link has been cut in this direction continuously since `since`. */
  isCutSince(from: string, to: string, since: number): boolean;
  /**
   * Cuts the link in this direction until the returned function or `heal` is called. If a link is cut several
   * times, each cut must be undone.
   */
  cut(from: string, to: string): () => void;
  /**
   * Adds `extraMs` of latency to the link in this direction, until the returned function or `heal` is called.
   */
  slow(from: string, to: string, extraMs: number): () => void;
  /** Keeps `from` from dialing `to`, until the returned function or `heal` is called. */
  blockDial(from: string, to: string): () => void;
  canDial(from: string, to: string): boolean;
  /** Removes all cuts and added latency. */
  heal(): void;
  /** Disables loss, duplication and long delays, which restores the initial settings. Cut links stay cut. */
  calm(): void;
  /** Enables the configured loss, duplication, delay and reordering. */
  storm(): void;
  /** Sends a peer message. `deliver` runs when it arrives. */
  send(from: string, to: string, message: PeerMessage, deliver: (message: PeerMessage) => void): void;
  /**
   * Sends a request or response between a client and a member. Such messages arrive in order or not at all.
   */
  carry(from: string, to: string, deliver: () => void): void;
  readonly counts: { sent: number; lost: number; duplicated: number };
}

export function createSimNetwork(seed: number, scheduler: Scheduler, configured: NetworkFaults): SimNetwork {
  /** The number of active cuts per link. `heal` replaces the map, so that a later undo has no effect. */
  let cuts = new Map<string, number>();
  let slowed = new Map<string, number>();
  let undialable = new Map<string, number>();
  const streams = new Map<string, Prng>();
  /** When each link will have transmitted its appends and snapshot parts. */
  const busyUntil = new Map<string, number>();
  const lastArrival = new Map<string, number>();
  /** When each link was last cut. */
  const cutAt = new Map<string, number>();
  const counts = { sent: 0, lost: 0, duplicated: 0 };
  const calm = { ...configured, loss: 0, duplication: 0, delayMin: 0.1, delayMax: 1, reorder: false };
  let faults = calm;

  function streamOf(link: string): Prng {
    let stream = streams.get(link);
    if (stream === undefined) {
      stream = createPrng(seed, `link ${link}`);
      streams.set(link, stream);
    }
    return stream;
  }

  /**
   * Returns a message's arrival time. Each `lane` of a link has its own ordering, so lanes do not delay each
   * other.
   */
  function arrival(link: string, random: Prng, isOrdered: boolean, lane = link, waitMs = 0): number {
    const spreadMs = random.next() * (faults.delayMax - faults.delayMin);
    const time = scheduler.now + waitMs + faults.delayMin + spreadMs + (slowed.get(link) ?? 0);
    if (!isOrdered) return time;
    const ordered = Math.max(time, lastArrival.get(lane) ?? 0);
    lastArrival.set(lane, ordered);
    return ordered;
  }

  /** Returns how long the message waits for the link and occupies it. */
  function transmissionMs(link: string, message: PeerMessage): number {
    const { bytesPerMs } = configured;
    if (bytesPerMs === undefined || (message.kind !== "append" && message.kind !== "snapshot-part")) return 0;
    const until =
      Math.max(scheduler.now, busyUntil.get(link) ?? 0) + encodeMessage(message).length / bytesPerMs;
    busyUntil.set(link, until);
    return until - scheduler.now;
  }

  /** Adds `amount` to a link's counter and returns a function that undoes it. */
  function add(numbers: Map<string, number>, link: string, amount: number): () => void {
    numbers.set(link, (numbers.get(link) ?? 0) + amount);
    let isUndone = false;
    return () => {
      if (isUndone) return;
      isUndone = true;
      const left = (numbers.get(link) ?? 0) - amount;
      if (left > 0) numbers.set(link, left);
      else numbers.delete(link);
    };
  }

  return {
    counts,
    isCut: (from, to) => cuts.has(`${from}>${to}`),
    isCutSince: (from, to, since) =>
      cuts.has(`${from}>${to}`) && (cutAt.get(`${from}>${to}`) ?? -Infinity) <= since,
    cut: (from, to) => {
      const link = `${from}>${to}`;
      if (!cuts.has(link)) cutAt.set(link, scheduler.now);
      return add(cuts, link, 1);
    },
    slow: (from, to, extraMs) => add(slowed, `${from}>${to}`, extraMs),
    blockDial: (from, to) => add(undialable, `${from}>${to}`, 1),
    canDial: (from, to) => !undialable.has(`${from}>${to}`),
    heal: () => {
      undialable = new Map();
      cuts = new Map();
      slowed = new Map();
    },
    calm: () => {
      faults = calm;
    },
    storm: () => {
      faults = configured;
    },
    send(from, to, message, deliver) {
      const link = `${from}>${to}`;
      // Tallies use their own lane, so that seeds that predate tallies still replay the same way.
      const lane = message.kind === "tally" ? `${link} tallies` : link;
      const random = streamOf(lane);
      counts.sent++;
      const copies = random.chance(faults.loss) ? 0 : random.chance(faults.duplication) ? 2 : 1;
      if (copies === 0 || cuts.has(link)) {
        counts.lost++;
        return;
      }
      if (copies === 2) counts.duplicated++;
      const bytes = faults.encode ? encodeMessage(message) : undefined;
      const waitMs = transmissionMs(link, message);
      for (let copy = 0; copy < copies; copy++) {
        scheduler.at(
          arrival(link, random, !faults.reorder, waitMs > 0 ? `${link} bulk` : lane, waitMs),
          () => {
            // A cut also drops messages that are already in flight.
            if (!cuts.has(link)) deliver(bytes === undefined ? message : decodeMessage(bytes));
          },
        );
      }
    },
    carry(from, to, deliver) {
      const link = `${from}>${to}`;
      if (cuts.has(link)) return;
      scheduler.at(arrival(link, streamOf(link), true), () => {
        if (!cuts.has(link)) deliver();
      });
    },
  };
}
