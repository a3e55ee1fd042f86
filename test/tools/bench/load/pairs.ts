/**
 * W1a: each client opens a session, then acquires and releases its own lock in a closed loop. The loop ends
 * when the window closes. Only cycles that start and end within the window are counted. Any invalid response
 * fails the run.
 */
import type { LoadEvent, PairsSpec } from "../spec.ts";
import { distribution } from "../stats.ts";
import { Connection, encodeHttpRequest, type Request } from "./connection.ts";
import { libraryCallers } from "./library.ts";
import { redisCallers } from "./redis.ts";
import { type BenchResponse, ClientScript } from "./requests.ts";
import { type MeasurementWindow, measure } from "./window.ts";

/** A transport that sends one request at a time. */
interface Caller {
  call(
    request: Request,
    onResponse: (response: BenchResponse) => void,
    onError: (error: Error) => void,
  ): void;
  close(): void;
}

/** State shared by all clients of a run. */
export interface Run extends MeasurementWindow {
  readonly acquires: number[];
  readonly pairs: number[];
}

/** Rejects on the first invalid response. */
export async function runPairs(spec: PairsSpec, emit: (event: LoadEvent) => void): Promise<void> {
  const run: Run = { acquires: [], pairs: [], isMeasuring: false, isOver: false };
  const clients = spec.via.startsWith("library")
    ? await libraryCallers(run, spec)
    : spec.via.startsWith("redis")
      ? redisCallers(run, spec)
      : Array.from({ length: spec.clients }, (_, i) => new Client(run, spec, i));
  await Promise.all(clients.map((client) => client.open()));
  const loops = Promise.all(clients.map((client) => client.loop()));
  const measured = measure(spec, run, emit);
  // Report a client failure immediately, not at the end of the window.
  await Promise.race([loops, measured]);
  const { elapsedMs, cpuMicros } = await measured;
  await loops;
  await Promise.all(clients.map((client) => client.close()));
  emit({
    kind: "pairs",
    result: {
      pairs: run.pairs.length,
      elapsedMs,
      acquireMs: distribution(run.acquires),
      pairMs: distribution(run.pairs),
      cpuMicros,
    },
  });
}

class Client {
  readonly #run: Run;
  readonly #script: ClientScript;
  readonly #caller: Caller;
  /** The interval between the starts of consecutive cycles, or 0 if the rate is unlimited. */
  readonly #everyMs: number;
  #renewAtMs = 0;

  constructor(run: Run, spec: PairsSpec, index: number) {
    this.#everyMs = spec.pairsPerSecond === undefined ? 0 : (1_000 * spec.clients) / spec.pairsPerSecond;
    this.#run = run;
    this.#script = new ClientScript(spec.prefix, index);
    this.#caller = spec.via === "net" ? netCaller(spec.endpoint) : fetchCaller(spec.endpoint);
  }

  async open(): Promise<void> {
    const sent = performance.now();
    const response = await this.#send(this.#script.open());
    this.#renewAtMs = sent + this.#script.checkOpened(response);
  }

  async close(): Promise<void> {
    await this.#send(this.#script.close());
    this.#caller.close();
  }

  #send(request: Request): Promise<BenchResponse> {
    return new Promise((resolve, reject) => {
      this.#caller.call(request, resolve, reject);
    });
  }

  /**
   * Uses callbacks, not promises: at these rates the promise overhead would be measurable, and would be
   * attributed to the server.
   */
  loop(): Promise<void> {
    return new Promise((resolve, reject) => {
      const script = this.#script;
      const run = this.#run;
      let begun = 0;
      let acquired = 0;
      let isCounted = false;
      // Stagger the clients so that they do not all start at the same time.
      let dueMs = performance.now() + Math.random() * this.#everyMs;
      const next = () => {
        const early = this.#everyMs === 0 ? 0 : dueMs - performance.now();
        if (early > 1 && !run.isOver) return void setTimeout(next, early);
        dueMs += this.#everyMs;
        if (run.isOver) return resolve();
        if (performance.now() >= this.#renewAtMs) return void this.#renew().then(next, reject);
        const request = script.acquire();
        isCounted = run.isMeasuring;
        begun = performance.now();
        this.#caller.call(request, checked(onAcquired), reject);
      };
      const onAcquired = (response: BenchResponse) => {
        acquired = performance.now();
        script.checkAcquired(response);
        this.#caller.call(script.release(), checked(onReleased), reject);
      };
      const onReleased = (response: BenchResponse) => {
        const released = performance.now();
        script.checkReleased(response);
        if (isCounted && run.isMeasuring) {
          run.acquires.push(acquired - begun);
          run.pairs.push(released - begun);
        }
        next();
      };
      const checked = (step: (response: BenchResponse) => void) => (response: BenchResponse) => {
        try {
          step(response);
        } catch (error) {
          reject(error);
        }
      };
      next();
    });
  }

  async #renew(): Promise<void> {
    const sent = performance.now();
    this.#renewAtMs = sent + this.#script.checkRenewed(await this.#send(this.#script.renew()));
  }
}

function netCaller(endpoint: string): Caller {
  const connection = new Connection(endpoint);
  return {
    call: (request, onResponse, onError) =>
      connection.send(encodeHttpRequest(request, endpoint), { response: onResponse, broken: onError }),
    close: () => connection.destroy(),
  };
}

function fetchCaller(endpoint: string): Caller {
  const send = async ({ method, path, session, body }: Request): Promise<BenchResponse> => {
    const response = await fetch(`http://${endpoint}${path}`, {
      method,
      redirect: "manual",
      headers: {
        ...(session === undefined ? {} : { "holdfast-session": session }),
        ...(body === undefined ? {} : { "content-type": "application/json" }),
      },
      ...(body === undefined ? {} : { body }),
    });
    return { status: response.status, body: await response.text() };
  };
  return {
    call: (request, onResponse, onError) => void send(request).then(onResponse, onError),
    close: () => {},
  };
}
