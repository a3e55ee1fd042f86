/**
 * Tests a protected resource's fence guard: which callers it accepts, and that the check and the guarded
 * operation are atomic.
 */
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import fc from "fast-check";
import initSqlJs from "sql.js";
import { afterEach, describe, expect, it } from "vitest";
import { encodeSequencer } from "../../src/api/sequencer.ts";
import { marksAfter } from "../../src/fencing/guard.ts";
import { publicPartOf, sequencerKeyOf, signSequencer } from "../../src/fencing/signature.ts";
import {
  createFenceGuard,
  createMemoryFenceStore,
  FenceError,
  type FenceGuardOptions,
  type FenceMarks,
  fenced,
  type Presented,
} from "../../src/fencing.ts";
import { createAuthority, validFor } from "../../src/server/certs/issue.ts";
import { scaled } from "../support/scale.ts";
import { until } from "../support/wait.ts";

const clusterId = "c".repeat(32);
const sequencer = (fence: number, overrides: object = {}): string =>
  encodeSequencer({ clusterId, mode: "exclusive", fence, claimId: "c-1", name: "ledger", ...overrides });

async function codeOf(use: Promise<unknown>): Promise<string> {
  return use.then(
    () => "done",
    (error: unknown) => (error instanceof FenceError ? error.code : String(error)),
  );
}

describe("a fence guard", () => {
  it("accepts the current fencing token repeatedly and rejects older ones", async () => {
    const guard = createFenceGuard({ store: createMemoryFenceStore() });
    const act = (presented: Presented) => codeOf(guard.use("ledger", presented, () => undefined));

    expect([await act({ fence: 5 }), await act(sequencer(5)), await act({ fence: 7 })]).toEqual([
      "done",
      "done",
      "done",
    ]);
    expect([await act({ fence: 5 }), await act(sequencer(6))]).toEqual(["stale", "stale"]);
    expect(await codeOf(guard.use("another", { fence: 1 }, () => undefined))).toBe("done");
  });

  it.each<[string, Presented, string]>([
    ["a missing sequencer", undefined, "missing"],
    ["an empty header", "", "missing"],
    ["a malformed sequencer", "hf1.nonsense", "malformed"],
    ["NaN as a fencing token", { fence: Number.NaN }, "malformed"],
    ["the sequencer of another lock", sequencer(9, { name: "orders" }), "other-lock"],
    ["a sequencer from another cluster", sequencer(9, { clusterId: "d".repeat(32) }), "other-cluster"],
    ["the sequencer of a semaphore", sequencer(9, { mode: "permits" }), "unordered"],
  ])("rejects %s without running the callback", async (_what, presented, code) => {
    let hasRun = false;
    const use = createFenceGuard({ store: createMemoryFenceStore(), clusterId }).use(
      "ledger",
      presented,
      () => {
        hasRun = true;
      },
    );

    expect([await codeOf(use), hasRun]).toEqual([code, false]);
  });

  it("explains the expected argument when given a bare fencing token", async () => {
    const bare = 7 as unknown as Presented;

    await expect(
      createFenceGuard({ store: createMemoryFenceStore() }).use("ledger", bare, () => undefined),
    ).rejects.toThrow("ledger: expected lock.sequencer or { fence: lock.fence }, but got 7");
  });

  it("requires a valid signature when configured with the cluster's keys", async () => {
    const [key, foreign] = [1, 2].map(() =>
      sequencerKeyOf(createAuthority("c", validFor(1, new Date())).key),
    ) as [string, string];
    const act = (presented: Presented) =>
      codeOf(
        createFenceGuard({ store: createMemoryFenceStore(), keys: publicPartOf(key) }).use(
          "ledger",
          presented,
          () => undefined,
        ),
      );
    const signed = signSequencer(sequencer(5), key);
    const [version, , ...signature] = signed.split(".");
    const forged = [version, sequencer(6).split(".")[1], ...signature].join(".");

    expect(await act(signed)).toBe("done");
    for (const other of [
      forged,
      signSequencer(sequencer(5), foreign),
      sequencer(5),
      { fence: 5 },
      `${signed}A`,
    ])
      expect([other, await act(other)]).toEqual([other, "malformed"]);
    expect(await act(undefined)).toBe("missing");
    expect(() => createFenceGuard({ store: createMemoryFenceStore(), keys: "sequencer.pub" })).toThrow(
      "no PEM public key",
    );
  });

  it("serializes operations on one lock, making the check and the operation atomic", async () => {
    const guard = createFenceGuard({ store: createMemoryFenceStore() });
    const log: string[] = [];
    const slow = guard.use("ledger", { fence: 1 }, async () => {
      await new Promise((resolve) => setTimeout(resolve, 20));
      log.push("one");
    });
    const next = guard.use("ledger", { fence: 2 }, () => log.push("two"));
    const late = codeOf(guard.use("ledger", { fence: 1 }, () => log.push("late")));
    await Promise.all([slow, next]);

    expect([log, await late]).toEqual([["one", "two"], "stale"]);
    await expect(guard.use("ledger", { fence: 3 }, () => Promise.reject(new Error("mine")))).rejects.toThrow(
      "mine",
    );
    expect(await codeOf(guard.use("ledger", { fence: 3 }, () => undefined))).toBe("done");
  });

  it("never accepts an operation after accepting a conflicting one with a newer fencing token (Guarantees §6)", () => {
    const uses = fc.array(
      fc.record({ fence: fc.integer({ min: 1, max: 20 }), mode: fc.constantFrom("exclusive", "shared") }),
      { maxLength: 30 },
    );
    fc.assert(
      fc.property(uses, (attempts) => {
        let marks: FenceMarks = { exclusive: 0, shared: 0 };
        const done: typeof attempts = [];
        for (const use of attempts) {
          const next = marksAfter(marks, use.fence, use.mode);
          const isExcluded = done.some(
            (other) => other.fence > use.fence && (other.mode === "exclusive" || use.mode === "exclusive"),
          );
          expect(next === undefined).toBe(isExcluded);
          if (next === undefined) continue;
          marks = next;
          done.push(use);
        }
      }),
      { numRuns: scaled(500, 100) },
    );
  });
});

