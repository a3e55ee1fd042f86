/**
 * Runs the Go client's tests: those inside the module, and the `*_test.go` files of this folder, which need a
 * cluster whose nodes can be killed or paused. Skipped if `go` is not installed.
 */
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type RunningProcess, run, startFile } from "../../cli/process.ts";
import { Cluster, holdfast } from "../../e2e/cluster.ts";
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

  it.concurrent("checks sequencers with the fencing package, on a cluster started by holdfasttest", async () => {
    expect(await go("test", "-vet=off", "./fencing")).toMatchObject({ code: 0 });
  });

  it.concurrent("installs into an empty project and takes a lock, as the manual describes", async () => {
    const page = readManual("reference/go.md");
    const blockOf = (language: string): string => page.split(`\`\`\`${language}\n`)[1]?.split("```")[0] ?? "";
    const cwd = join(cluster.directory, "project");
    mkdirSync(cwd);
    writeFileSync(join(cwd, "main.go"), blockOf("go"));
    const install = blockOf("sh").replace("/path/to/holdfast", '"$CLONE"');
    const environment = { ...goEnvironment, CLONE: root, HOLDFAST_ENDPOINTS: cluster.urls.join() };

    const { ended } = startFile("sh", ["-ec", `go mod init nightly\n${install}go run .`], {
      environment,
      cwd,
    });

    expect(await ended).toMatchObject({ code: 0, stdout: expect.stringMatching(/^held.*fence\D+\d+/) });
    const lock = await fetch(`${cluster.urls[0]}/v1/locks/nightly`);
    expect(await lock.json()).toMatchObject({ state: "free" });
  });

  it.concurrent("passes its own test suite against a healthy cluster", async () => {
    const leader = await cluster.leader();
    const follower = cluster.urls.find((url) => url !== leader.url) ?? "";
    expect(await start("(TestAlone|Example)", follower).ended).toMatchObject(passed);
  });

  it("preserves mutual exclusion between two processes when the leader is killed", async () => {
    const leader = await cluster.leader();
    const file = { TEST_FILE: join(cluster.directory, "turn") };
    const both = [1, 2].map(() => start("TestTurns", leader.url, file));
    const turns = (times: number): Promise<unknown> =>
      Promise.all(both.map((each) => each.waitForOutput("stdout", new RegExp(`(turn \\d+\\n){${times}}`))));
    await turns(3);
    await leader.kill();
    const before = both.map((each) => each.stdout().match(/turn/g)?.length ?? 0);
    await turns(Math.max(...before) + 3);
    for (const each of both) each.child.stdin?.end();
    for (const each of both) expect(await each.ended).toMatchObject(passed);
    leader.start();
    await cluster.ready(leader);
  });

  it("reports a lost lock while all nodes are paused, and recovers when they resume", async () => {
    const running = start("TestPausedNodes", cluster.urls.join());
    await running.waitForOutput("stdout", /held/);
    for (const node of cluster.nodes) node.signal("SIGSTOP");
    await running.waitForOutput("stdout", /told: lock lost: paused: the session was not renewed in time/);
    for (const node of cluster.nodes) node.signal("SIGCONT");
    running.child.stdin?.end();
    expect(await running.ended).toMatchObject(passed);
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
