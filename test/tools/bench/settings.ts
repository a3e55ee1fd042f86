/** The settings of a measurement, and their syntax: `key=value,key=value`. A workload ignores those it does not list. */
import { resolve } from "node:path";
import { root } from "../../support/root.ts";

export const choices = {
  system: ["Holdfast", "etcd", "ZooKeeper", "Redis"],
  client: ["typescript", "go", "java", "python", "cli", "redis"],
  address: ["advertised", "aliases", "balancer"],
  victims: ["leader", "followers", "all", "clients"],
  fault: ["kill", "stop", "drop", "reset", "none"],
  traffic: ["long-lived", "short-lived", "http", "hot"],
} as const;

type Chosen = { readonly [Key in keyof typeof choices]: (typeof choices)[Key][number] };

/** Zero turns `rate`, `watchers`, `permits`, `millicores`, `roundTrip`, `capacity` and `deadline` off. */
const scalars = {
  build: root,
  clientBuild: "",
  nodes: 3,
  tls: false,
  token: false,
  history: true,
  connections: 10_000,
  rounds: 3,
  seconds: 3,
  clients: 64,
  shared: false,
  contended: false,
  permits: 0,
  rate: 0,
  watchers: 0,
  millicores: 0,
  roundTrip: 0,
  failovers: 1,
  settle: 15,
  locks: 1_000_000,
  load: 1,
  capacity: 0,
  deadline: 10,
  calls: 10_000,
};

export type Settings = Chosen & Readonly<typeof scalars>;

export const defaults: Settings = {
  ...scalars,
  system: "Holdfast",
  client: "typescript",
  address: "advertised",
  victims: "leader",
  fault: "kill",
  traffic: "long-lived",
};

const positive = ["nodes", "connections", "rounds", "seconds", "clients", "failovers", "locks", "calls"];
const fractional = ["seconds", "load"];

/** A key without a value means `key=on`. Throws if a key or value is invalid. */
export function parseSettings(text: string): Partial<Settings> {
  const entries = (text.match(/[^,]+/g) ?? []).map((pair) => {
    const [name = "", value = "on"] = pair.split(/=(.*)/);
    const key = oneOf("A setting", name, Object.keys(defaults) as (keyof Settings)[]);
    return [key, parseValue(key, value)];
  });
  return Object.fromEntries(entries) as Partial<Settings>;
}

function parseValue(key: keyof Settings, text: string): string | number | boolean {
  if (key in choices) return oneOf(key, text, choices[key as keyof Chosen]);
  if (typeof defaults[key] === "boolean") return oneOf(key, text, ["on", "off"]) === "on";
  if (typeof defaults[key] === "string") return resolve(text);
  const [min, max] = [positive.includes(key) ? 1 : 0, key === "nodes" ? 3 : 10_000_000];
  const isNumber = (fractional.includes(key) ? /^\d+(\.\d+)?$/ : /^\d+$/).test(text);
  if (isNumber && Number(text) >= min && Number(text) <= max) return Number(text);
  throw new Error(`${key} must be a number from ${min} to ${max}, not "${text}".`);
}

export function oneOf<const T extends string>(what: string, text: string, known: readonly T[]): T {
  const found = known.find((each) => each.toLowerCase() === text.toLowerCase());
  if (found !== undefined) return found;
  throw new Error(`${what} must be one of ${known.join(", ")}, not "${text}".`);
}
