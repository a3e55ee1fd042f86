/**
 * Runs OpenTofu and Terraform against `holdfast bridge opentofu`, with the backend configuration from
 * docs/guides/opentofu.md.
 */
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { hostname, userInfo } from "node:os";
import { basename, dirname, join } from "node:path";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { type CliResult, endAll, type RunningProcess, run, startFile } from "../cli/process.ts";
import { recipeFiles } from "../e2e/recipe-files.ts";
import { Cluster } from "../support/cluster.ts";
import { freePorts } from "../support/ports.ts";
import { program as holdfastProgram } from "../support/root.ts";
import { until } from "../support/wait.ts";
import { find } from "./programs.ts";

/** `apply` blocks until the file `go` exists. */
const infrastructure = (folder: string): string => `
resource "terraform_data" "slow" {
  triggers_replace = timestamp()
  provisioner "local-exec" { command = "touch '${folder}/began'; while [ ! -e '${folder}/go' ]; do sleep 0.1; done" }
}
`;

let cluster: Cluster;
let folder: string;
let state: string;
let port: number;
let bridge: RunningProcess;

beforeAll(async () => {
  cluster = await Cluster.start();
});

afterAll(() => cluster.destroy());

beforeEach(async () => {
  folder = mkdtempSync(join(cluster.directory, "tofu-"));
  mkdirSync(join(folder, "states"));
  state = basename(folder);
  [port = 0] = await freePorts(1);
  await startBridge();
});

afterEach(() => endAll());

const access = (): Readonly<Record<string, string>> => ({ HOLDFAST_ENDPOINTS: cluster.urls.join() });

const stateFile = (): string => join(folder, "states", `${state}.tfstate`);

async function startBridge(): Promise<void> {
  const args = [holdfastProgram, "bridge", "opentofu", "states", "--port", String(port)];
  bridge = startFile(process.execPath, args, { cwd: folder, environment: access() });
  await bridge.waitForOutput("stdout", /serving/);
}

