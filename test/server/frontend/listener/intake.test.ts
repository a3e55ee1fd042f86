import { describe, expect, it } from "vitest";
import { RequestQueue } from "../../../../src/server/frontend/handlers/load-shedding/request-queue.ts";
import { Intake, waitingHandshakesMax } from "../../../../src/server/frontend/listener/intake.ts";

/** An event loop whose iterations take a millisecond each. */
class Loop {
  timeMs = 0;
  term: number | undefined = 1;
  busyShare = 1;
  /** The time that the intake measures for a handshake. */
  handshakeMs = 5;
  isLeaderShortOfCpu = () => false;
  /** One in this many new clients opens a session. */
  openerEvery = 1;
  /** The number of callbacks that have run. */
  work = 0;
  readonly started: string[] = [];
  readonly dropped: string[] = [];
  readonly intake = new Intake(this);
  #blockedMs = 0;
  #measured = 0;
  #openers = 0;
  #turns: (() => void)[] = [];
  readonly #timers = new Set<{ atMs: number; run: () => void }>();

  nowMs() {
    return this.timeMs + this.#blockedMs;
  }

  nextTick(run: () => void) {
    this.#blockedMs = this.handshakeMs * (this.started.length - this.#measured);
    this.#measured = this.started.length;
    run();
    this.#blockedMs = 0;
  }

  busyMs() {
    return this.timeMs * this.busyShare;
  }

  leaderTerm() {
    return this.term;
  }

  afterTurn(run: () => void) {
    this.#turns.push(run);
  }

  after(ms: number, run: () => void) {
    const timer = { atMs: this.timeMs + ms, run };
    this.#timers.add(timer);
    return () => void this.#timers.delete(timer);
  }

