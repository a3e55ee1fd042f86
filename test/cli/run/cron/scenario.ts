/** Generates a crontab, the hosts that run it, and what goes wrong, for a few scheduled times around a clock change. */
import { createPrng, type Prng } from "../../../../src/base/prng.ts";
import {
  type CronStart,
  type DaemonHost,
  dayMs,
  hourMs,
  minuteMs,
  startsOf,
  type ZoneRules,
  zoneRulesOf,
} from "./daemon.ts";

/** What is special about a scenario. Consecutive seeds take turns. */
export const themes = [
  "faults",
  "calm",
  "two-lines",
  "stepped-range",
  "clocks",
  "stored-zone",
  "failovers",
  "wrong-zone",
  "ambiguous-zone",
  "overruns",
  "no-zone",
  "old-rules",
] as const;

export type Theme = (typeof themes)[number];

/** What happens to a run. The first five apply only if it starts its command. */
export type Mishap =
  | "fails"
  | "overruns"
  | "killed"
  | "killed-after-success"
  | "cut-off-after-success"
  | "stalls"
  | "loses-responses"
  | "failover";

export interface Start extends CronStart {
  readonly host: number;
  readonly expression: string;
  /** The value of `--time-zone`. */
  readonly timeZone: string | undefined;
  readonly delayMs: number;
  readonly mishap: Mishap | undefined;
  /** How long an overrun or a stall lasts. */
  readonly lastsMs: number;
}

export interface Host extends DaemonHost {
  readonly client: "cli" | "library";
  readonly clockStepAtMs: number | undefined;
}

export interface Scenario {
  readonly seed: number;
  readonly theme: Theme;
  /** The scheduler's zone. */
  readonly zone: string;
  readonly change: "forward" | "back" | "none";
  readonly dueWithinMs: number;
  readonly hosts: readonly Host[];
  /** How far each member's clock is ahead. */
  readonly membersAheadMs: readonly number[];
  readonly starts: readonly Start[];
  /** Later times only give an alert the chance to appear. */
  readonly judgedUntilMs: number;
}

/** A wrong zone also shifts the deadlines, so its alert may last only until the next day's first run. */
export const wrongZoneAlertMs = 26 * hourMs;

// Lord Howe Island moves its clocks by 30 minutes, and Chile at midnight.
const zones = [
  "Europe/Berlin",
  "Europe/London",
  "America/New_York",
  "Australia/Lord_Howe",
  "America/Santiago",
];
const rulesByZone = new Map<string, ZoneRules>();

const anyMishap: readonly Mishap[] = [
  "fails",
  "overruns",
  "killed",
  "killed-after-success",
  "cut-off-after-success",
  "stalls",
  "loses-responses",
];

const mishapsByTheme: Partial<Record<Theme, readonly Mishap[]>> = {
  faults: anyMishap,
  "two-lines": ["fails", "overruns", "stalls"],
  clocks: ["fails", "overruns"],
  failovers: ["failover", "failover", "overruns", "loses-responses"],
  overruns: ["overruns"],
};

export function createScenario(seed: number): Scenario {
  const random = createPrng(seed, "crontab");
  const theme = themes[seed % themes.length] ?? "calm";
  const zone = random.pick(zones);
  const rules = rulesByZone.get(zone) ?? zoneRulesOf(zone);
  rulesByZone.set(zone, rules);
  const { change, changeMs } = clockChangeOf(random, rules, theme);
  const changeHour = new Date(changeMs + Math.min(rules(changeMs - 1), rules(changeMs))).getUTCHours();
  const hasOtherZone = theme.endsWith("-zone");
  const first = hasOtherZone ? fewTimesOf(random) : expressionOf(random, theme, changeHour);
  const expressions = new Set([first, ...(theme === "two-lines" ? [overlapOf(random, first)] : [])]);
  const alertTailMs = theme === "wrong-zone" ? wrongZoneAlertMs : 0;
  const [fromMs, toMs] = hasOtherZone
    ? [changeMs - dayMs, changeMs + dayMs + alertTailMs]
    : periodOf(random, first, rules, changeMs);
  const hostCount = random.pick(hasOtherZone ? [1, 1, 2] : theme === "faults" ? [2, 3] : [1, 2, 2, 3]);
  const hosts = Array.from({ length: hostCount }, () => hostOf(random, theme, { rules, fromMs, toMs }));
  const timeZoneAt = timeZonesOf(random, theme, zone);
  const mishaps = mishapsByTheme[theme];
  const starts = hosts
    .flatMap((host, index) =>
      [...expressions].flatMap((expression) =>
        startsOf(expression, host, fromMs - 5 * hourMs, toMs + 5 * hourMs)
          .filter(({ dueMs }) => dueMs >= fromMs && dueMs <= toMs)
          .map((start) => ({ ...start, host: index, expression, delayMs: delayOf(random) })),
      ),
    )
    .toSorted((a, b) => a.trueMs + a.delayMs - b.trueMs - b.delayMs)
    .map((start, i) => ({
      ...start,
      timeZone: timeZoneAt(i),
      mishap:
        mishaps !== undefined && random.chance(theme === "faults" ? 0.9 : 0.5)
          ? random.pick(mishaps)
          : undefined,
      lastsMs: Math.round((toMs - fromMs) * 0.6 * random.next()),
    }));
  return {
    seed,
    theme,
    zone,
    change,
    // jobs.md promises an alert for a wrong zone only if `--due-within` is well below the interval.
    dueWithinMs: theme === "wrong-zone" ? 5 * minuteMs : random.pick([hourMs, 2 * hourMs, dayMs]),
    hosts,
    membersAheadMs: membersOf(random, theme),
    starts,
    judgedUntilMs: toMs - alertTailMs,
  };
}

