// A PostgreSQL transaction that only the newest holder of a lock can commit. It needs the table `fences` of docs/guides/fencing.md.

export async function fenced(pool, lock, work) {
  const db = await pool.connect();
  const ignore = () => undefined; // A broken connection also fails the next query.
  db.on("error", ignore);
  try {
    await db.query("BEGIN");
    await db.query("SET LOCAL idle_in_transaction_session_timeout = '5s'");
    const { rowCount } = await db.query(
      `INSERT INTO fences VALUES ($1, $2)
       ON CONFLICT (name) DO UPDATE SET fence = excluded.fence WHERE excluded.fence >= fences.fence`,
      [lock.name, lock.fence],
    );
    if (rowCount === 0) throw new Error(`${lock.name} has a newer holder`);
    const result = await work(db);
    await db.query("COMMIT");
    db.off("error", ignore).release();
    return result;
  } catch (error) {
    db.release(true); // Closes the connection, which rolls back.
    throw error;
  }
}