  run(ms: number, poll = (): unknown => undefined) {
    for (const endMs = this.timeMs + ms; this.timeMs < endMs; this.timeMs++) {
      for (const timer of this.#timers)
        if (timer.atMs <= this.timeMs && this.#timers.delete(timer)) timer.run();
      poll();
      for (; this.#openers > 0; this.#openers--) this.intake.trackOpening({})();
      this.work += this.#turns.length;
      for (const turn of this.#turns.splice(0)) turn();
    }
  }

  add(name: string, isRenewal = false) {
    return this.intake.add({
      isRenewal,
      start: () => {
        const isOpener = this.started.push(name) % this.openerEvery === 0 && !isRenewal;
        if (isOpener) this.#openers++;
      },
      drop: () => this.dropped.push(name),
    });
  }

  addMany(count: number) {
    const names = Array.from({ length: count }, (_, i) => `${i}`);
    for (const name of names) this.add(name);
    return names;
  }

  fallBehind() {
    const end = this.intake.trackOpening({});
    this.run(1_000);
    return end;
  }
}

describe("the intake", () => {
  it("starts a burst of handshakes in order, four per iteration", () => {
    const loop = new Loop();
    const names = loop.addMany(100);

    loop.run(3);
    expect(loop.started).toHaveLength(8);
    loop.run(100);

    expect(loop.started).toEqual(names);
  });

  it("skips a client whose close is read in the next iteration", () => {
    const loop = new Loop();
    const remove = loop.add("gone");

    loop.run(1);
    remove();
    loop.run(10);

    expect([loop.started, loop.dropped]).toEqual([[], []]);
  });

  it("keeps a floor of handshakes while a session opens slowly, and sleeps in between", () => {
    const loop = new Loop();
    loop.fallBehind();
    loop.addMany(100);

    loop.run(1_000);

    expect(loop.started).toHaveLength(20);
    expect(loop.work).toBeLessThan(30);
  });

  it.each([
    [0.5, 200],
    [1, 100],
    [50, 20],
  ])("lets handshakes of %d ms keep a share of time, or about %i per second", (handshakeMs, expected) => {
    const loop = new Loop();
    loop.handshakeMs = handshakeMs;
    loop.addMany(1_000);
    loop.fallBehind();
    loop.addMany(1_000);

    loop.run(1_000);

    expect((loop.started.length - 1_000) / expected).toBeCloseTo(1, 0.6);
  });

  it.each([
    [2, 40],
    [4, 80],
    [10, 200],
  ])(
    "counts only handshakes that lead to a session: with one in %i, %i start per second",
    (every, expected) => {
      const loop = new Loop();
      loop.openerEvery = every;
      loop.addMany(1_000);
      loop.fallBehind();
      loop.addMany(1_000);

      loop.run(1_000);

      expect((loop.started.length - 1_000) / expected).toBeCloseTo(1, 0.6);
    },
  );

  it("does not slow handshakes for the sessions that a pooled connection opens", () => {
    const loop = new Loop();
    loop.openerEvery = Infinity;
    loop.addMany(1_000);
    loop.fallBehind();
    loop.addMany(200);
    const pooled = {};

    loop.run(1_000, () => loop.intake.trackOpening(pooled));

    expect(loop.started).toHaveLength(1_200);
  });

  it("keeps full speed while a session opens slowly on an idle node, as with a slow disk", () => {
    const loop = new Loop();
    loop.busyShare = 0.2;
    loop.fallBehind();

    loop.addMany(100);
    loop.run(30);

    expect(loop.started).toHaveLength(100);
  });

  it("keeps to the floor on an idle follower whose leader is short of CPU time", () => {
    const loop = new Loop();
    loop.busyShare = 0.2;
    loop.isLeaderShortOfCpu = () => true;
    loop.fallBehind();
    loop.addMany(100);

    loop.run(1_000);

    expect(loop.started).toHaveLength(20);
  });

  it.each([
    ["the session has opened", (_: Loop, end: () => void) => end(), 30],
    ["the leader is lost", (loop: Loop) => (loop.term = undefined), 230],
    ["another leader is elected", (loop: Loop) => (loop.term = 2), 230],
  ])("returns to full speed when %s", (_, change, withinMs) => {
    const loop = new Loop();
    const end = loop.fallBehind();
    loop.addMany(100);
    loop.run(10);

    change(loop, end);
    loop.run(withinMs);

    expect(loop.started).toHaveLength(100);
  });

  it("starts the handshakes for keepalives at full speed while sessions open slowly", () => {
    const loop = new Loop();
    loop.fallBehind();
    loop.addMany(100);
    loop.run(10);

    for (let i = 0; i < 100; i++) loop.add("holder", true);
    loop.run(30);

    expect(loop.started.slice(4)).toEqual(Array(100).fill("holder"));
  });

  it.each([1, Infinity])(
    "keeps new clients to the floor during a flood of keepalives (one in %d opens)",
    (every) => {
      const loop = new Loop();
      loop.openerEvery = every;
      for (let i = 0; i < 8_000; i++) loop.add("holder", true);
      loop.addMany(100);

      loop.run(1_000);

      expect(loop.started.filter((name) => name !== "holder")).toHaveLength(20);
    },
  );

  it("does not count a request that has waited for a leader", () => {
    const loop = new Loop();
    loop.term = undefined;
    loop.fallBehind();
    loop.term = 1;

    loop.addMany(100);
    loop.run(30);

    expect(loop.started).toHaveLength(100);
  });

  it("serves the newest handshake first once a backlog has lasted, and the oldest when none arrives", () => {
    const loop = new Loop();
    loop.fallBehind();
    loop.run(7_000, () => loop.add(`${loop.timeMs}`));
    expect(loop.timeMs - Number(loop.started.at(-1))).toBeLessThan(250);

    loop.run(2_000);

    expect(Number(loop.started.at(-1))).toBeLessThan(2_000);
  });

  it("drops the oldest handshakes beyond its bound, and those that have waited for 30 s", () => {
    const loop = new Loop();
    loop.fallBehind();

    const names = loop.addMany(waitingHandshakesMax + 2);
    expect(loop.dropped).toEqual(["0", "1"]);
    loop.run(31_000);

    expect([...loop.started, ...loop.dropped].sort()).toEqual(names.sort());
  });
});

describe("while connections arrive in every event loop iteration", () => {
  const arrival = (handle: () => void) => ({ realm: () => "", handle, reject() {} });

  it("only renewals run for one accept slice, and then the handshakes and other requests", () => {
    const loop = new Loop();
    const queue = new RequestQueue(Infinity, loop, loop.intake);
    const done: string[] = [];
    loop.intake.recordAccepted();
    loop.add("client");
    queue.submit(
      "ordinary",
      arrival(() => done.push(`lock at ${loop.timeMs}`)),
    );
    queue.submit(
      "renewal",
      arrival(() => done.push(`renewal at ${loop.timeMs}`)),
    );

    loop.run(50, () => loop.intake.recordAccepted());
    expect([done, loop.started]).toEqual([["renewal at 0"], []]);
    loop.run(1, () => loop.intake.recordAccepted());

    expect([done, loop.started]).toEqual([["renewal at 0", "lock at 50"], ["client"]]);
  });

  it.each([1, 2, 3])("requests are not starved by a connection in every %i iterations", (every) => {
    const loop = new Loop();
    const queue = new RequestQueue(Infinity, loop, loop.intake);
    let handled = 0;
    // Each request uses up a time slice, so the queue is scheduled ahead of the intake.
    for (let i = 0; i < 10; i++) queue.submit("ordinary", { ...arrival(() => handled++), deferredMs: 20 });

    loop.run(600, () => loop.timeMs % every === 0 && loop.intake.recordAccepted());

    expect(handled).toBe(10);
  });
});