/** Picks one of a past year's two clock changes, whose dates no update of the rules will move, or a day without one. */
function clockChangeOf(random: Prng, rules: ZoneRules, theme: Theme) {
  let ms = Date.UTC(random.between(2021, 2023), random.pick([1, 7]));
  // Half a year later, the clocks are where this change has put them.
  if (theme === "stepped-range" && rules(ms + 182 * dayMs) < rules(ms) && random.chance(0.7))
    ms += 182 * dayMs;
  if (theme !== "stepped-range" && theme !== "old-rules" && random.chance(0.15))
    return { change: "none", changeMs: ms + random.between(0, 20 * 24) * hourMs } as const;
  for (const stepMs of [dayMs, hourMs / 2]) while (rules(ms + stepMs) === rules(ms)) ms += stepMs;
  const changeMs = ms + hourMs / 2;
  return { change: rules(changeMs) > rules(ms) ? "forward" : "back", changeMs } as const;
}

/** Most expressions name the hour that the clock change skips or repeats. */
function expressionOf(random: Prng, theme: Theme, changeHour: number): string {
  const { pick, between } = random;
  const hour = (changeHour + pick([0, 0, 0, 1, 23])) % 24;
  const minute = pick([0, 10, 23, 30, 45]);
  const step = between(2, 3);
  const steppedHours = `${changeHour % step}-23/${step}`;
  if (theme === "stepped-range") return `${minute} ${steppedHours} * * *`;
  const times = pick([
    `${minute} ${hour}`,
    `${minute} ${hour},${(hour + between(1, 3)) % 24}`,
    `${pick(["0,30", "15,45", "0-59/20", "10-50/20"])} ${hour}`,
    `${minute} ${steppedHours}`,
    `${minute} ${pick(["0-23", "*", `*/${step}`])}`,
    `${pick(["*", "*/5", "*/20", "*/30"])} ${pick(["*", hour])}`,
  ]);
  return `${times} ${pick(["* * *", "* * *", "* * *", "* * 0,6", "* * 5-7", "1-15 * 0"])}`;
}

/** Returns two or three times a day, close enough that a wrong zone gives two of them the same key. */
function fewTimesOf({ pick, between }: Prng): string {
  const hour = between(0, 20);
  return `${pick([`0,30 ${hour}`, `0 ${hour},${hour + 1}`, `15 ${hour}-${hour + 2}`])} * * *`;
}

/** Returns a second line that shares some of the first one's times. */
function overlapOf({ pick }: Prng, expression: string): string {
  const [minute = "", hour] = expression.split(" ");
  const firstMinute = /^\d+/.exec(minute)?.[0] ?? "0";
  return pick([`${firstMinute} ${hour} * * 0`, `${firstMinute} ${hour} * * 0-6`]);
}

/** Returns a period of six scheduled times around the clock change. */
function periodOf(random: Prng, expression: string, rules: ZoneRules, changeMs: number): [number, number] {
  const before = random.between(1, 3);
  for (let spanMs = 4 * hourMs; ; spanMs *= 3) {
    const starts = startsOf(expression, { rules, aheadMsAt: () => 0 }, changeMs - spanMs, changeMs + spanMs);
    const next = starts.findIndex(({ dueMs }) => dueMs >= changeMs);
    const [first, last] = [starts[next - before], starts[next - before + 5]];
    if (first !== undefined && last !== undefined) return [first.dueMs, last.dueMs];
  }
}

function hostOf(
  { pick, between, chance }: Prng,
  theme: Theme,
  { rules, fromMs, toMs }: { readonly rules: ZoneRules; readonly fromMs: number; readonly toMs: number },
): Host {
  const aheadMs = () => pick([0, 0, -1, 2, -4, 4, -25, 25, -100, -240]) * minuteMs;
  if (theme === "clocks") {
    const [beforeMs, afterMs, clockStepAtMs] = [aheadMs(), aheadMs(), between(fromMs, toMs)];
    const aheadMsAt = (trueMs: number) => (trueMs < clockStepAtMs ? beforeMs : afterMs);
    return { client: "cli", rules, aheadMsAt, clockStepAtMs };
  }
  const steady = { aheadMsAt: () => 0, clockStepAtMs: undefined };
  // These rules lack the clock change that the leader's have.
  if (theme === "old-rules")
    return { ...steady, client: "cli", rules: chance(0.8) ? () => rules(fromMs) : rules };
  const needsCli = theme === "no-zone" || theme === "stored-zone" || theme === "ambiguous-zone";
  return { ...steady, client: needsCli || chance(0.7) ? "cli" : "library", rules };
}

/** Returns `--time-zone` for the nth start. */
function timeZonesOf({ pick }: Prng, theme: Theme, zone: string): (n: number) => string | undefined {
  const wrong = pick(["UTC", "Asia/Kolkata", ...zones.filter((other) => other !== zone)]);
  const stored = pick([zone, "UTC"]);
  if (theme === "stored-zone") return (n) => (n === 0 ? stored : undefined);
  if (theme === "no-zone") return () => undefined;
  if (theme === "ambiguous-zone") return () => "BST";
  return () => (theme === "wrong-zone" ? wrong : zone);
}

/** Hosts often start at the same moment. A delay never reaches the next scheduled time. */
function delayOf({ pick, between }: Prng): number {
  return pick([0, 0, between(1, 1_000), between(1_000, 15_000)]);
}

function membersOf({ pick }: Prng, theme: Theme): readonly number[] {
  if (theme === "failovers") return [0, 1, 2].map(() => pick([0, 0, 90_000, -90_000, -20 * minuteMs]));
  return [theme === "clocks" ? pick([0, 90_000, -90_000]) : 0];
}
