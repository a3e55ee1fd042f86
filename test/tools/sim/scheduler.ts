/**
 * The virtual-time event loop that drives the whole simulation. Events run in time order, with ties broken by
 * scheduling order. Throws if so many events occur at one instant that time stops advancing.
 */

/** The maximum number of events at one instant. Waking 200 clients at once causes a few thousand events. */
const eventsAtInstantMax = 200_000;

export interface Scheduler {
  /** True time in milliseconds, which is not visible to any node. */
  readonly now: number;
  readonly eventCount: number;
  at(time: number, run: () => void): void;
  after(delay: number, run: () => void): void;
  /** Runs events until `time`. Returns false if `shouldStop` ends the run first. Promises are not awaited. */
  runUntil(time: number, shouldStop: () => boolean): boolean;
  /**
   * Runs events until `time`. If an event calls `wake`, promise continuations run after that event until they
   * all block.
   */
  passUntil(time: number): Promise<void>;
  /** Must be called wherever an event settles a promise of the client library. */
  wake(): void;
}

interface Event {
  readonly time: number;
  readonly order: number;
  readonly run: () => void;
}

export function createScheduler(afterEach: () => void): Scheduler {
  const heap: Event[] = [];
  let now = 0;
  let order = 0;
  let eventCount = 0;
  let eventsAtInstant = 0;
  let isAwake = false;

  const isBefore = (a: Event, b: Event): boolean =>
    a.time < b.time || (a.time === b.time && a.order < b.order);

  function push(event: Event): void {
    let at = heap.length;
    heap.push(event);
    while (at > 0) {
      const parent = (at - 1) >> 1;
      if (!isBefore(event, heap[parent] as Event)) break;
      heap[at] = heap[parent] as Event;
      at = parent;
    }
    heap[at] = event;
  }

  function pop(): Event {
    const first = heap[0] as Event;
    const last = heap.pop() as Event;
    if (heap.length === 0) return first;
    let at = 0;
    for (;;) {
      let child = 2 * at + 1;
      if (child >= heap.length) break;
      if (child + 1 < heap.length && isBefore(heap[child + 1] as Event, heap[child] as Event)) child++;
      if (!isBefore(heap[child] as Event, last)) break;
      heap[at] = heap[child] as Event;
      at = child;
    }
    heap[at] = last;
    return first;
  }

  function step(): void {
    const event = pop();
    eventsAtInstant = event.time === now ? eventsAtInstant + 1 : 0;
    if (eventsAtInstant > eventsAtInstantMax)
      throw new Error(`virtual time is not advancing: ${eventsAtInstant} events at ${now.toFixed(3)} ms`);
    now = event.time;
    eventCount++;
    event.run();
    afterEach();
  }

  return {
    get now() {
      return now;
    },
    get eventCount() {
      return eventCount;
    },
    at: (time, run) => push({ time: Math.max(time, now), order: order++, run }),
    after: (delay, run) => push({ time: now + delay, order: order++, run }),
    runUntil(time, shouldStop) {
      while (heap.length > 0 && (heap[0] as Event).time <= time) {
        if (shouldStop()) return false;
        step();
      }
      now = time;
      return !shouldStop();
    },
    async passUntil(time) {
      while (heap.length > 0 && (heap[0] as Event).time <= time) {
        step();
        if (!isAwake) continue;
        isAwake = false;
        // `setImmediate` fires after the microtask queue has drained.
        await new Promise((resolve) => setImmediate(resolve));
      }
      now = time;
    },
    wake() {
      isAwake = true;
    },
  };
}
