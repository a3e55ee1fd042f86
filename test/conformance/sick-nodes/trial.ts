/** Runs cells of one fault on one cluster, in two steps, between which its clients age. */
import { join } from "node:path";
import { present } from "../../../src/base/assert.ts";
import { errorMessageOf } from "../../../src/base/error-message.ts";
import { root } from "../../support/root.ts";
import { pause } from "../../support/wait.ts";
import type { Cell } from "./cells.ts";
import { type Client, type DriverCommands, Fleet } from "./fleet.ts";
import { arrange, type Operation } from "./operations.ts";
import { cli, type Fault } from "./selection.ts";
import { SickCluster } from "./sick-cluster.ts";

export interface Outcome {
  readonly cell: Cell;
  /** The longest duration of a step that has a bound, if any has ended. */
  readonly ms?: number | undefined;
  /** Undefined after a success. */
  readonly failure?: string | undefined;
  /** From the fault until every healthy node knew a healthy leader. */
  readonly electionMs?: number | undefined;
}

/** Detects a hang. It is not a limit on speed. */
const hangTimeoutMs = 60_000;
const oldAgeMs = 60_000;
/** Lets the threads of the clients that were just granted start. The last of them has not renewed by then. */
const settleMs = 500;
/** New CLI processes start this long after the fault, and one by one, to leave the CPUs to the other clients. */
const firstProcessMs = 2_500;
const nextProcessMs = 1_000;
/** New library clients with the default timeout start this far apart, for the same reason. */
const nextClientMs = 200;

export class Trial {
  readonly cells: readonly Cell[];
  readonly #cluster: SickCluster;
  readonly #fleet: Fleet;
  readonly #clients = new Map<Cell, Client>();
  readonly #operations = new Map<Cell, Operation>();
  #agedAt = 0;

  constructor(fault: Fault, cells: readonly Cell[], build: string, commands: DriverCommands) {
    this.cells = cells;
    this.#cluster = new SickCluster(fault, build);
    this.#fleet = new Fleet(this.#cluster, commands);
  }

  get mustAge(): boolean {
    return this.cells.some(({ age }) => age === "a minute old");
  }

  /** Starts the nodes and drivers, and the clients that must age. */
  async prepare(): Promise<void> {
    await withinHangTimeout(this.#cluster.start());
    for (const cell of this.cells) this.#clients.set(cell, await withinHangTimeout(this.#fleet.open(cell)));
    await this.#arrange(({ age }) => age === "a minute old");
    if (this.mustAge) this.#agedAt = performance.now() + oldAgeMs;
  }

  async measure(): Promise<readonly Outcome[]> {
    await pause(Math.max(0, this.#agedAt - performance.now()));
    await withinHangTimeout(this.#cluster.restoreLeader());
    await this.#arrange(({ age, client }) => age === "just granted" && client === cli);
    // One by one, because a client whose last response was slow assumes an overload, and does not leave a silent node.
    for (const cell of this.cells.filter(({ age, client }) => age === "just granted" && client !== cli))
      await this.#arrange((each) => each === cell);
    await pause(settleMs);
    await withinHangTimeout(this.#cluster.restoreLeader());
    await this.#cluster.injectFault();
    const election = this.#timeElection();
    return Promise.all(
      [...this.#clients].map(async ([cell, client]) => {
        await pause(this.#startDelayMsOf(cell));
        return { ...(await this.#operate(cell, client)), electionMs: await election };
      }),
    );
  }

  saveLogs(): void {
    const { sick, fault, age } = present(this.cells[0], "a cell");
    const name = `${sick} ${fault} ${age}`.replaceAll(" ", "-");
    this.#cluster.saveLogs(join(root, "test/.artifacts/sick-nodes", name));
  }

  async destroy(): Promise<void> {
    this.#fleet.close();
    await this.#cluster.destroy();
  }

  #startDelayMsOf(cell: Cell): number {
    const fresh = this.cells.filter(({ age }) => age === "new");
    const processes = fresh.filter(({ client }) => client === cli);
    if (processes.includes(cell)) return firstProcessMs + processes.indexOf(cell) * nextProcessMs;
    const staggered = fresh.filter(
      ({ client, operation }) => client !== cli && operation !== "try-lock" && operation !== "health",
    );
    // They share the time before the first process, however many there are.
    return (Math.max(0, staggered.indexOf(cell)) * nextClientMs) % firstProcessMs;
  }

  async #timeElection(): Promise<number | undefined> {
    const startedAt = performance.now();
    return withinHangTimeout(this.#cluster.untilElected()).then(
      () => Math.round(performance.now() - startedAt),
      () => undefined,
    );
  }

  async #arrange(isDue: (cell: Cell) => boolean): Promise<void> {
    const due = [...this.#clients].filter(([cell]) => isDue(cell));
    await Promise.all(
      due.map(async ([cell, client]) => {
        const operation = await withinHangTimeout(arrange(cell, client, this.#cluster)).catch(
          (error) => () => Promise.reject(new Error(`before the fault: ${errorMessageOf(error)}`)),
        );
        this.#operations.set(cell, operation);
      }),
    );
  }

  async #operate(cell: Cell, client: Client): Promise<Outcome> {
    let ms: number | undefined;
    const run = async (): Promise<void> => {
      const operation = this.#operations.get(cell) ?? (await arrange(cell, client, this.#cluster));
      await operation(async (step) => {
        const startedAt = performance.now();
        await step().finally(() => (ms = Math.max(ms ?? 0, Math.round(performance.now() - startedAt))));
      });
    };
    const failure = await withinHangTimeout(run()).then(() => undefined, errorMessageOf);
    return { cell, ms, failure };
  }
}

function withinHangTimeout<T>(work: Promise<T>): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const hang = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(`no result after ${hangTimeoutMs / 1_000} s`)), hangTimeoutMs);
  });
  return Promise.race([work, hang]).finally(() => clearTimeout(timer));
}
