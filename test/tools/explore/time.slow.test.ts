/**
 * Tests that the explorer tries every step that a member takes under a real clock. This must hold because the
 * explorer abstracts time away: any timer may fire at any moment. The test runs a cluster on a clock. It
 * looks up each step among the explorer's steps for the same member state.
 */
import { expect, it } from "vitest";
import { createPrng, type Prng } from "../../../src/base/prng.ts";
import type { Envelope, MemberId, Message } from "../../../src/core/raft/types.ts";
import { scaled } from "../../support/scale.ts";
import { testSeeds } from "../../support/seed.ts";
import { Cluster } from "./cluster.ts";
import { copy, type Member, now, raftOf } from "./core.ts";
import { type EventName, inputsOf, type Post, stickToLeader } from "./inputs.ts";
import { processOutput } from "./member.ts";
import { scopeOf } from "./scope.ts";

type ApplyEvent = (member: Member, post: Post) => void;
/** The interned ID of the member state (excluding timer ages), and the messages sent. */
type Result = readonly [member: number, posts: readonly string[]];

const byClock = new Set<EventName>([
  "timeout",
  "silence",
  "heartbeat",
  "giveUp",
  "unfit",
  "suspect",
  "turn",
  "respond",
]);
const scope = scopeOf("symmetry=0");
const cluster = new Cluster(scope);
const { members } = cluster;

/** Returns the message as if it had been sent at the current tick. */
function sentNow(message: Message): Message {
  return "echo" in message ? { ...message, echo: { ...message.echo, sentTick: now } } : message;
}

function formatMessage(to: MemberId | undefined, message: Message): string {
  return `${to} ${JSON.stringify(sentNow(message))}`;
}

/** Each receiver has its own queue, so only the order of messages per receiver matters. */
function inQueues(posts: readonly string[]): string {
  return scope.ids.map((id) => posts.filter((post) => post.startsWith(id)).join("")).join("\n");
}

function withoutAges(member: Member, prng: Prng): number {
  const one = copy({ ...member, core: { ...member.core, prng } });
  const asIfNow = (waiting: readonly Envelope[]): Envelope[] =>
    waiting.map(({ to, message }) => ({ to, message: sentNow(message) }));
  one.core.awaitingWrite = asIfNow(one.core.awaitingWrite);
  if (one.job !== undefined) one.job = { ...one.job, thenSend: asIfNow(one.job.thenSend) };
  return members.add(one);
}

function explored(member: number, take: ApplyEvent): Result {
  const step = members.run(member, take, { isHeld: false, isQuick: false });
  if (step.violation !== undefined) throw new Error(step.violation);
  const posts = step.posts.map(({ to, message }) =>
    formatMessage(scope.ids[to], members.messages.at(message)),
  );
  return [step.next, posts];
}

/** Yields every possible result of a tick in which up to `timers` timers fire. */
function* ticked(member: number, timers = 2): Generator<Result> {
  yield [member, []];
  if (timers === 0) return;
  for (const { event, detail } of inputsOf(members.known.at(member).member, scope)) {
    if (!byClock.has(event)) continue;
    const [next, posts] = explored(member, (one, post) => members.take(event, one, post, detail));
    for (const [last, more] of ticked(next, timers - 1)) yield [last, [...posts, ...more]];
  }
}

/** An event for a clock-driven member, and all the results that the explorer predicts for it. */
interface TimedEvent {
  readonly name: string;
  readonly take: ApplyEvent;
  readonly known: (before: number) => Iterable<Result>;
}

const tick: TimedEvent = { name: "tick", take: (member) => void raftOf(member).tick(), known: ticked };

function event(name: EventName): TimedEvent {
  const take: ApplyEvent = (member, post) => members.take(name, member, post);
  return { name, take, known: (before) => [explored(before, take)] };
}

function arrival(from: MemberId, message: Message): TimedEvent {
  const receive = (isSticky: boolean): ApplyEvent => {
    return (member) => {
      if (isSticky) stickToLeader(member);
      raftOf(member).message(from, sentNow(message));
    };
  };
  return {
    name: message.kind,
    take: (member) => raftOf(member).message(from, message),
    known: (before) => [explored(before, receive(false)), explored(before, receive(true))],
  };
}

/**
 * Runs three members for a while and returns all events. A separate list holds the events with a result that
 * the explorer did not predict.
 */
function runCluster(seed: number): {
  readonly happened: readonly string[];
  readonly unknown: readonly string[];
} {
  const random = createPrng(seed, "time");
  const [happened, unknown] = [[] as string[], [] as string[]];
  const loss = random.next() / 4;
  const initial = cluster.membersIn(cluster.first());
  const still = initial[0]?.core.prng as Prng;
  const alive = initial.map((member) => {
    const { core, ...rest } = copy(member);
    return { ...rest, core: { ...core, prng: createPrng(seed, member.id) } };
  });
  const wire: (Envelope & { readonly from: MemberId })[] = [];

  const choose = (member: Member): TimedEvent => {
    const at = wire.findIndex(({ to }) => to === member.id);
    if (at >= 0 && random.chance(0.8)) {
      const [{ from, message }] = wire.splice(at, 1) as [(typeof wire)[number]];
      return arrival(from, message);
    }
    if (member.job !== undefined && random.chance(0.8)) return event("write");
    if (random.chance(0.9)) return tick;
    const follows = member.core.role === "follower" && member.core.leader !== undefined;
    return event(random.pick(["propose", "crash", follows ? "lostLeader" : "propose"]));
  };
  for (let steps = 0; steps < 400; steps++) {
    const member = random.pick(alive);
    const { name, take, known } = choose(member);
    const before = withoutAges(member, still);
    const posts: string[] = [];
    const post: Post = (to, message) => {
      posts.push(formatMessage(to, message));
      if (!random.chance(loss)) wire.push({ from: member.id, to, message });
    };
    take(member, post);
    processOutput(member, post);
    const after = withoutAges(member, still);
    happened.push(name);
    if (![...known(before)].some(([next, sent]) => next === after && inQueues(sent) === inQueues(posts)))
      unknown.push(name);
  }
  return { happened, unknown };
}

it("the state-space explorer covers every transition that a Raft member makes when driven by a clock", () => {
  const happened = new Set<string>();
  for (const seed of testSeeds(scaled(100))) {
    const run = runCluster(seed);
    expect(run.unknown, `seed ${seed}`).toEqual([]);
    for (const name of run.happened) happened.add(name);
  }
  expect([...happened]).toEqual(expect.arrayContaining(["tick", "crash", "lostLeader", "pre-vote", "vote"]));
});
