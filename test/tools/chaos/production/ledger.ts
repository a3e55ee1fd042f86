/**
 * Parses the ledger (README.md). All processes append to one file, so the order of its lines is the order of
 * events, and mutual exclusion is checked without a clock. Times only relate a task to the events around it.
 */
import { present, unreachable } from "../../../../src/base/assert.ts";

export interface Point {
  readonly line: number;
  /** The wall time of the controller's last line. */
  readonly ms: number;
}

/** A `key` task adds its key to the application's one call of `divide`. */
export type Form = "exclusive" | "shared" | "permit" | "once" | "elect" | "key";

export interface TaskSpec {
  readonly form: Form;
  readonly name: string;
  readonly workMs: number;
  /** An election with one candidate, who leads until its shutdown. */
  readonly isRole?: boolean;
  /** For a job. */
  readonly key?: string;
  /** The client gets a schedule instead of the key, and the cluster must compute the same key. */
  readonly isScheduled?: boolean;
  /** A job that hangs exceeds its maximum hold time. The last two are for the CLI (stalled-runs.ts). */
  readonly ending?: "succeed" | "fail" | "hang" | "freeze" | "fill-stderr";
}

/** The worst that an event may cause. Each level includes those before it. */
export const impacts = ["none", "timeouts", "outages", "losses"] as const;
export type Impact = (typeof impacts)[number];

/** Work must resume within `resumeMs` of such an event's end. */
export function isOutage(impact: Impact): boolean {
  return impact === "outages" || impact === "losses";
}

export type ControllerLine =
  | { readonly kind: "tick" }
  | {
      readonly kind: "started";
      readonly id: string;
      readonly replica: string;
      readonly token: string | undefined;
    }
  | { readonly kind: "stopping" | "killed" | "exited"; readonly id: string }
  | { readonly kind: "task"; readonly id: number; readonly instance: string; readonly spec: TaskSpec }
  | { readonly kind: "event"; readonly id: number; readonly name: string; readonly impact: Impact }
  | { readonly kind: "event-ended"; readonly id: number };

/** One process of an application. */
export interface Instance {
  readonly id: string;
  readonly replica: string;
  readonly token: string | undefined;
  stopping?: Point;
  killed?: Point;
  exited?: Point;
}

export interface Task extends TaskSpec {
  readonly id: number;
  readonly instance: Instance;
  readonly sent: Point;
  /** Only a campaign can have several. */
  readonly holds: Hold[];
  result?: Point & { readonly code: string; readonly detail: string };
}

export interface Hold {
  readonly task: Task;
  readonly fence: number;
  readonly begin: Point;
  /** The last sign of life of a command that expects to be killed. */
  working?: Point;
  /** The state is `finished`, `failed`, `signaled` or `moved`. */
  end?: Point & { readonly state: string; readonly detail: string };
}

export interface Period {
  readonly name: string;
  readonly impact: Impact;
  readonly fromMs: number;
  toMs: number;
}

/** The default TTL. An event's effects can surface this much later. */
export const ttlMs = 15_000;
/** The outage that every holder survives, as measured in docs/reference/benchmarks.md. */
export const survivedMs = 11_000;
/** How soon work must resume after an outage. A lock that waits for its session to expire takes 20 s. */
export const resumeMs = 12_000;
export const semaphoreCapacity = 2;

/** A campaign may last until the shutdown, and acquires its lock again after a loss. */
export function isCampaign({ form }: Task): boolean {
  return form === "elect" || form === "key";
}

/** Includes the tasks of temporary replicas. */
export function isOfCrowd({ instance }: Task): boolean {
  return instance.token === "crowd";
}

/** The other locks are outside the prefix whose history is compared. */
export function isInHistory(task: Task): boolean {
  return !isOfCrowd(task) && task.form !== "key";
}

export function isOfTemporaryReplica({ instance }: Task): boolean {
  return instance.replica.startsWith("temporary-");
}

export class Ledger {
  readonly instances = new Map<string, Instance>();
  readonly tasks = new Map<number, Task>();
  readonly events = new Map<number, Period>();
  /** In the order in which they began. */
  readonly holds: Hold[] = [];
  /** The longest time between two of the controller's lines. Seconds mean that the host stalled. */
  longestGapMs = 0;
  #line = 0;
  #ms = 0;

  add(line: string): void {
    this.#line++;
    if (line.startsWith("{")) return this.#addControllerLine(JSON.parse(line));
    const [id, verb, value = "", ...detail] = line.split(" ");
    const task = present(this.tasks.get(Number(id)), `the task of "${line}"`);
    const at = { line: this.#line, ms: this.#ms };
    if (verb === "begin") {
      const hold = { task, fence: Number(value), begin: at };
      task.holds.push(hold);
      this.holds.push(hold);
    } else if (verb === "working") {
      present(task.holds.at(-1), `the hold of "${line}"`).working = at;
    } else if (verb === "end") {
      // A shell that is signaled as it starts has begun nothing.
      const hold = task.holds.at(-1);
      if (hold !== undefined) hold.end ??= { ...at, state: value, detail: detail.join(" ") };
    } else if (verb === "result") task.result = { ...at, code: value, detail: detail.join(" ") };
    else throw new Error(`invalid ledger line: ${line}`);
  }

  #addControllerLine(line: ControllerLine & { readonly ms: number }): void {
    if (this.#ms > 0) this.longestGapMs = Math.max(this.longestGapMs, line.ms - this.#ms);
    this.#ms = line.ms;
    const at = { line: this.#line, ms: line.ms };
    switch (line.kind) {
      case "tick":
        break;
      case "started":
        this.instances.set(line.id, { ...line });
        break;
      case "stopping":
      case "killed":
      case "exited":
        present(this.instances.get(line.id), line.id)[line.kind] = at;
        break;
      case "task": {
        const instance = present(this.instances.get(line.instance), line.instance);
        this.tasks.set(line.id, { ...line.spec, id: line.id, instance, sent: at, holds: [] });
        break;
      }
      case "event":
        this.events.set(line.id, { name: line.name, impact: line.impact, fromMs: line.ms, toMs: Infinity });
        break;
      case "event-ended":
        present(this.events.get(line.id), "the event").toMs = line.ms;
        break;
      default:
        unreachable(line);
    }
  }

  /** Returns true if an event with at least this impact was in progress at that time, or had just ended. */
  allows(impact: Impact, ms: number): boolean {
    return this.#eventsAround(ms).some((event) => impacts.indexOf(event.impact) >= impacts.indexOf(impact));
  }

  /** Returns true if, by that time, an outage had lasted longer than a holder must survive. */
  explainsLoss(ms: number): boolean {
    return this.#eventsAround(ms).some(
      ({ impact, fromMs, toMs }) => impact === "losses" && Math.min(ms, toMs) - fromMs >= survivedMs,
    );
  }

  describe({ id, instance, form, name, key }: Task, { line, ms }: Point): string {
    const events = new Set(this.#eventsAround(ms).map((event) => event.name));
    return `line ${line}, task ${id} (${instance.id}: ${form} ${name}${key ? ` ${key}` : ""}; around ${[...events].join(", ")})`;
  }

  #eventsAround(ms: number): readonly Period[] {
    return [...this.events.values()].filter(({ fromMs, toMs }) => fromMs <= ms && ms <= toMs + ttlMs);
  }
}
