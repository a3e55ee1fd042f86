/**
 * The one method of every comparison. Subjects start in a random order and take short turns, so that drift in the
 * machine's speed affects all alike. The turns count once every subject is steady.
 */
import { present } from "../../../src/base/assert.ts";
import type { ComparisonPlan, Subject } from "./options.ts";
import type { Comparison } from "./report.ts";
import type { Settings } from "./settings.ts";
import { isSteady } from "./stats.ts";
import type { Testbed } from "./testbed/testbed.ts";
import type { Figures, Workload } from "./workloads/workload.ts";

interface Side {
  readonly subject: Subject;
  readonly rounds: Figures[];
  /** The first figure of each warm-up window. */
  readonly warmUp: number[];
  measure(): Promise<Figures>;
}

/** The warm-up compares spans of at least four windows, and under load of at least this long. */
const spanSecondsMin = 12;
const warmUpSpansMax = 7;

export class Runner {
  readonly #createTestbed: (settings: Settings) => Testbed;
  readonly #progress: (text: string) => void;
  /** The running testbeds, by subject. */
  readonly #beds = new Map<string, Testbed>();
  #areReusable = false;
  #isClosed = false;

  constructor(createTestbed: (settings: Settings) => Testbed, progress: (text: string) => void) {
    this.#createTestbed = createTestbed;
    this.#progress = progress;
  }

  async compare({ title, workload, subjects }: ComparisonPlan): Promise<Comparison> {
    if (!this.#areReusable || workload.kind !== "load") await this.#destroy();
    this.#areReusable = workload.kind === "load";
    const sides: Side[] = [];
    for (const subject of shuffled(subjects))
      sides.push({ subject, rounds: [], warmUp: [], measure: await this.#prepare(subject, workload) });
    const { rounds, seconds } = present(subjects[0], "the first subject").settings;
    if (workload.kind !== "destructive") await this.#warmUp(sides, workload, seconds);
    for (let round = 0; round < rounds; round++)
      await runRound(orderOf(sides, round), workload, async (side) => {
        side.rounds.push(rounded(await side.measure()));
        this.#progress(
          `${side.subject.name}, round ${round + 1}/${rounds}: ${JSON.stringify(side.rounds.at(-1))}`,
        );
      });
    sides.sort((a, b) => subjects.indexOf(a.subject) - subjects.indexOf(b.subject));
    const bySubject = (pick: (side: Side) => readonly number[]): Comparison["warmUp"] =>
      Object.fromEntries(sides.map((side) => [side.subject.name, pick(side)]));
    const names = new Set(sides.flatMap((side) => side.rounds.flatMap(Object.keys)));
    const figures = [...names].map((name) => [
      name,
      bySubject((side) => side.rounds.flatMap((each) => each[name] ?? [])),
    ]);
    return { title, warmUp: bySubject((side) => side.warmUp), figures: Object.fromEntries(figures) };
  }

  close(): Promise<void> {
    this.#isClosed = true;
    return this.#destroy();
  }

  async #prepare(subject: Subject, workload: Workload): Promise<Side["measure"]> {
    if (workload.kind === "destructive")
      return async () => {
        await this.#destroy();
        return workload.measure(await this.#testbedOf(subject), subject.settings);
      };
    this.#progress(`${subject.name}: preparing`);
    const bed = await this.#testbedOf(subject);
    await workload.prepare?.(bed, subject.settings);
    return async () => {
      // A snapshot process that kept running would slow the next subject's window instead of its own.
      bed.servers.signalChildren("SIGCONT");
      const figures = await workload.measure(bed, subject.settings);
      if (workload.kind === "load") bed.servers.signalChildren("SIGSTOP");
      return figures;
    };
  }

  /** A steady subject keeps its turns. After a long pause, Node.js has shrunk its heap and is a third slower. */
  async #warmUp(sides: readonly Side[], workload: Workload, seconds: number): Promise<void> {
    const span = Math.max(4, workload.kind === "load" ? Math.ceil(spanSecondsMin / seconds) : 0);
    const unsteady = new Set(sides);
    this.#progress("warming up");
    for (let round = 0; unsteady.size > 0 && round < warmUpSpansMax * span; round++)
      await runRound(orderOf(sides, round), workload, async (side) => {
        side.warmUp.push(Number(Object.values(rounded(await side.measure()))[0]));
        if (isSteady(side.warmUp, span) && unsteady.delete(side))
          this.#progress(`${side.subject.name}: steady after ${side.warmUp.join(" ")}`);
      });
    for (const { subject, warmUp } of unsteady)
      this.#progress(`${subject.name}: NOT steady after ${warmUp.join(" ")}`);
  }

  async #testbedOf({ name, settings }: Subject): Promise<Testbed> {
    const running = this.#beds.get(name);
    if (running?.matches(settings)) return running;
    await running?.destroy();
    if (this.#isClosed) throw new Error("interrupted");
    const bed = this.#createTestbed(settings);
    this.#beds.set(name, bed);
    await bed.start();
    return bed;
  }

  async #destroy(): Promise<void> {
    await Promise.all([...this.#beds.values()].map((bed) => bed.destroy()));
    this.#beds.clear();
  }
}

async function runRound(
  sides: readonly Side[],
  { kind }: Workload,
  run: (side: Side) => Promise<void>,
): Promise<void> {
  if (kind === "passive") await Promise.all(sides.map(run));
  else for (const side of sides) await run(side);
}

/** Rotates and reverses, so that no subject always follows the same one and pays for the work that it leaves behind. */
function orderOf<T>(all: readonly T[], round: number): readonly T[] {
  const first = (round >> 1) % all.length;
  const order = [...all.slice(first), ...all.slice(0, first)];
  return round % 2 === 0 ? order : order.reverse();
}

function shuffled<T>(all: readonly T[]): readonly T[] {
  const left = [...all];
  return all.flatMap(() => left.splice(Math.floor(Math.random() * left.length), 1));
}

function rounded(figures: Figures): Figures {
  return Object.fromEntries(
    Object.entries(figures).map(([name, value]) => [name, Number(value.toPrecision(5))]),
  );
}