for (const name of ["tofu", "terraform"] as const) {
  const program = find(name);

  describe.skipIf(program === undefined)(name, () => {
    const shell = (user: string, script: string, ...args: readonly string[]): RunningProcess =>
      startFile("sh", ["-c", script, "sh", ...args], {
        cwd: join(folder, user),
        environment: {
          PATH: `${dirname(program as string)}:${process.env["PATH"]}`,
          CHECKPOINT_DISABLE: "1",
          TF_CLI_CONFIG_FILE: "/dev/null",
        },
      });
    const recipe = (file: string): string =>
      (recipeFiles().get(file) ?? "")
        .replace("/var/lib", folder)
        .replace("shop%2Fprod", state)
        .replace(/^tofu /m, `${name} `);
    /** Runs the tool in the given user's own working directory. */
    const start = (user: string, ...args: readonly string[]): RunningProcess =>
      shell(user, `${recipe("tofu-login.sh")}\nexec ${name} "$@" -no-color`, ...args);
    const apply = (user: string, ...args: readonly string[]): RunningProcess =>
      start(user, "apply", "-auto-approve", ...args);
    const began = (): Promise<void> => until(() => existsSync(join(folder, "began")));
    const go = (): void => writeFileSync(join(folder, "go"), "");
    /** Extracts the lock holder's run ID from the output of a rejected run. */
    const idOf = ({ stderr }: CliResult): string => /already locked:\s+ID=(\S+)/.exec(stderr)?.[1] ?? "";
    const release = (id: string): Promise<CliResult> =>
      run(["release", "--as", `tofu ${id}`], { environment: access() });

    beforeEach(async () => {
      const backend = (recipeFiles().get("backend.tf") ?? "").replaceAll(
        "6811/shop/prod",
        `${port}/${state}`,
      );
      for (const user of ["ann", "bob"]) {
        mkdirSync(join(folder, user));
        writeFileSync(join(folder, user, "main.tf"), backend + infrastructure(folder));
        expect(await start(user, "init").ended).toMatchObject({ code: 0 });
      }
    });

    it("rejects a concurrent apply and reports the lock holder, or waits if -lock-timeout is set", async () => {
      const first = apply("ann");
      await began();

      const rejected = await apply("bob").ended;
      const waiting = apply("bob", "-lock-timeout=10m");
      await bridge.waitForOutput("stderr", /(LOCK [^]*){2}/);
      go();

      // Older versions of Terraform show the details of the rejected run, not those of the holder.
      const who = `Who: +${userInfo().username}@${hostname()}\n[^]*Info: .*blocked by .*${idOf(rejected)}`;
      expect(rejected.stderr).toMatch(name === "tofu" ? new RegExp(who) : /already locked/);
      expect(await first.ended).toMatchObject({ code: 0 });
      expect(await waiting.ended).toMatchObject({ code: 0 });
      expect(bridge.stderr()).not.toMatch(/^(POST|UNLOCK)/m);
    });

    it("needs the password, and restores the previous state with the guide's command", async () => {
      const resourceId = (): string =>
        JSON.parse(readFileSync(stateFile(), "utf8")).resources[0].instances[0].attributes.id;
      go();
      expect(await apply("ann").ended).toMatchObject({ code: 0 });
      const created = resourceId();
      expect(
        await shell("ann", `${recipe("tofu-login.sh")}\n${name} state rm terraform_data.slow`).ended,
      ).toMatchObject({ code: 0 });

      const anonymous = await shell("bob", `${name} state pull`).ended;
      const restored = await shell("ann", `${recipe("tofu-login.sh")}\n${recipe("tofu-restore.sh")}`).ended;

      expect(anonymous).toMatchObject({
        code: 1,
        stdout: "",
        stderr: expect.stringContaining("requires auth"),
      });
      expect(restored).toMatchObject({ code: 0 });
      expect(resourceId()).toBe(created);
    });

    it("leaves the lock held when killed, until an operator force-unlocks it", async () => {
      const killed = apply("ann");
      await began();
      killed.child.kill("SIGKILL");
      go();

      const id = idOf(await apply("bob").ended);
      const unlock = (id: string): Promise<CliResult> => start("bob", "force-unlock", "-force", id).ended;
      const wrong = await unlock("11111111-2222-3333-4444-555555555555");
      // Terraform does not send the lock ID with `force-unlock`.
      const released = await (name === "tofu" ? unlock(id) : release(id));

      expect(wrong.code).toBe(1);
      expect(released).toMatchObject({ code: 0 });
      expect(await apply("bob").ended).toMatchObject({ code: 0 });
    });

    it("cannot save its state after losing the lock, and writes errored.tfstate instead", async () => {
      const late = apply("ann");
      await began();
      expect(await release(idOf(await apply("bob").ended))).toMatchObject({ code: 0 });
      go();
      expect(await late.ended).toMatchObject({ code: 1, stderr: expect.stringContaining("state push") });

      expect(existsSync(stateFile())).toBe(false);
      expect(await start("ann", "state", "push", "errored.tfstate").ended).toMatchObject({ code: 0 });
      expect(readFileSync(stateFile(), "utf8")).toContain("terraform_data");
    });

    it("waits for a deploy freeze, with other methods and a separate lock address, and then refuses a missing state", async () => {
      const url = `http://127.0.0.1:${port}/${state}`;
      const settings = {
        lock_address: `${url}/lock`,
        unlock_address: `${url}/lock`,
        lock_method: "POST",
        unlock_method: "DELETE",
        update_method: "PUT",
      };
      const flags = Object.entries(settings).map(([key, value]) => `-backend-config=${key}=${value}`);
      expect(await start("ann", "init", "-reconfigure", ...flags).ended).toMatchObject({ code: 0 });
      await run(["acquire", `tofu/${state}`, "--as", "freeze", "--ttl", "10m"], { environment: access() });
      go();

      const waiting = apply("ann", "-lock-timeout=10m");
      await bridge.waitForOutput("stderr", /POST \S+lock: 409/);
      await run(["release", "--as", "freeze"], { environment: access() });
      expect(await waiting.ended).toMatchObject({ code: 0 });
      rmSync(stateFile());

      expect(await apply("bob").ended).toMatchObject({ code: 1, stderr: expect.stringContaining("ID=none") });
    });

    it("completes an apply across a leader crash and a bridge restart", async () => {
      const running = apply("ann");
      await began();
      const leader = await cluster.leader();
      await leader.kill();
      bridge.child.kill("SIGKILL");
      await bridge.ended;
      await startBridge();
      const rejected = await apply("bob").ended;
      go();

      expect(rejected.stderr).toContain("already locked");
      expect(await running.ended).toMatchObject({ code: 0 });
      leader.start();
      await cluster.ready(leader);
    });
  });
}
