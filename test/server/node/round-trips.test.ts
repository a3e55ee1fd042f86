/** Tests how responses are matched to heartbeats in order to measure round-trip times. */
import { expect, it } from "vitest";
import { RoundTrips } from "../../../src/server/node/round-trips.ts";

const echo = (sentTick: number, round = 0): { round: number; sentTick: number } => ({ round, sentTick });

it("the round-trip time is the smoothed delay from a heartbeat to its response", () => {
  const trips = new RoundTrips();
  expect(trips.of("n2@a")).toBeUndefined();

  trips.recordSent("n2@a", echo(5), 100);
  trips.recordReply("n2@a", echo(5), 108);
  expect(trips.of("n2@a")).toBe(8);

  trips.recordSent("n2@a", echo(10), 200);
  trips.recordReply("n2@a", echo(10), 216);
  expect(trips.of("n2@a")).toBe(9);
  expect(trips.of("n3@a")).toBeUndefined();
});

it("round-trip measurement ignores responses to heartbeats other than the one being timed", () => {
  const trips = new RoundTrips();
  trips.recordSent("n2@a", echo(5), 100);
  trips.recordSent("n2@a", echo(10), 200);

  // The heartbeat being measured was lost, so there is no sample.
  trips.recordReply("n2@a", echo(10), 203);
  expect(trips.of("n2@a")).toBeUndefined();

  trips.recordSent("n2@a", echo(15, 2), 300);
  trips.recordReply("n2@a", echo(10, 0), 301);
  trips.recordReply("n2@a", echo(15, 1), 302);
  expect(trips.of("n2@a")).toBeUndefined();
  trips.recordReply("n2@a", echo(15, 2), 304);
  expect(trips.of("n2@a")).toBe(4);
  // A duplicate response is ignored.
  trips.recordReply("n2@a", echo(15, 2), 900);
  expect(trips.of("n2@a")).toBe(4);
});

it("round-trip times of removed members are discarded", () => {
  const trips = new RoundTrips();
  for (const member of ["n2@a", "n3@a"]) {
    trips.recordSent(member, echo(5), 100);
    trips.recordReply(member, echo(5), 101);
  }

  trips.keepOnly((member) => member === "n3@a");
  expect([trips.of("n2@a"), trips.of("n3@a")]).toEqual([undefined, 1]);
});
