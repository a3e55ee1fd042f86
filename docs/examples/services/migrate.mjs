// Applies the pending migrations, on one replica at a time. Every replica calls this before it serves.
import { fenced } from "./fenced.mjs";

export function migrate(holdfast, pool, migrations) {
  return holdfast.withLock("shop/migrate", async (lock) => {
    await pool.query("CREATE TABLE IF NOT EXISTS fences (name TEXT PRIMARY KEY, fence BIGINT NOT NULL)");
    await pool.query("CREATE TABLE IF NOT EXISTS migrations (name TEXT PRIMARY KEY)");
    for (const [name, sql] of migrations)
      await fenced(pool, lock, async (db) => {
        const { rowCount } = await db.query("INSERT INTO migrations VALUES ($1) ON CONFLICT DO NOTHING", [
          name,
        ]);
        if (rowCount === 1) await db.query(sql);
      });
  });
}
