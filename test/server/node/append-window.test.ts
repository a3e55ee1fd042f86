/** A leader whose followers replicate slowly keeps its backlog short, and rejects only ordinary proposals. */
import { describe, expect, it } from "vitest";
import { appendBytesMin } from "../../../src/server/node/append-window.ts";
import { DriverFixture, tickMs } from "./harness.ts";

/** A leader whose only responsive follower stores `bytesPerTick`, after `latencyTicks`. */
function leaderWith(bytesPerTick: number, latencyTicks = 0) {
  const initialMembers = ["n1@1", "n2@1", "n3@1"];
  const fixture = new DriverFixture({ initialMembers, queuedProposals: 100_000 }).winElection();
  fixture.open("s", 600_000);
  fixture.acquire("s", "held");
  fixture.commit();
  const link: { respond(): void; bytes: number; dueTick: number }[] = [];
  let [ticks, count] = [0, 0];
  const replies: ReturnType<DriverFixture["propose"]>[] = [];
  const write = (): void => {
    const metadata = [["text", "x".repeat(1_000)]] as const;
    const [sessionId, sessionRef] = [`s${++count}`, String(count).padStart(16, "0")];
    const terms = { ttlMs: 600_000, lockDelayMs: 0, label: "", metadata };
    replies.push(fixture.propose({ kind: "open-session", sessionId, sessionRef, ...terms }));
  };
  const run = (ms: number, writesPerTick = 0): void => {
    for (const end = ticks + ms / tickMs; ticks < end; ticks++) {
      for (let i = 0; i < writesPerTick; i++) write();
      fixture.pass(tickMs);
      for (const { to, message } of fixture.sent.splice(0)) {
        if (to !== "n2@1") continue;
        if (message.kind === "heartbeat")
          fixture.node.message(to, { kind: "heartbeat-response", term: message.term, echo: message.echo });
        if (message.kind !== "append") continue;
        const bytes = message.entries.reduce((sum, { data }) => sum + data.length, 0);
        link.push({ respond: () => fixture.respondAsN2(message), bytes, dueTick: ticks + latencyTicks });
      }
      for (let left = bytesPerTick; link[0] !== undefined && link[0].dueTick <= ticks; link.shift()) {
        const sent = Math.min(left, link[0].bytes);
        left -= sent;
        link[0].bytes -= sent;
        if (link[0].bytes > 0) break;
        link[0].respond();
      }
      fixture.settle();
    }
  };
  const countOf = (kind: string): number => replies.filter(({ reply }) => reply?.kind === kind).length;
  return { fixture, run, replies, countOf };
}

describe("when writes arrive at ten times the rate of a link of 2 Mbit/s", () => {
  it("renewals and releases complete within three seconds", () => {
    const { fixture, run } = leaderWith(12_500);
    run(3_000, 125);

    const boxes = [fixture.keepAlive("s"), fixture.release("s", "held")];
    run(3_000, 125);

    expect(boxes.map(({ reply }) => reply?.kind)).toEqual(["applied", "applied"]);
  });

  it("the link stays busy, and the excess is rejected without effect", () => {
    const { fixture, run, replies, countOf } = leaderWith(12_500);

    run(6_000, 125);
    run(3_000);

    expect(countOf("applied")).toBeGreaterThan(6 * 200);
    expect(countOf("applied") + countOf("overloaded")).toBe(replies.length);
    expect(replies.at(-1_000)?.reply).toEqual({ kind: "overloaded", reason: "requests" });
    expect(fixture.sessions()).toBe(1 + countOf("applied"));
  });
});

it.each([
  ["a round trip of 100 ms", 2, 50, 5_000],
  ["a disk that takes 500 ms", 10, 6_000, 10],
])("with %s, a load beyond the smallest window is not rejected", (_, latencyTicks, ms, writesPerTick) => {
  const { run, replies, countOf } = leaderWith(Infinity, latencyTicks);

  run(ms, writesPerTick);
  run(3_000);

  expect(1_000 * replies.length).toBeGreaterThan(5 * appendBytesMin);
  expect(countOf("applied")).toBe(replies.length);
});

it("with a disk that takes 2 s, steady renewals do not starve a release", () => {
  const { fixture, run } = leaderWith(Infinity, 2_000 / tickMs);
  const renewFor = (ms: number): void => {
    for (let left = ms; left > 0; left -= 250) {
      fixture.keepAlive("s");
      run(250);
    }
  };
  renewFor(3_000);

  const release = fixture.release("s", "held");
  renewFor(6_000);

  expect(release.reply?.kind).toBe("applied");
});
