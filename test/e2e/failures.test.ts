/** Runs the commands in docs/operations/troubleshooting.md and checks that they print what the page shows. */
import { chmodSync, readFileSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, expect, it } from "vitest";
import { endAll, type RunningProcess, startFile } from "../cli/process.ts";
import { type Cluster, eventually } from "../support/cluster.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { startShortCluster } from "./run-harness.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));
const page = readFileSync(join(root, "docs/operations/troubleshooting.md"), "utf8");
let cluster: Cluster;
let directory: ReturnType<typeof temporaryDirectory>;

beforeAll(async () => {
  cluster = await startShortCluster({ inProcess: true, size: 1 });
  directory = temporaryDirectory();
  const program = join(directory.path, "holdfast");
  writeFileSync(program, `#!/bin/sh\nexec '${process.execPath}' '${join(root, "bin/holdfast.js")}' "$@"\n`);
  chmodSync(program, 0o755);
});

afterAll(async () => {
  endAll();
  await cluster.destroy();
  directory.remove();
});

/** Returns the shell commands under a heading, along with their documented output. */
function transcript(heading: string): { readonly commands: readonly string[]; readonly prints: string } {
  const text = page.slice(page.indexOf(`\n## ${heading}\n`));
  const [, commands = "", prints = ""] = /```sh\n([^`]*)\n```[^`]*```text\n([^`]*)```/.exec(text) ?? [];
  return { commands: commands.split("\n"), prints: normalize(prints) };
}

/** Masks the parts of the output that vary between runs. */
function normalize(text: string): string {
  return text
    .replace(/\b[0-9a-f]{16}\b/g, "REF")
    .replace(/\b(\d+(\.\d+)?(ms|h|m|s))+\b/g, "TIME")
    .replace(/[\w.-]+@[\w.-]+/g, "WHO")
    .trim();
}

function sh(line: string): RunningProcess {
  const running = startFile("/bin/sh", ["-c", line], {
    cwd: directory.path,
    environment: {
      PATH: [directory.path, process.env["PATH"]].join(delimiter),
      HOLDFAST_ENDPOINTS: cluster.urls.join(","),
    },
  });
  running.child.stdin?.end();
  return running;
}

async function post(path: string, body: object): Promise<Readonly<Record<string, unknown>>> {
  const headers = { "content-type": "application/json" };
  const response = await fetch(`${cluster.urls[0]}${path}`, {
    method: "POST",
    headers,
    body: JSON.stringify(body),
  });
  expect(response.status).toBeLessThan(300);
  return (await response.json()) as Readonly<Record<string, unknown>>;
}

it("`show` explains a wait-for chain four locks deep, as documented", async () => {
  const { commands, prints } = transcript("Stuck lock");
  for (let i = 4; i > 0; i--) {
    const { sessionId } = await post("/v1/sessions", { label: `job${i}@host`, ttlMs: 60_000 });
    const claim = { sessionId, owner: "o", waitMs: 60_000, pollMs: 0 };
    await post("/v1/claims", { ...claim, lock: `db/${i}` });
    if (i < 4) await post("/v1/claims", { ...claim, lock: `db/${i + 1}` });
  }

  const { stdout } = await sh(commands.join("\n")).ended;

  expect(prints).toContain("WHO");
  expect(normalize(stdout).split("\n").slice(0, 4).join("\n")).toBe(prints);
});

it("one of two deadlocked clients gets an error and the other proceeds, as documented", async () => {
  const { commands, prints } = transcript("Deadlock");
  expect(commands).toHaveLength(2);
  const getLock = async (name: string): Promise<{ readonly state: string; readonly queueLength: number }> =>
    (await fetch(`${cluster.urls[0]}/v1/locks/${encodeURIComponent(name)}`)).json() as never;
  // Replace each sleep with a wait for the other client, so that the test works on a slow machine.
  const [first = "", second = ""] = commands.map((line, i) =>
    line.replaceAll("db/", "two/").replace(/sleep \d+/, `until test -e go${i}; do sleep 0.1; done`),
  );
  const resume = (program: number): void => writeFileSync(join(directory.path, `go${program}`), "");
  const ended = [sh(first), sh(second)].map((running) => running.ended);
  for (const name of ["two/1", "two/2"])
    await eventually(
      async () => (await getLock(name)).state === "held",
      () => `${name} is not held`,
    );
  resume(0);
  await eventually(
    async () => (await getLock("two/2")).queueLength === 1,
    () => "the first client is not waiting",
  );
  resume(1);
  const [succeeded, rejected] = await Promise.all(ended);

  expect([succeeded?.code, succeeded?.stdout, rejected?.code, rejected?.stdout]).toEqual([
    0,
    "copied\n",
    75,
    "",
  ]);
  expect(normalize((rejected?.stderr ?? "").replaceAll("two/", "db/"))).toBe(prints);
});
