/** A rolling restart of an application, whose instances compete for a lock, a leadership and `once` jobs. */
import { expect } from "vitest";
import { pause } from "../../support/wait.ts";
import type { Driver, Reply } from "../driver.ts";
import type { Scenario, Scene } from "../scene.ts";

const rounds = Number(process.env["CONFORMANCE_RESTARTS"] ?? 3);
const workMs = 60;

type Form = "lock" | "once" | "elect";

interface Instance {
  readonly client: Driver;
  isStopping: boolean;
  /** SIGTERM is sent when the next function of this form starts. */
  stopsIn: Form | undefined;
}

/** A function counts as running from its `working` event until `resume` is sent, which it outlasts. */
class Application {
  readonly faults: string[] = [];
  /** How often each job has run. The last job is the one that is due. */
  readonly runs = [0];
  readonly running = new Map<Form, Instance>();
  readonly #scene: Scene;
  readonly #instances: Instance[] = [];

  constructor(scene: Scene) {
    this.#scene = scene;
  }

  async start(): Promise<Instance> {
    const { client } = await this.#scene.client({ handlesSigterm: true });
    const instance: Instance = { client, isStopping: false, stopsIn: undefined };
    this.#instances.push(instance);
    const handlers = new Map<number, (event: Reply) => void>();
    client.onEvent = (event) => handlers.get(event.id)?.(event);
    const repeat = async (via: Form): Promise<void> => {
      while (!instance.isStopping && !client.hasExited) {
        const job = this.runs.length - 1;
        const { id, reply } = client.send("work", { name: this.#scene.name(via), via, key: `job ${job}` });
        handlers.set(id, (event) => void this.#handleEvent(instance, via, job, event));
        const { error, message } = await reply;
        if (error === undefined && via === "once") this.runs[job + 1] ??= 0;
        if (error !== undefined && !instance.isStopping) return void this.faults.push(`${via}: ${message}`);
        // Otherwise the instance that ran a job could always be the first to request the next one.
        while (via === "once" && this.#isJobReservedBeside(instance)) await pause(workMs / 4);
      }
    };
    for (const via of ["lock", "once", "elect"] as const) void repeat(via);
    return instance;
  }

  #isJobReservedBeside(instance: Instance): boolean {
    return this.#instances.some(
      (other) =>
        other !== instance && other.stopsIn === "once" && !other.isStopping && !other.client.hasExited,
    );
  }

  async #handleEvent(instance: Instance, via: Form, job: number, { id, event }: Reply): Promise<void> {
    if (event === "working") {
      if (this.running.has(via)) this.faults.push(`two holders: ${via}`);
      this.running.set(via, instance);
      if (via === "once") this.runs[job] = (this.runs[job] ?? 0) + 1;
      if (instance.stopsIn === via && !instance.isStopping) {
        instance.isStopping = true;
        instance.client.signal("SIGTERM");
      }
      // A leader works until it is signaled.
      if (via === "elect") return;
    } else if (via !== "elect") return void this.faults.push(`signaled: ${via}`);
    await pause(workMs);
    if (instance.client.hasExited) this.faults.push(`exited during its work: ${via}`);
    this.running.delete(via);
    instance.client.send("resume", { hold: id });
  }
}

export const restarts: readonly Scenario[] = [
  {
    title: "survives a rolling restart by SIGTERM without an overlap, a repeated job or a wait for a TTL",
    isCostly: true,
    needs: ["shutdown"],
    // Far below the TTL for each round.
    timeoutMs: 45_000 + rounds * 5_000,
    async run(scene) {
      const application = new Application(scene);
      const { faults, runs, running } = application;
      const instances = await Promise.all([1, 2, 3].map(() => application.start()));
      const until = async (what: string, condition: () => boolean): Promise<void> => {
        await scene.until(what, () => faults.length > 0 || condition());
        expect(faults).toEqual([]);
      };

      for (let round = 0; round < rounds; round++) {
        const oldest = instances.shift() as Instance;
        await until("a leader", () => running.has("elect"));
        oldest.stopsIn = round % 2 === 0 ? "once" : "lock";
        await until("the instance's exit", () => oldest.client.hasExited);
        instances.push(await application.start());
      }

      const jobs = runs.length;
      await until(
        "further jobs",
        () => runs.length > jobs + 1 && running.has("elect") && running.has("lock"),
      );
      expect(runs.slice(0, jobs), "the runs of each job").toEqual(Array.from({ length: jobs }, () => 1));
    },
  },
];
