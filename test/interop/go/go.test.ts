/**
 * Runs the Go client's tests: those inside the module, and the `*_test.go` files of this folder, which need a
 * cluster. test/conformance has the rules for all clients. Skipped if `go` is not installed.
 */
import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type RunningProcess, run, startFile } from "../../cli/process.ts";
import { Cluster, holdfast } from "../../support/cluster.ts";
import { readManual } from "../../support/manual.ts";
import { root } from "../../support/root.ts";
import { goEnvironment, goModule, goSkipReason } from "./go.ts";

let cluster: Cluster;

function go(...args: readonly string[]): Promise<unknown> {
  const environment = { ...goEnvironment, HOLDFAST_BIN: join(root, "bin/holdfast.js") };
  return startFile("go", args, { environment, cwd: join(cluster.directory, "go") }).ended;
}

function start(
  test: string,
  endpoint: string,
  environment: Readonly<Record<string, string>> = {},
): RunningProcess {
  const args = ["-test.run", `^${test}`, "-test.v", "-test.parallel", "32", "-test.timeout", "2m"];
  const all = { HOLDFAST_ENDPOINTS: endpoint, ...environment };
  return startFile(join(cluster.directory, "go/program"), args, { environment: all });
}

function blocksOf(language: string): readonly string[] {
  const [, ...parts] = readManual("reference/go.md").split(`\`\`\`${language}\n`);
  return parts.map((part) => part.split("```")[0] ?? "");
}

/** Installs the client into an empty project, and runs the manual's first program. */
function runExample(name: string, install: string, more: Readonly<Record<string, string>>): Promise<unknown> {
  const cwd = join(cluster.directory, name);
  mkdirSync(cwd);
  writeFileSync(join(cwd, "main.go"), blocksOf("go")[0] ?? "");
  const environment = { ...goEnvironment, HOLDFAST_ENDPOINTS: cluster.urls.join(), ...more };
  return startFile("sh", ["-ec", `go mod init nightly\n${install}go run .`], { environment, cwd }).ended;
}

const held = { code: 0, stdout: expect.stringMatching(/^held.*fence\D+\d+/) };
const passed = { code: 0, stdout: expect.stringMatching(/^PASS$/m) };

if (goSkipReason !== undefined) console.warn(`Skipping the Go client tests: ${goSkipReason}`);

describe.skipIf(goSkipReason !== undefined)("the Go client", () => {
  beforeAll(async () => {
    cluster = await Cluster.create();
    await run(["cert", "--config", cluster.configPath]);
    const config = readFileSync(cluster.configPath, "utf8");
    const security = "security: { tls: tls, plain: true, anonymous: admin }";
    writeFileSync(cluster.configPath, config.replace(/^(# )?security: .*$/m, security));
    for (const node of cluster.nodes) node.start();
    const folder = join(cluster.directory, "go");
    cpSync(goModule, folder, { recursive: true });
    cpSync(join(root, "test/interop/go"), folder, { recursive: true });
    // The first run compiles the standard library.
    expect(await go("test", "-c", "-o", "program", ".")).toMatchObject({ code: 0 });
    await cluster.leader();
  }, 600_000);

  afterAll(() => cluster.destroy());

  it.concurrent("passes gofmt and go vet", async () => {
    const programs = ["interop/go", "conformance", "tools/bench"].map((folder) => join(root, "test", folder));
    const format = startFile("gofmt", ["-l", goModule, ...programs]);
    expect(await format.ended).toMatchObject({ code: 0, stdout: "" });
    expect(await go("vet", "./...")).toMatchObject({ code: 0 });
  });

  it.concurrent("checks sequencers and simulates a loss, on a cluster started by holdfasttest", async () => {
    expect(await go("test", "-vet=off", "./fencing", "./holdfasttest")).toMatchObject({ code: 0 });
  });

  it.concurrent("installs from a clone, as the manual describes", async () => {
    const install = blocksOf("sh")[0]?.replace("/path/to/holdfast", '"$CLONE"') ?? "";

    expect(await runExample("clone", install, { CLONE: root })).toMatchObject(held);
  });

  it.concurrent("installs from a git URL, as the manual describes", async () => {
    const repository = join(cluster.directory, "repository");
    cpSync(goModule, join(repository, "src/clients/go"), { recursive: true });
    const author = ["-c", "user.name=test", "-c", "user.email=test@example.com"];
    for (const args of [
      ["init", "-b", "main"],
      ["add", "."],
      [...author, "commit", "-m", "test"],
    ])
      execFileSync("git", args, { cwd: repository, stdio: "pipe" });
    // Go accepts no file:// URL, so git maps the manual's host to the repository, and may contact nothing else.
    const gitConfig = join(cluster.directory, "gitconfig");
    const protocols = '[protocol]\nallow = never\n[protocol "file"]\nallow = always';
    const mapping = `[url "${pathToFileURL(repository)}"]\ninsteadOf = https://git.example.com/holdfast`;
    writeFileSync(gitConfig, `${protocols}\n${mapping}\n`);
    const environment = {
      GIT_CONFIG_GLOBAL: gitConfig,
      GOMODCACHE: join(cluster.directory, "modules"),
      GOFLAGS: `${goEnvironment.GOFLAGS} -modcacherw`,
    };

    expect(await runExample("git", blocksOf("sh")[1] ?? "", environment)).toMatchObject(held);
  });

  it.concurrent("passes its own test suite against a healthy cluster", async () => {
    const leader = await cluster.leader();
    const follower = cluster.urls.find((url) => url !== leader.url) ?? "";
    expect(await start("(TestAlone|Example)", follower).ended).toMatchObject(passed);
  });

  it("connects over TLS and has the permissions of its token", async () => {
    const token = join(cluster.directory, "app.token");
    const created = await holdfast(["token", "set", "app", "acquire:app/", "--to", token], cluster.urls);
    expect(created).toMatchObject({ code: 0 });
    const access = { HOLDFAST_CA: join(cluster.directory, "tls/ca.crt"), HOLDFAST_TOKEN_FILE: token };
    const endpoints = cluster.urls.join().replaceAll("http:", "https:");
    expect(await start("TestSecured", endpoints, access).ended).toMatchObject(passed);
  });
});
