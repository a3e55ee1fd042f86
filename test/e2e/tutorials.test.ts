/** Follows each tutorial as a reader does: pastes a block into one shell, and waits for the output that the page shows. */
import { spawn } from "node:child_process";
import { expect, it, onTestFinished } from "vitest";
import { Cluster } from "../support/cluster.ts";
import { readManual } from "../support/manual.ts";
import { root } from "../support/root.ts";

const prompt = "<prompt>\n";

/** Masks what the tutorials say will differ: progress messages, times, hosts and fencing tokens. */
function normalized(output: string): string {
  return output
    .replace(/^no response yet; .*\n/gm, "")
    .replace(/^holdfast: .*\n( {2}.*\n)*/gm, "")
    .replace(/\d{4}-\d\d-\d\d[T ][\d:]{8}(Z| [\w+-]+(:\d\d)?)/g, "TIME")
    .replace(/' in \S+\)/g, "' in ZONE)")
    .replace(/\b(\d[\d.]* ?(ms|s|m))+\b/g, "DURATION")
    .replace(/\S+@\S+/g, "HOST")
    .replace(/\d{16}/g, "FENCE")
    .replace(/^NAME .*\n/gm, "") // Only a terminal gets the header of a table.
    .replace(/[ \t]+/g, " ");
}

/** Returns a zone in which it is about noon, so that the job's 03:00 cannot pass during the test. */
function middayZone(): string {
  const hoursWest = new Date().getUTCHours() - 12;
  return `Etc/GMT${hoursWest < 0 ? "" : "+"}${hoursWest}`;
}

/** Returns a function that pastes commands, and expects this output since the previous paste. */
function openShell(cluster: Cluster): (commands: string, expected: string) => Promise<void> {
  const env = {
    PATH: process.env["PATH"],
    TMPDIR: cluster.directory,
    TZ: middayZone(),
    HOLDFAST_ENDPOINTS: cluster.urls.join(),
  };
  const shell = spawn("bash", { cwd: root, env });
  onTestFinished(() => void shell.stdin.end("kill -KILL $(jobs -p)\n"));
  let output = "";
  shell.stdout.setEncoding("utf8").on("data", (chunk: string) => {
    output += chunk;
  });
  shell.stdin.write("exec 2>&1\n");
  return async (commands, expected) => {
    shell.stdin.write(`{\n${commands}} </dev/null; printf '${prompt}'\n`);
    await expect.poll(() => output, { message: commands }).toContain(prompt);
    await expect
      .poll(() => normalized(output.replace(prompt, "")), { message: commands })
      .toBe(normalized(expected));
    output = "";
  };
}

it.each([
  { page: "first-lock", failovers: 1 },
  { page: "failing-job", failovers: 0 },
])("the tutorial $page prints what it shows", async ({ page, failovers }) => {
  const cluster = await Cluster.start({ inProcess: true });
  onTestFinished(() => cluster.destroy());
  const paste = openShell(cluster);
  const steps = [
    ...readManual(`tutorials/${page}.md`).matchAll(/Press `k`|```sh\n([^]*?)```(?:\s+```text\n([^]*?)```)?/g),
  ];

  for (const [, commands, expected = ""] of steps) {
    if (commands === undefined) await (await cluster.leaderToKill()).kill();
    else await paste(commands, expected);
  }

  expect(steps.length).toBeGreaterThan(8);
  expect(cluster.nodes.filter((node) => !node.isRunning)).toHaveLength(failovers);
});
