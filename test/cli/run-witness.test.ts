/**
 * The witness is a process that runs alongside the command. It lets `holdfast run` determine which signals
 * the command received directly.
 */
import { readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { expect, it, vi } from "vitest";
import { startWitness } from "../../src/cli/run/child-group.ts";
import { programOf, readProcesses } from "../../src/cli/run/processes.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { until } from "../support/wait.ts";

it("the signal witness (a helper process) reports no signal if it cannot be spawned", async () => {
  const temporary = temporaryDirectory();
  symlinkSync("cat", join(temporary.path, "cat"));
  vi.stubEnv("PATH", temporary.path);

  const witness = startWitness();

  expect(await witness.hasGot([process.pid])).toBe(false);
  await witness.end();
  vi.unstubAllEnvs();
  temporary.remove();
});

it.runIf(process.platform === "linux")(
  "the signal witness (a helper process) reports a signal that is still pending while it is stopped",
  async () => {
    const witnessPid = () =>
      (readProcesses() ?? []).find(({ ppid, pid }) => ppid === process.pid && programOf(pid) === "cat")
        ?.pid ?? 0;
    const witness = startWitness();
    await until(() => witnessPid() > 0);
    const pid = witnessPid();
    process.kill(pid, "SIGSTOP");
    await until(() => readFileSync(`/proc/${pid}/stat`, "latin1").includes(") T "));
    process.kill(pid, "SIGTERM");

    expect(await witness.hasGot([process.pid])).toBe(true);
    process.kill(pid, "SIGCONT");
    await witness.end();
  },
);
