/**
 * Tests a rolling restart under load: each leader in turn is stopped, exits with 0 and is restarted. A leader
 * transfers leadership before it exits, so a client sees at most one retryable error per restart.
 */
import { afterAll, beforeAll, expect, it } from "vitest";
import { Cluster, eventually, timeoutSignal } from "../support/cluster.ts";
import { scaled } from "../support/scale.ts";
import { pause } from "../support/wait.ts";

const clientCount = scaled(6, 4);
/** Each restart targets the current leader. */
const restarts = scaled(6, 3);
const ttlMs = 6_000;

let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start({ inProcess: true });
});

afterAll(async () => {
  await cluster.destroy();
});

interface Attempt {
  /** Undefined if there was no response. */
  readonly status: number | undefined;
  readonly json: Readonly<Record<string, unknown>>;
  readonly leader: string | null;
}

/** A client that repeatedly acquires and releases its own lock in one session. */
class Client {
  readonly #name: string;
  readonly #urls: readonly string[];
  #url: string;
  /** Error codes of the attempts that had to be retried, by restart number. */
  readonly failures = new Map<number, string[]>();
  /** Unexpected responses. */
  readonly complaints: string[] = [];
  restart = 0;
  operations = 0;
  slowestMs = 0;
  isStopping = false;

  constructor(name: string, urls: readonly string[]) {
    this.#name = name;
    this.#urls = urls;
    this.#url = urls[0] as string;
  }

  async run(): Promise<void> {
    const sessionId = `${this.#name}-rolling-restart`;
    await this.#request("POST", "/v1/sessions", { sessionId, ttlMs }, 201);
    let renewedMs = performance.now();
    for (let n = 0; !this.isStopping; n++) {
      const claimId = `${this.#name}-${n}`;
      await this.#request("POST", `/v1/locks/${this.#name}:acquire`, { sessionId, claimId }, 200);
      await this.#request("DELETE", `/v1/claims/${claimId}`, undefined, 200, sessionId);
      // Pause, because the clients share the machine with the nodes.
      await pause(20);
      if (performance.now() - renewedMs < ttlMs / 3) continue;
      renewedMs = performance.now();
      await this.#request("POST", `/v1/sessions/${sessionId}:keepalive`, {}, 200);
    }
  }

  /**
   * Retries with the same IDs until it gets a definite response. A redirect is followed immediately and does
   * not count as a failure.
   */
  async #request(method: string, path: string, body: object | undefined, wanted: number, session?: string) {
    const startMs = performance.now();
    for (;;) {
      const { status, json, leader } = await this.#attempt(method, path, body, session);
      if (status === 307 && leader !== null) {
        this.#url = leader;
        continue;
      }
      if (status !== undefined && status !== 503) {
        // Retrying a create request that already succeeded returns 200 instead of 201.
        if (status !== wanted && !(wanted === 201 && status === 200))
          this.complaints.push(`${method} ${path}: ${status} ${JSON.stringify(json)}`);
        break;
      }
      const known = this.failures.get(this.restart) ?? [];
      this.failures.set(this.restart, [...known, String(json["code"])]);
      await pause(Number(json["retryAfterMs"] ?? 100));
      this.#url = this.#urls[(this.#urls.indexOf(this.#url) + 1) % this.#urls.length] as string;
    }
    this.operations++;
    this.slowestMs = Math.max(this.slowestMs, performance.now() - startMs);
  }

  async #attempt(
    method: string,
    path: string,
    body: object | undefined,
    session: string | undefined,
  ): Promise<Attempt> {
    try {
      const response = await fetch(this.#url + path, {
        method,
        redirect: "manual",
        signal: timeoutSignal(10_000),
        headers: {
          ...(body === undefined ? {} : { "content-type": "application/json" }),
          ...(session === undefined ? {} : { "holdfast-session": session }),
        },
        ...(body === undefined ? {} : { body: JSON.stringify(body) }),
      });
      const json = (await response.json()) as Record<string, unknown>;
      return { status: response.status, json, leader: response.headers.get("holdfast-leader") };
    } catch (error) {
      const cause = (error as Error).cause as NodeJS.ErrnoException | undefined;
      return { status: undefined, json: { code: cause?.code ?? String(error) }, leader: null };
    }
  }
}

/** Waits until every client has completed a few more operations, regardless of how slow the machine is. */
async function untilProgress(clients: readonly Client[]): Promise<void> {
  const wanted = clients.map(({ operations }) => operations + 8);
  const check = async (): Promise<boolean> =>
    clients.every(({ operations }, i) => operations >= (wanted[i] as number));
  await eventually(check, () => "the clients are not making progress");
}

it("a rolling restart under load loses nothing, and a client retries at most once per restart", async () => {
  const clients = Array.from({ length: clientCount }, (_, i) => new Client(`c${i}`, cluster.urls));
  const running = Promise.all(clients.map((client) => client.run()));
  await untilProgress(clients);
  let handedOver = 0;
  for (let restart = 1; restart <= restarts; restart++) {
    for (const client of clients) client.restart = restart;
    const node = await cluster.leader();
    expect((await node.stop()).code).toBe(0);
    if (node.stderr.includes("handed-over")) handedOver++;
    node.start();
    await cluster.ready(node);
    await untilProgress(clients);
  }
  for (const client of clients) client.isStopping = true;
  await running;

  const operations = clients.reduce((sum, client) => sum + client.operations, 0);
  const failures = clients.flatMap((client) => [...client.failures.values()]);
  const slowestMs = Math.max(...clients.map((client) => client.slowestMs));
  process.stdout.write(
    `rolling restart: ${operations} operations, ${restarts} leaders stopped, ` +
      `${failures.flat().length} retries, the slowest operation took ${slowestMs.toFixed(0)} ms\n`,
  );
  expect(clients.flatMap(({ complaints }) => complaints)).toEqual([]);
  expect(handedOver).toBe(restarts);
  expect(failures.filter((each) => each.length > 1)).toEqual([]);
});
