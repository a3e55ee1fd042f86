/**
 * Runs `go test` in the Go client's module, and the programs of its manual. test/conformance has the rules for
 * all clients. Skipped if `go` is not installed.
 */
import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { startFile } from "../../cli/process.ts";
import { Cluster } from "../../support/cluster.ts";
import { readManual } from "../../support/manual.ts";
import { freePorts } from "../../support/ports.ts";
import { root } from "../../support/root.ts";
import { createGoProject, goEnvironment, goModule, goSkipReason } from "./go.ts";

let cluster: Cluster;

function go(...args: readonly string[]) {
  return startFile("go", args, { environment: goEnvironment, cwd: goModule }).ended;
}

function blocksOf(language: string): readonly string[] {
  const [, ...parts] = readManual("reference/go.md").split(`\`\`\`${language}\n`);
  return parts.map((part) => part.split("```")[0] ?? "");
}

/** Installs the client into an empty project, and runs the manual's complete program. */
function runExample(name: string, install: string, more: Readonly<Record<string, string>>): Promise<unknown> {
  const cwd = join(cluster.directory, name);
  mkdirSync(cwd);
  writeFileSync(join(cwd, "main.go"), blocksOf("go").find((code) => code.startsWith("package main")) ?? "");
  const environment = { ...goEnvironment, HOLDFAST_ENDPOINTS: cluster.urls.join(), ...more };
  return startFile("sh", ["-ec", `go mod init nightly\n${install}go run .`], { environment, cwd }).ended;
}

const held = { code: 0, stdout: expect.stringMatching(/^held.*fence\D+\d+/) };

if (goSkipReason !== undefined) console.warn(`Skipping the Go client tests: ${goSkipReason}`);

describe.skipIf(goSkipReason !== undefined)("the Go client", () => {
  beforeAll(async () => {
    cluster = await Cluster.create({ size: 1 });
    for (const node of cluster.nodes) node.start();
    // The first run compiles the standard library.
    expect(await go("build", "./...")).toMatchObject({ code: 0 });
    await cluster.leader();
  }, 600_000);

  afterAll(() => cluster.destroy());

  it.concurrent("passes gofmt and go vet", async () => {
    const programs = ["conformance", "tools/bench", "tools/chaos"].map((folder) =>
      join(root, "test", folder),
    );
    const format = startFile("gofmt", ["-l", goModule, ...programs]);
    expect(await format.ended).toMatchObject({ code: 0, stdout: "" });
    expect(await go("vet", "./...")).toMatchObject({ code: 0 });
  });

  it.concurrent("passes go test", async () => {
    const { code, stdout, stderr } = await go(
      "test",
      "-v",
      "-count=1",
      "-parallel=32",
      "-timeout=2m",
      "./...",
    );
    expect(code, stdout + stderr).toBe(0);
    // It would skip itself if it did not find the rule files.
    expect(stdout).toContain("--- PASS: TestRules (");
  }, 300_000);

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

  it.concurrent("finishes a request under its lock after SIGTERM, with the manual's HTTP server", async () => {
    const cwd = join(cluster.directory, "server");
    createGoProject(cwd);
    const [port] = await freePorts(1);
    const recipe = blocksOf("go").find((block) => block.includes("func serve(")) ?? "";
    writeFileSync(join(cwd, "main.go"), serverProgram(recipe, `127.0.0.1:${port}`));
    const environment = { ...goEnvironment, HOLDFAST_ENDPOINTS: cluster.urls.join() };
    const build = startFile("go", ["build", "-buildvcs=false", "-o", "server"], { environment, cwd });
    expect(await build.ended).toMatchObject({ code: 0 });
    const server = startFile(join(cwd, "server"), [], { environment });
    await server.waitForOutput("stdout", /working/);

    server.child.kill("SIGTERM");

    expect(await server.ended).toMatchObject({ code: 0, stdout: "working\nfinished <nil>\nstopped <nil>\n" });
    const lock = await fetch(`${cluster.urls[0]}/v1/locks/order`);
    expect(await lock.json()).toMatchObject({ state: "free" });
  }, 120_000);
});

/** A program that sends one request to itself. The handler works until the server has begun to shut down. */
function serverProgram(recipe: string, address: string): string {
  return `package main
import ("context"; "errors"; "fmt"; "net/http"; "os"; "os/signal"; "syscall"; "time"; "example.com/holdfast")
${recipe}
func main() {
  client, _ := holdfast.New(holdfast.Options{})
  stopping := make(chan struct{})
  server := &http.Server{Addr: "${address}", Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
    fmt.Println("finished", client.WithLock(r.Context(), "order", func(context.Context, *holdfast.Lock) error {
      fmt.Println("working")
      <-stopping
      return nil
    }))
  })}
  server.RegisterOnShutdown(func() { close(stopping) })
  go func() {
    for _, err := http.Get("http://${address}"); err != nil; _, err = http.Get("http://${address}") {
      time.Sleep(10 * time.Millisecond)
    }
  }()
  fmt.Println("stopped", serve(server, client))
}
`;
}
