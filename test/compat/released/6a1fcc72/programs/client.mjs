// A small client of the HTTP API (docs/reference/http-api.md). It renews a session and waits for locks. Node >= 20.
//   const session = await openSession("http://127.0.0.1:7400", { ttlMs: 15000, label: "nightly" });
//   const hold = await session.acquire("billing/close", { waitMs: 60000 });
//   …                     // Work while !hold.signal.aborted, and send hold.fence with every write.
//   await hold.release();
//   await session.close();
const sleep = (ms) => new Promise((done) => setTimeout(done, ms));
const now = () => [performance.now(), Date.now()];
// The monotonic clock may stop during a suspend, and the wall clock may be set back, so use the larger difference.
const since = ([running, wall]) => Math.max(performance.now() - running, Date.now() - wall);

/** `signal` is aborted when the session is lost. Then stop all work that relies on its locks at once. */
export async function openSession(url, options = {}) {
  const sessionId = crypto.randomUUID(); // Client-chosen IDs make every request idempotent.
  const headers = { "content-type": "application/json", "holdfast-session": sessionId };
  const lost = new AbortController();
  const holds = new Map();
  let lease = { leaseMs: Infinity, sentAt: now() };
  const isOver = () => lost.signal.aborted || since(lease.sentAt) >= lease.leaseMs;
  async function call(method, path, body) {
    for (; !isOver(); ) {
      // fetch follows a 307 to the leader. A node holds a long poll for at most 25 s.
      const init = { method, headers, body: JSON.stringify(body), signal: AbortSignal.timeout(30_000) };
      const silence = { code: "no-reply", retryable: true };
      const reply = await fetch(url + path, init)
        .then((response) => response.json())
        .catch(() => silence);
      if (reply.code === undefined) return reply;
      if (!reply.retryable) throw Object.assign(new Error(reply.detail), reply);
      await sleep(reply.retryAfterMs ?? 200); // The outcome is unknown: retry with the same IDs.
    }
    throw new Error("the lease is over");
  }
  async function renew(path, body) {
    const sentAt = now(); // The lease counts from when the first attempt was sent.
    const reply = await call("POST", path, body);
    if (isOver()) throw new Error("the lease is over"); // A late response does not revive an expired lease.
    lease = { ...reply, sentAt };
    for (const { claimId, reason } of reply.ended ?? []) holds.get(claimId)?.abort(new Error(reason));
    checkRevokes();
  }
  function checkRevokes() {
    for (const { claimId, leftMs } of lease.revokes ?? [])
      if (since(lease.sentAt) >= leftMs) holds.get(claimId)?.abort(new Error("revoked"));
  }
  do {
    lease.leaseMs = Infinity; // Nothing is held yet, so a lease that arrived too late can simply be renewed.
    await renew("/v1/sessions", { ...options, sessionId });
  } while (isOver());
  const watch = setInterval(() => (isOver() ? end(new Error("the lease is over")) : checkRevokes()), 100);
  const end = (why) => (clearInterval(watch), lost.abort(why));
  const keepAlive = async () => {
    for (; !isOver(); await sleep(lease.renewAfterMs))
      await renew(`/v1/sessions/${sessionId}:keepalive`, { seen: lease.revision });
  };
  keepAlive().catch(end);
  return {
    signal: lost.signal,
    /** Waits in the queue for at most `waitMs`. Throws an error with a `code` if the lock is not granted. */
    async acquire(lock, fields = {}) {
      const claimId = crypto.randomUUID();
      const hold = new AbortController();
      holds.set(claimId, hold); // Before the request, because a keepalive may report the end before the grant arrives.
      const path = `/v1/locks/${encodeURIComponent(lock)}:acquire`;
      let claim = await call("POST", path, { onDisconnect: "keep", ...fields, claimId });
      while (claim.state === "waiting") claim = await call("GET", `/v1/claims/${claimId}`);
      const signal = AbortSignal.any([lost.signal, hold.signal]);
      if (isOver() || signal.aborted || claim.state !== "held")
        throw Object.assign(new Error("not held"), { code: claim.reason });
      const release = () => call("DELETE", `/v1/claims/${claimId}`); // 409 claim-lost: the work ran unprotected.
      return { fence: claim.fence, signal, release };
    },
    close: () => call("DELETE", `/v1/sessions/${sessionId}`).finally(() => end(new Error("closed"))),
  };
}
