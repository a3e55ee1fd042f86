// Publishes the rows of the table `outbox` from one replica at a time, until the client shuts down.
import { setTimeout as sleep } from "node:timers/promises";
import { fenced } from "./fenced.mjs";

export function relay(holdfast, pool, publish, onError) {
  return holdfast.divide("outbox", ["all"], { onError }, async (_, term) => {
    while (!term.signal.aborted) {
      const [row] = (await pool.query("SELECT * FROM outbox ORDER BY id LIMIT 1")).rows;
      if (row === undefined) await sleep(200);
      else {
        await publish(row, term.signal);
        await fenced(pool, term, (db) => db.query("DELETE FROM outbox WHERE id = $1", [row.id]));
      }
    }
  });
}
