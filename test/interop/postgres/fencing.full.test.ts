/**
 * Runs the fencing guide's SQL on PostgreSQL. A holder pauses at each point of a read-modify-write, loses its
 * lock, and resumes at each point of its successor's transaction.
 */
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { blocksIn, readManual } from "../../support/manual.ts";
import { until } from "../../support/wait.ts";
import { find } from "../programs.ts";
import { type Postgres, type Query, startPostgres } from "./server.ts";

type Step = "fence" | "read" | "write" | "commit";

const [createTable = "", timeoutStatement = "", fenceStatement = ""] = blocksIn(
  readManual("guides/fencing.md"),
  "sql",
);
const initdb = find("initdb");
let postgres: Postgres;

/** One holder's transaction, which increments a counter. */
class Increment {
  state: "open" | "committed" | "rejected" = "open";
  /** Resolves when the steps that were started have finished. */
  finished: Promise<unknown>;
  readonly #query: Query;
  readonly #fence: number;
  #value = 0;

  constructor(query: Query, fence: number) {
    this.#query = query;
    this.#fence = fence;
    this.finished = query(`SET application_name = '${fence}'`)
      .then(() => query("BEGIN"))
      .then(() => query(timeoutStatement));
  }

  /** Returns when the steps have finished, or one waits for the other transaction's row lock. */
  async advance(steps: readonly Step[], observer: Query): Promise<void> {
    for (const step of steps) this.finished = this.finished.then(() => this.run(step));
    let isFinished = false;
    void this.finished.finally(() => (isFinished = true));
    const blocked = `SELECT count(*) FROM pg_stat_activity WHERE application_name = '${this.#fence}' AND pg_blocking_pids(pid) <> '{}'`;
    await until(async () => isFinished || (await observer(blocked)) === "1");
  }

  async run(step: Step): Promise<void> {
    const query = this.#query;
    if (this.state !== "open") return;
    if (step === "read") this.#value = Number(await query("SELECT value FROM counter"));
    else if (step === "write") await query(`UPDATE counter SET value = ${this.#value + 1}`);
    else if (step === "commit") {
      await query("COMMIT");
      this.state = "committed";
    } else if (
      (await query(fenceStatement.replace(":name", "'counter'").replace(":fence", `${this.#fence}`))) ===
      "INSERT 0 0"
    ) {
      await query("ROLLBACK");
      this.state = "rejected";
    }
  }
}

/** Tokens from a real cluster, which need more than 32 bits. */
const [staleFence, newFence] = [1_886_125_341_802_498, 1_886_125_341_802_499];

async function createTables(query: Query): Promise<void> {
  await query("DROP TABLE IF EXISTS fences, counter");
  await query(createTable);
  await query("CREATE TABLE counter AS SELECT 0 AS value");
}

async function runAllPauses(order: readonly Step[]) {
  const [observer, first, second] = [postgres.connect(), postgres.connect(), postgres.connect()];
  const results = [];
  for (const hasRow of [false, true])
    for (const [paused, pausedBefore] of order.entries())
      for (let resumed = 0; resumed <= order.length; resumed++) {
        await createTables(observer);
        if (hasRow) await observer("INSERT INTO fences VALUES ('counter', 1)");
        const [stale, successor] = [new Increment(first, staleFence), new Increment(second, newFence)];
        await stale.advance(order.slice(0, paused), observer);
        await successor.advance(order.slice(0, resumed), observer);
        await stale.advance(order.slice(paused), observer);
        await successor.advance(order.slice(resumed), observer);
        await Promise.all([stale.finished, successor.finished]);
        expect(successor.state).toBe("committed");
        const lost =
          (stale.state === "committed" ? 2 : 1) - Number(await observer("SELECT value FROM counter"));
        results.push({ pausedBefore, resumedAfter: order[resumed - 1], stale: stale.state, lost });
      }
  return results;
}

describe.skipIf(initdb === undefined)("on PostgreSQL, a paused holder", () => {
  beforeAll(() => {
    postgres = startPostgres(initdb ?? "");
  });

  afterAll(() => postgres.stop());

  it("causes no lost update if each transaction starts with the fencing statement", async () => {
    const results = await runAllPauses(["fence", "read", "write", "commit"]);

    expect(results.filter(({ lost }) => lost !== 0)).toEqual([]);
    expect(new Set(results.map(({ stale }) => stale))).toEqual(new Set(["committed", "rejected"]));
  });

  it("does not block its successor, even if it never resumes its transaction", async () => {
    const observer = postgres.connect();
    await createTables(observer);
    const stale = new Increment(postgres.connect(), staleFence);
    const successor = new Increment(postgres.connect(), newFence);
    await stale.advance(["fence", "read", "write"], observer);

    await successor.advance(["fence", "read", "write", "commit"], observer);
    await successor.finished;

    expect(successor.state).toBe("committed");
    await expect(stale.run("commit")).rejects.toThrow();
    expect(await observer("SELECT value FROM counter")).toBe("1");
  });

  it("causes a lost update if the transactions read first", async () => {
    const results = await runAllPauses(["read", "fence", "write", "commit"]);

    expect(results).toContainEqual({
      pausedBefore: "fence",
      resumedAfter: "read",
      stale: "committed",
      lost: 1,
    });
  });
});
