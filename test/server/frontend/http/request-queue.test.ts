/** Tests how the inbox queues and prioritizes a burst of requests. */
import { expect, it } from "vitest";
import {
  Inbox,
  type IncomingRequest,
} from "../../../../src/server/frontend/handlers/load-shedding/request-queue.ts";
import { until } from "../../../support/wait.ts";

function arrival(handle: () => void, reject: () => void = unexpected): IncomingRequest {
  return { handle, reject };
}

function unexpected(): never {
  throw new Error("unexpected rejection");
}

/** Exhausts the time budget of the current event loop turn. */
function exhaustBudget(inbox: Inbox): void {
  inbox.take(
    false,
    arrival(() => busyFor(15)),
  );
}

function busyFor(ms: number): void {
  const untilMs = performance.now() + ms;
  while (performance.now() < untilMs);
}

it("the inbox handles a request immediately if the current event loop turn has time budget left", () => {
  const inbox = new Inbox();
  const handled: string[] = [];

  inbox.take(
    false,
    arrival(() => handled.push("lock")),
  );
  inbox.take(
    true,
    arrival(() => handled.push("renewal")),
  );

  expect(handled).toEqual(["lock", "renewal"]);
});

it("an inbox over its time budget queues requests in order, with renewals first", async () => {
  const inbox = new Inbox();
  const handled: string[] = [];
  exhaustBudget(inbox);

  for (const name of ["lock 1", "renewal 1", "lock 2", "renewal 2"])
    inbox.take(
      name.startsWith("renewal"),
      arrival(() => handled.push(name)),
    );
  const handledImmediately = handled.length;
  await until(() => handled.length === 4);

  expect(handledImmediately).toBe(0);
  expect(handled).toEqual(["renewal 1", "renewal 2", "lock 1", "lock 2"]);
});

it("a backlogged inbox yields to timers and handles at least one non-renewal request per event loop turn", async () => {
  const inbox = new Inbox();
  const done: string[] = [];
  exhaustBudget(inbox);
  for (let i = 0; i < 3; i++) {
    const renewal = (): void => {
      busyFor(15);
      done.push("renewal");
    };
    inbox.take(true, arrival(renewal));
    inbox.take(
      false,
      arrival(() => done.push("lock")),
    );
  }

  const ticker = setInterval(() => done.push("tick"), 1);
  await until(() => done.filter((each) => each !== "tick").length === 6);
  clearInterval(ticker);

  const turns = done
    .join(" ")
    .split(/(?: ?tick)+ ?/)
    .filter((turn) => turn !== "");
  expect(turns).toEqual(["renewal lock", "renewal lock", "renewal lock"]);
});

it("the inbox sheds new requests when the queue delay is too long, but never sheds renewals", async () => {
  const inbox = new Inbox();
  const done: string[] = [];
  exhaustBudget(inbox);
  inbox.take(
    false,
    arrival(() => done.push("first")),
  );
  busyFor(1_010);

  inbox.take(
    false,
    arrival(unexpected, () => done.push("refused")),
  );
  inbox.take(
    true,
    arrival(() => done.push("renewal")),
  );
  await until(() => done.length === 3);
  inbox.take(
    false,
    arrival(() => done.push("later")),
  );

  expect(done).toEqual(["refused", "renewal", "first", "later"]);
});
