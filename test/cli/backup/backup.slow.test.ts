/** The destinations of `holdfast cluster backup`, against a real node. */
import { existsSync, mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { readBackup } from "../../../src/server/snapshots/backup-file.ts";
import { Cluster, holdfast } from "../../support/cluster.ts";
import { commandLine, startFile } from "../process.ts";

let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start({ size: 1 });
});

afterAll(() => cluster.destroy());

function backUpInShell(redirection: string) {
  const script = `set -o pipefail; ${commandLine(["cluster", "backup", "-", "-o", "json"])} ${redirection}`;
  return startFile("bash", ["-c", script], { environment: { HOLDFAST_ENDPOINTS: cluster.urls.join() } })
    .ended;
}

function shell(script: string) {
  const prelude = `set -eo pipefail; holdfast() { ${commandLine([])} "$@"; }`;
  const environment = {
    HOLDFAST_ENDPOINTS: cluster.urls.join(),
    HOLDFAST_CONFIG: cluster.configPath,
    HOLDFAST_ID: "n1",
  };
  return startFile("bash", ["-c", `${prelude}\n${script}`], { environment, cwd: cluster.directory }).ended;
}

async function lastBackupSeconds(): Promise<number> {
  const metrics = await (await fetch(`${cluster.urls[0]}/metrics`)).text();
  return Number(/^holdfast_last_backup_timestamp_seconds (.*)$/m.exec(metrics)?.[1]);
}

describe("cluster backup", () => {
  it("is recorded in the metrics, unless its file cannot be created", async () => {
    const before = await lastBackupSeconds();

    const failed = await holdfast(["cluster", "backup", join(cluster.directory, "missing/a")], cluster.urls);
    const afterFailure = await lastBackupSeconds();
    await holdfast(["cluster", "backup", join(cluster.directory, "a")], cluster.urls);

    expect([before, failed.code, afterFailure]).toEqual([0, 73, 0]);
    expect(await lastBackupSeconds()).toBeGreaterThan(0);
  });

  it.each([">", "| cat >"])("writes nothing but the backup to stdout (%s)", async (redirection) => {
    const file = join(cluster.directory, "stdout.backup");

    const { code, stderr } = await backUpInShell(`${redirection} ${file}`);

    expect(code, stderr).toBe(0);
    expect(stderr).toContain(`"sha256":"${(await readBackup(file)).sha256}"`);
  });

  it.each([
    [
      "a link to stdout",
      "ln -s /dev/stdout out; holdfast cluster backup out --force | cat > got; test -L out",
    ],
    ["a named pipe", "mkfifo out; cat out > got & holdfast cluster backup out; wait; test -p out"],
    ["a link to a file", "touch got; ln -s got out; holdfast cluster backup out --force; test -L out"],
    ["a dangling link", "ln -s got out; holdfast cluster backup out; test -L out"],
  ])("writes through %s", async (_, script) => {
    const { code, stderr } = await shell(`rm -f out got; ${script}`);

    expect(code, stderr).toBe(0);
    expect((await readBackup(join(cluster.directory, "got"))).bytes).toBeGreaterThan(0);
  });

  it("rejects a stdout that also receives stderr, unless both are discarded", async () => {
    const file = await shell("holdfast cluster backup - > mixed 2>&1");
    const pipe = await backUpInShell("2>&1 | cat");
    const discarded = await backUpInShell("> /dev/null 2>&1");

    expect([file.code, pipe.code, discarded.code]).toEqual([64, 64, 0]);
    expect(pipe.stdout).toContain("redirect stderr");
  });

  it("restores from a pipe after gzip, and rejects a truncated or compressed backup", async () => {
    const whole = await shell(`holdfast cluster backup - | gzip > b.gz
      gzip -dc b.gz | holdfast cluster restore - --data one
      holdfast cluster restore <(gzip -dc b.gz) --data two
      gzip -dc b.gz | cmp - one/backup; cmp one/backup two/backup`);
    const truncated = await shell("head -c 100 b.gz | gzip -dc | holdfast cluster restore - --data none");
    const compressed = await shell("holdfast cluster restore b.gz --data none");

    expect(whole).toMatchObject({ code: 0 });
    expect(truncated).toMatchObject({ code: 73, stderr: expect.stringContaining("stdin is not a complete") });
    expect(compressed).toMatchObject({ code: 73, stderr: expect.stringContaining("gzip -dc") });
    expect(existsSync(join(cluster.directory, "none"))).toBe(false);
  });

  it("leaves a backup after concurrent runs with --keep 1", async () => {
    const { stdout } = await shell(
      "mkdir shared; for i in 1 2 3 4; do holdfast cluster backup shared --keep 1 >&2 & done; wait; ls shared",
    );

    expect(stdout).toMatch(/^(.*\.backup\n)+$/);
  });

  it("fails if the reader of stdout has exited, and then is not recorded in the metrics", async () => {
    const fifo = join(cluster.directory, "fifo");
    await startFile("mkfifo", [fifo]).ended;
    const before = await lastBackupSeconds();

    const { code, stderr } = await backUpInShell(`3<> ${fifo} > ${fifo} 3<&-`);

    expect([code, stderr]).toEqual([73, expect.stringContaining("cannot write the backup to stdout")]);
    expect(await lastBackupSeconds()).toBe(before);
  });

  it("keeps the latest files in a directory, and deletes none after a failure", async () => {
    const directory = join(cluster.directory, "backups");
    mkdirSync(directory);
    const args = ["cluster", "backup", directory, "--keep", "1", "-o", "json"];

    const first = JSON.parse((await holdfast(args, cluster.urls)).stdout);
    const second = JSON.parse((await holdfast(args, cluster.urls)).stdout);
    await cluster.node("n1").stop();
    const failed = await holdfast(args, cluster.urls);

    expect([first.removed, second.removed, failed.code]).toEqual([[], [first.file], 69]);
    expect(readdirSync(directory).map((name) => join(directory, name))).toEqual([second.file]);
  });

  it.each([
    [["."], 73, "add --keep"],
    [["no-such-directory", "--keep", "2"], 73, "is not a directory"],
    [["-", "--keep", "2"], 64, "--keep needs a directory"],
    [[".", "--keep", "0"], 64, "Expected an integer"],
  ])("rejects %j", async (args, code, message) => {
    const result = await holdfast(["cluster", "backup", ...args], cluster.urls);

    expect([result.code, result.stderr]).toEqual([code, expect.stringContaining(message)]);
  });
});
