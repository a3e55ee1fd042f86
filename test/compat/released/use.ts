/**
 * Starts a server on a copy of a recorded data directory, queries its state, and runs CLI commands against
 * the server and the recorded files. `record.ts` saves the results for a release, and `data.test.ts` compares
 * the current build's results with them.
 */
import { spawnSync } from "node:child_process";
import { closeSync, cpSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { ClusterNode, eventually, statusOf } from "../../support/cluster.ts";

export interface Used {
  /** The server's responses by path, without human-readable text or time-dependent fields. */
  readonly answers: Readonly<Record<string, unknown>>;
  readonly commands: readonly RecordedCommand[];
  /**
   * The backup's state hash. The hashes of the snapshots in the data directory are recorded in the `doctor`
   * output instead.
   */
  readonly backup: { readonly stateHash: string };
}

/** The result of one CLI command. */
export interface RecordedCommand {
  /**
   * The arguments. Placeholders: `{place}` is the working folder, `{url}` the server, and `{sequencer}` the
   * sequencer of a held lock.
   */
  readonly words: readonly string[];
  readonly exitCode: number;
  /**
   * The fields of the JSON output, such as `holders[].claimId string`, and the environment variables that
   * `run` passes to its child.
   */
  readonly fields: readonly string[];
}

export interface Uses {
  readonly paths: readonly string[];
  /** Argument lists, with the placeholders of `RecordedCommand.words`. */
  readonly commands: readonly (readonly string[])[];
  /** The server's client port and peer port. */
  readonly ports: readonly number[];
}

/** `folder` holds the files that `recordData` wrote, and is not modified. */
export async function use(folder: string, { paths, commands, ports }: Uses): Promise<Used> {
  const directory = mkdtempSync(join(tmpdir(), "holdfast-released-"));
  const [http, peer] = ports.map((port) => `127.0.0.1:${port}`);
  const config = join(directory, "cluster.yaml");
  // A short election timeout saves the test a second.
  const timing = "timing: { tickMs: 50, heartbeatMs: 50, electionTimeoutMs: 150 }";
  const members = `members: [{ id: n1, http: "${http}", peer: "${peer}" }]`;
  writeFileSync(config, `clusterName: recorded\n${members}\n${timing}\n`);
  cpSync(folder, directory, { recursive: true });
  cpSync(join(folder, "n1"), join(directory, "stopped"), { recursive: true });
  const url = `http://${http}`;
  const node = new ClusterNode({ id: "n1", url, directory, config });
  try {
    node.start();
    const isReady = async (): Promise<boolean> => (await statusOf(`${url}/readyz`)) === 200;
    await eventually(isReady, () => `the server is not ready: ${node.stderr}`);
    const responses = await responsesOf(url, paths);
    const sequencer = readFileSync(join(directory, "sequencer"), "utf8");
    return { answers: responses, ...run(commands, { place: directory, url, sequencer }) };
  } finally {
    await node.kill();
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Returns the node's responses by path, without human-readable text or time-dependent fields. */
export async function responsesOf(url: string, paths: readonly string[]): Promise<Used["answers"]> {
  const responses: Record<string, unknown> = {};
  for (const path of paths) responses[path] = withoutVolatileFields(await (await fetch(url + path)).json());
  return responses;
}

const volatileFields = new Set(
  [
    ["heldMs", "waitedMs", "waitLeftMs", "expiresInMs", "renewAfterMs", "maxHoldLeftMs", "clusterTimeMs"],
    ["at", "createdAt", "endedAt", "heldSince", "revision", "instance", "title", "detail", "sequencer"],
    ["completeUntil"],
  ].flat(),
);

function withoutVolatileFields(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withoutVolatileFields);
  if (typeof value !== "object" || value === null) return value;
  const kept = Object.entries(value).filter(([name]) => !volatileFields.has(name));
  return Object.fromEntries(kept.map(([name, one]) => [name, withoutVolatileFields(one)]));
}

function run(
  commands: Uses["commands"],
  values: Readonly<Record<"place" | "url" | "sequencer", string>>,
): Pick<Used, "commands" | "backup"> {
  const filled = JSON.stringify(commands).replace(
    /\{(place|url|sequencer)\}/g,
    (_, name: keyof typeof values) => values[name],
  );
  const script = fileURLToPath(new URL("commands.mjs", import.meta.url));
  // Write both streams to one file to preserve the order of their output.
  const path = join(values.place, "said");
  const file = openSync(path, "w");
  const env = { PATH: process.env["PATH"] };
  spawnSync(process.execPath, [script, join(values.place, "all.backup"), filled], {
    env,
    stdio: ["ignore", file, file],
  });
  closeSync(file);
  const parts = readFileSync(path, "utf8").split(/^exit (\d+)$/m);
  return {
    commands: commands.map((args, index) => ({
      words: args,
      exitCode: Number(parts[2 * index + 1]),
      fields: fieldsIn(parts[2 * index] ?? ""),
    })),
    backup: { stateHash: parts[0]?.split("\n")[0] ?? "" },
  };
}

function fieldsIn(output: string): readonly string[] {
  const found = output.split("\n").flatMap((line) => {
    if (!line.startsWith("{")) return /^HOLDFAST_[A-Z]+(?==)/.exec(line) ?? [];
    const value = JSON.parse(line) as { readonly event?: unknown };
    return fieldsOf(value, typeof value.event === "string" ? `${value.event}: ` : "");
  });
  return [...new Set(found)].sort();
}

/** Scripts compare these fields with specific strings, so the value is recorded instead of the type. */
const enumField = /\b(code|kind|phase|reason|role|state|stateHash|status|verdict)$/;

function fieldsOf(value: unknown, at: string): readonly string[] {
  if (typeof value === "string") return [`${at} ${enumField.test(at) ? value : "string"}`];
  if (typeof value !== "object" || value === null) return [`${at} ${value === null ? "null" : typeof value}`];
  if (Array.isArray(value)) return [`${at} list`, ...value.flatMap((one) => fieldsOf(one, `${at}[]`))];
  const start = /(^|: )$/.test(at) ? at : `${at}.`;
  return Object.entries(value).flatMap(([name, one]) => fieldsOf(one, start + name));
}