describe("a fenced HTTP handler", () => {
  const closing: (() => void)[] = [];
  afterEach(() => {
    for (const close of closing.splice(0)) close();
  });

  /** Starts a server that passes each request to `handle` if the guard accepts it. */
  async function serve(
    handle: (response: ServerResponse) => unknown,
    options: Partial<FenceGuardOptions> = {},
  ): Promise<{ write(fence: number, signal?: AbortSignal): Promise<Response>; requestCount(): number }> {
    const protect = fenced(createFenceGuard({ store: createMemoryFenceStore(), ...options }), "ledger");
    let received = 0;
    const server = createServer((request, response) => {
      received++;
      protect(request, response, () => handle(response));
    });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    closing.push(() => {
      server.closeAllConnections();
      server.close();
    });
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    return {
      write: (fence, signal) =>
        fetch(url, {
          method: "POST",
          headers: { "holdfast-sequencer": sequencer(fence) },
          ...(signal === undefined ? {} : { signal }),
        }),
      requestCount: () => received,
    };
  }

  it("skips a queued request whose client disconnected, and handles the next one", async () => {
    const handled: ServerResponse[] = [];
    const { write, requestCount } = await serve((response) => handled.push(response));
    const first = write(5);
    await until(() => handled.length === 1);
    const impatient = new AbortController();
    const second = write(6, impatient.signal).catch(() => "hung up");
    await until(() => requestCount() === 2);
    impatient.abort();
    expect(await second).toBe("hung up");
    const third = write(7);
    await until(() => requestCount() === 3);

    handled[0]?.end("one");
    await until(() => handled.length === 2);
    handled[1]?.end("three");

    expect([await (await first).text(), await (await third).text()]).toEqual(["one", "three"]);
    expect(handled.length).toBe(2);
  });

  it("blocks the next request until the current handler finishes, even after a client disconnect", async () => {
    const log: string[] = [];
    let finish = (): void => undefined;
    const { write, requestCount } = await serve(async (response) => {
      log.push("begins");
      if (log.length === 1) await new Promise<void>((resolve) => (finish = resolve));
      log.push("ends");
      response.end();
    });
    const impatient = new AbortController();
    const first = write(5, impatient.signal).catch(() => "hung up");
    await until(() => log.length === 1);
    impatient.abort();
    expect(await first).toBe("hung up");
    const second = write(6);
    await until(() => requestCount() === 2);
    await new Promise((resolve) => setTimeout(resolve, 30));

    finish();

    expect((await second).status).toBe(200);
    expect(log).toEqual(["begins", "ends", "begins", "ends"]);
  });

  it("responds with 503 without running the handler if the fence store cannot be read", async () => {
    let runs = 0;
    const store = { read: () => Promise.reject(new Error("no disk")), write: async () => undefined };
    const { write } = await serve(() => runs++, { store });

    const response = await write(5);

    expect([response.status, runs]).toEqual([503, 0]);
    expect(await response.json()).toMatchObject({ code: "unknown", retryable: true });
  });
});

it.each([undefined, {}, { store: new Map() }, { store: createMemoryFenceStore(), key: "misspelled" }])(
  "createFenceGuard throws TypeError for the options %j",
  (options) => {
    expect(() => createFenceGuard(options as never)).toThrow(TypeError);
  },
);

it("the fencing SQL in docs/guides/fencing.md rejects a stale write within the same transaction", async () => {
  const { readFileSync } = await import("node:fs");
  const page = readFileSync(new URL("../../docs/guides/fencing.md", import.meta.url), "utf8");
  const [table = "", , mark = ""] = [...page.matchAll(/```sql\n([\s\S]*?)```/g)].map(
    ([, text]) => text ?? "",
  );
  const { Database } = await initSqlJs();
  const database = new Database();
  database.run(table);
  const write = (fence: number): boolean => {
    database.run("BEGIN");
    database.run(mark, { ":name": "ledger", ":fence": fence });
    const isMine = database.getRowsModified() === 1;
    database.run(isMine ? "COMMIT" : "ROLLBACK");
    return isMine;
  };

  expect([write(5), write(5), write(7), write(5), write(8)]).toEqual([true, true, true, false, true]);
});
