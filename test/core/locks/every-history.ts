/**
 * Exhaustively explores lock machine histories up to a given length, with two sessions, two locks, a
 * semaphore and advancing time. After each command, the machine's outcome and visible state must match the
 * naive model, and its invariants must hold.
 */
import type { ModelAcquire, ModelResource } from "./model.ts";
import { Pair } from "./pair.ts";

/**
 * `turn` is the command's position in the history. Returns false if the command does not apply, so that
 * duplicate histories are skipped.
 */
type Command = (pair: Pair, turn: number) => boolean;

const sessions = ["s1", "s2"];
const ttlMs = 5_000;

function lock(name: string, mode: "exclusive" | "shared"): ModelResource {
  return { name, mode, permits: 1, capacity: undefined, isNumbered: false };
}

const permit: ModelResource = { name: "pool", mode: "permits", permits: 1, capacity: 1, isNumbered: true };

const requests: readonly (readonly ModelResource[])[] = [
  [lock("a", "exclusive")],
  [lock("a", "shared")],
  [lock("b", "exclusive")],
  [permit],
  [lock("a", "exclusive"), lock("b", "exclusive")],
];

/**
 * Returns an acquire that waits if necessary. A session's claims share one owner, so that deadlocks are
 * detected.
 */
function acquire(session: string, resources: readonly ModelResource[]): Command {
  const none = {
    beside: undefined,
    latest: undefined,
    since: undefined,
    number: undefined,
    delay: undefined,
    maxHold: undefined,
  };
  return (pair, turn) => {
    const request = { session, claim: `c${turn}`, resources, waitMs: 6_000, owner: session, ...none };
    lastAcquire.set(pair, request);
    pair.acquire(request);
    return true;
  };
}

const lastAcquire = new WeakMap<Pair, ModelAcquire>();

/** A delayed duplicate of the last acquire. */
const retry: Command = (pair) => {
  const request = lastAcquire.get(pair);
  if (request !== undefined) pair.acquire(request);
  return request !== undefined;
};

/**
 * Makes `session` release the oldest live claim of the session `whose`. The release has no effect if the two
 * sessions differ.
 */
function release(session: string, whose = session): Command {
  return (pair) => {
    const claim = pair.model.claims.find((one) => one.session.id === whose && one.state !== "ended");
    if (claim === undefined) return false;
    const { id } = claim;
    pair.do(
      `release ${session} ${id}`,
      () => pair.machine.release(session, id),
      () => pair.model.release(session, id),
    );
    return true;
  };
}

/** Renews the lease and acknowledges all ended holds so far. */
function keepAlive(session: string): Command {
  return (pair) => {
    const seen = pair.model.sessions.find(({ id }) => id === session)?.lastRenewal ?? 0;
    pair.do(
      `keep ${session}`,
      () => pair.machine.keepAlive(session, seen),
      () => pair.model.keep(session, seen),
    );
    return true;
  };
}

function end(session: string, how: "closed" | "killed"): Command {
  return (pair) => {
    if (pair.model.sessions.some(({ id, end: ended }) => id === session && ended !== undefined)) return false;
    pair.do(
      `${how} ${session}`,
      () => (how === "closed" ? pair.machine.close(session) : pair.machine.kill(session)),
      () => pair.model.endSession(session, how),
    );
    return true;
  };
}

/** An operator revokes the oldest hold. */
const revoke: Command = (pair) => {
  const hold = pair.model.claims.find(({ state }) => state === "held");
  if (hold === undefined) return false;
  pair.do(
    `revoke ${hold.id}`,
    () => pair.machine.revoke(hold.id, 500),
    () => pair.model.revoke(hold.id, 500, false),
  );
  return true;
};

function advance(ms: number): Command {
  return (pair) => {
    pair.machine.time += ms;
    pair.do(
      `${ms} ms pass`,
      () => pair.machine.do({ kind: "advance-time" }),
      () => "done",
    );
    return true;
  };
}

function commandsOf(session: string): readonly Command[] {
  return [
    ...requests.map((resources) => acquire(session, resources)),
    release(session),
    keepAlive(session),
    end(session, "closed"),
    end(session, "killed"),
  ];
}

const [first, second] = sessions.map(commandsOf) as [readonly Command[], readonly Command[]];
/**
 * Commands that are not specific to either session. Time advances either by less than one lease duration or
 * by a full lease duration.
 */
const others = [revoke, retry, release("s2", "s1"), advance(1_000), advance(ttlMs)];
const commands = [...first, ...second, ...others];

/**
 * Plays all histories of up to `length` commands and returns their count. Throws if the machine and the model
 * differ. The error includes the history.
 */
export function playEveryHistory(length: number): number {
  let count = 0;
  const explore = (history: readonly Command[]): void => {
    if (history.length === length) return;
    for (const next of commands) {
      // The sessions are symmetric, so only explore histories in which the first session acts first.
      const isTooEarly = second.includes(next) && !history.some((one) => first.includes(one));
      if (isTooEarly || !playOne([...history, next])) continue;
      count++;
      explore([...history, next]);
    }
  };
  explore([]);
  return count;
}

/** Returns false if the last command does not apply. */
function playOne(history: readonly Command[]): boolean {
  const pair = new Pair();
  for (const id of sessions)
    pair.do(
      `open ${id}`,
      () => pair.machine.open(id, { ttlMs }),
      () => pair.model.open(id, ttlMs, undefined),
    );
  return history.every((command, turn) => command(pair, turn));
}
