import { expect, it } from "vitest";
import {
  type Presence,
  ReachabilityLog,
  unreachableAfterMs,
} from "../../../src/server/node/reachability-log.ts";

/**
 * Returns a function that keeps the cluster in a given state for `ms` and returns the logged lines. The check
 * runs once per second during that time.
 */
function watch() {
  let nowMs = 0;
  const lines: string[] = [];
  const reachability = new ReachabilityLog({
    log: (level, event, { member, unreachable }) =>
      lines.push(`${level} ${event} ${String(member ?? unreachable)}`),
    monotonicMs: () => nowMs,
  });
  return (down: readonly string[], leader: string | undefined, ms: number, names = ["n1", "n2", "n3"]) => {
    const members: Presence["members"] = names.map((name) => ({
      name,
      state: down.includes(name) ? "down" : "up",
    }));
    for (const untilMs = nowMs + ms; nowMs < untilMs; nowMs += 1_000) reachability.check({ members, leader });
    return lines.splice(0);
  };
}

it("a node logs once when a member becomes unreachable, and again when it becomes reachable", () => {
  const during = watch();

  expect(during(["n2"], "n1", 10 * unreachableAfterMs)).toEqual(["warn member-unreachable n2"]);
  expect(during([], "n1", unreachableAfterMs)).toEqual(["info member-reachable n2"]);
});

it("a brief restart or election is not logged as an outage", () => {
  const during = watch();

  expect(during(["n2"], undefined, unreachableAfterMs - 1_000)).toEqual([]);
  expect(during([], "n1", 10 * unreachableAfterMs)).toEqual([]);
});

it("a loss of quorum is logged with the unreachable members", () => {
  const during = watch();

  expect(during(["n2", "n3"], undefined, 10 * unreachableAfterMs)).toEqual([
    "warn member-unreachable n2",
    "warn member-unreachable n3",
    "warn no-leader n2,n3",
  ]);
});

it("a member that is removed while down is not logged as reachable again", () => {
  const during = watch();
  during(["n3"], "n1", 2 * unreachableAfterMs);

  expect(during([], "n1", unreachableAfterMs, ["n1", "n2"])).toEqual([]);
});

it("a node logs once when a member has had a problem for five seconds, and again when it has recovered", () => {
  let nowMs = 0;
  const lines: string[] = [];
  const reachability = new ReachabilityLog({
    log: (_level, event, { member, problem }) => lines.push(`${nowMs} ${event} ${member} ${problem}`),
    monotonicMs: () => nowMs,
  });

  for (; nowMs < 20_000; nowMs += 1_000) {
    const problems = nowMs < 10_000 ? (["disk-stalled"] as const) : [];
    reachability.check({ members: [{ name: "n2", state: "up", problems }], leader: "n1" });
  }

  expect(lines).toEqual(["5000 member-unhealthy n2 disk-stalled", "10000 member-healthy n2 disk-stalled"]);
});
