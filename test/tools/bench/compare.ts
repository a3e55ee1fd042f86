/**
 * The one method of every comparison. Subjects start in a random order, warm up until they are steady, and then
 * take turns, so that drift in the machine's speed affects all alike.
 */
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

const warmUpWindowsMax = 30;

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
    const forEach = async (some: readonly Side[], run: (side: Side) => Promise<unknown>): Promise<void> => {
      if (workload.kind === "passive") await Promise.all(some.map(run));
      else for (const side of some) await run(side);
    };
    if (workload.kind !== "destructive") await forEach(sides, (side) => this.#warmUp(side));
    const rounds = subjects[0]?.settings.rounds ?? 0;
    for (let round = 0; round < rounds; round++)
      await forEach(orderOf(sides, round), async (side) => {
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

  async #warmUp({ subject, warmUp, measure }: Side): Promise<void> {
    while (!isSteady(warmUp) && warmUp.length < warmUpWindowsMax)
      warmUp.push(Number(Object.values(rounded(await measure()))[0]));
    this.#progress(
      `${subject.name}: ${isSteady(warmUp) ? "steady" : "NOT steady"} after ${warmUp.join(" ")}`,
    );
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
