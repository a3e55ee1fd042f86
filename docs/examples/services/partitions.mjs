// Adds each partition's events to its total, exactly once. Start any number of copies. PGHOST and the like select the database.
import { setTimeout as sleep } from "node:timers/promises";
import { createHoldfast } from "holdfast";
import pg from "pg";
import { fenced } from "./fenced.mjs";

// Every write is fenced, so a successor need not wait for a lock-delay.
const holdfast = createHoldfast({ ttlMs: 6_000, lockDelayMs: 0 });
const pool = new pg.Pool().on("error", console.error);
process.once("SIGTERM", () => void holdfast.shutdown());

const partitions = async () => (await pool.query("SELECT id FROM partitions")).rows.map(({ id }) => id);

await holdfast.divide("totals", partitions, async (id, term) => {
  while (!term.signal.aborted) {
    const hasWorked = await fenced(pool, term, async (db) => {
      const { rows } = await db.query("SELECT * FROM events WHERE partition = $1 ORDER BY id LIMIT 1", [id]);
      if (rows.length === 0) return false;
      await db.query("UPDATE partitions SET total = total + $2 WHERE id = $1", [id, rows[0].amount]);
      await db.query("DELETE FROM events WHERE id = $1", [rows[0].id]);
      return true;
    });
    if (!hasWorked) await sleep(200);
  }
});
await pool.end();
