/** Runs the recipes of docs/guides/services.md that write to PostgreSQL, and a fleet of workers in four languages. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import pg from "pg";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { createHoldfast } from "../../../src/index.ts";
import { productClients } from "../../conformance/clients.ts";
import type { Driver } from "../../conformance/driver.ts";
import { Cluster, holdfast as cli } from "../../support/cluster.ts";
import { root } from "../../support/root.ts";
import { until } from "../../support/wait.ts";
import { find } from "../programs.ts";
import { Fleet } from "./fleet.ts";
import { type Postgres, startPostgres } from "./server.ts";

const recipes = join(root, "docs/examples/services");
const [{ migrate }, { relay }] = await Promise.all(
  ["migrate", "outbox"].map((name) => import(join(recipes, `${name}.mjs`))),
);
const initdb = find("initdb");
let postgres: Postgres;
let cluster: Cluster;
let pool: pg.Pool;

const numberOf = async (sql: string): Promise<number> =>
  Number(Object.values((await pool.query(sql)).rows[0])[0]);

function connect() {
  const client = createHoldfast({ endpoints: cluster.urls });
  onTestFinished(async () => void (await client.shutdown()));
  return client;
}

describe.skipIf(initdb === undefined)("on PostgreSQL,", () => {
  beforeAll(async () => {
    [postgres, cluster] = [startPostgres(initdb ?? ""), await Cluster.start({ size: 3 })];
    pool = new pg.Pool({ host: postgres.host, user: "postgres" });
  });

  afterAll(async () => {
    await pool.end();
    postgres.stop();
    await cluster.destroy();
  });

  // This also creates the table `fences`.
  it("ten replicas apply each migration once, and a failed one is not recorded", async () => {
    const migrations = [
      ["009", "CREATE TABLE runs (id INT)"],
      ["100", "INSERT INTO runs VALUES (1)"],
    ];

    await Promise.all(Array.from({ length: 10 }, () => migrate(connect(), pool, migrations)));
    await expect(migrate(connect(), pool, [["broken", "NOT SQL"]])).rejects.toThrow("syntax error");

    expect(await numberOf("SELECT count(*) FROM runs")).toBe(1);
    expect(await numberOf("SELECT count(*) FROM migrations")).toBe(2);
  });

  it("the outbox relay publishes every row in order, despite its own errors and a deploy", async () => {
    await pool.query("CREATE TABLE outbox AS SELECT generate_series(1, 60) AS id");
    const [published, errors, replicas] = [[] as number[], [] as unknown[], [connect(), connect()]];
    const failing = new Set([5, 40]);
    const relays = replicas.map((client) => {
      const publish = async ({ id }: { id: number }) => {
        if (failing.delete(id)) throw new Error("the broker is down");
        if (published.push(id) === 20) void client.shutdown();
      };
      return relay(client, pool, publish, (failure: unknown) => errors.push(failure));
    });

    await until(async () => (await numberOf("SELECT count(*) FROM outbox")) === 0);
    await Promise.all([...replicas.map((client) => client.shutdown()), ...relays]);

    expect(published).toEqual(Array.from({ length: 60 }, (_, i) => i + 1));
    expect(errors).toHaveLength(2);
  });

  it("the partitioned workers count every event once, through a kill, a pause and a deploy", async () => {
    await pool.query(`CREATE TABLE partitions AS SELECT generate_series(0, 11)::TEXT AS id, 0::BIGINT AS total;
      CREATE TABLE events (id BIGSERIAL PRIMARY KEY, partition TEXT, amount BIGINT)`);
    const env = { HOLDFAST_ENDPOINTS: cluster.urls.join(), PGHOST: postgres.host, PGUSER: "postgres" };
    const start = () => spawn(process.execPath, [join(recipes, "partitions.mjs")], { env, stdio: "ignore" });
    const [killed, paused, deployed] = [start(), start(), start()];
    onTestFinished(() => void [killed, paused, deployed].map((worker) => worker.kill("SIGKILL")));
    const left = () => numberOf("SELECT count(*) FROM events");
    const add = () =>
      pool.query("INSERT INTO events (partition, amount) SELECT i % 12, 1 FROM generate_series(1, 2400) i");
    const observer = connect();
    await until(async () => (await observer.holders("totals/workers")).length === 3);

    await add();
    await until(async () => (await left()) < 2_200);
    killed.kill("SIGKILL");
    paused.kill("SIGSTOP");
    await until(async () => (await left()) === 0);
    await add();
    paused.kill("SIGCONT");
    deployed.kill("SIGTERM");

    expect(await once(deployed, "exit")).toEqual([0, null]);
    await until(async () => (await left()) === 0);
    expect(await numberOf("SELECT count(*) FROM partitions WHERE total = 400")).toBe(12);
    expect((await cli(["keys", "totals", "0", "11"], cluster.urls)).code).toBe(0);
  });

  it("workers in four languages divide 100 keys through joins, deploys, kills, pauses and failovers", async () => {
    const fleet = await Fleet.create(pool, cluster.urls);
    const languages = productClients.slice(0, 4).map(({ prepare }) => prepare());
    const gaps: Record<string, number[]> = { join: [], deploy: [], failover: [], kill: [], pause: [] };
    const step = async (kind: string, act: () => unknown) => gaps[kind]?.push(await fleet.longestGapOf(act));
    const workers: Driver[] = [];
    for (const command of [...languages, ...languages])
      await step("join", async () => workers.push(await fleet.start(command)));

    for (const [i, command] of languages.entries()) {
      await step("deploy", () => fleet.stop(workers[i] as Driver, "SIGTERM"));
      await step("join", async () => (workers[i] = await fleet.start(command)));
    }
    for (let round = 0; round < 2; round++)
      await step("failover", async () => {
        const leader = await cluster.leaderToKill();
        await leader.kill();
        leader.start();
        await cluster.ready(leader);
      });
    await step("pause", () => workers.slice(0, 4).map((worker) => fleet.stop(worker, "SIGSTOP")));
    await step("join", () => workers.slice(0, 4).map((worker) => fleet.resume(worker)));
    await step("kill", () => workers.slice(4).map((worker) => fleet.stop(worker, "SIGKILL")));
    await fleet.finish();

    console.log(
      "The longest time that a key had no worker, in ms:",
      gaps,
      `${fleet.rejected} stale writes rejected`,
    );
    expect(fleet.rejected).toBeGreaterThan(0);
    expect(fleet.overlaps).toEqual([]);
    expect(await numberOf("SELECT count(DISTINCT key) FROM log")).toBe(100);
    expect(await numberOf("SELECT count(*) - count(DISTINCT (key, position)) FROM log")).toBe(0);
    const stale = "SELECT fence < lag(fence) OVER (PARTITION BY key ORDER BY id) AS is_stale FROM log";
    expect(await numberOf(`SELECT count(*) FROM (${stale}) writes WHERE is_stale`)).toBe(0);
  });
});
