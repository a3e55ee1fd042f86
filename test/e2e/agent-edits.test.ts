/**
 * Tests `holdfast mcp --hook` with real git commits: two clones of one repository, each with its own coding
 * agent. The hook events follow each agent's documented format.
 */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import type { LockView } from "../../src/api/types.ts";
import { startAgent } from "../cli/mcp/agent.ts";
import { type CliResult, commandLine, start, startFile } from "../cli/process.ts";
import { createStub, type StubResponse } from "../cli/stub.ts";
import { Cluster, eventually, holdfast } from "../support/cluster.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { pause } from "../support/wait.ts";

const directory = temporaryDirectory();
const shop = join(directory.path, "shop");
const clone = join(directory.path, "clone");
/** Clear these variables, because the tests themselves may run in an agent's shell. */
const noAgent = { CLAUDE_CODE_SESSION_ID: "", CODEX_SESSION_ID: "", CODEX_THREAD_ID: "" };
let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start({ size: 1, inProcess: true });
  const origin = join(directory.path, "origin.git");
  git(directory.path, "init", "--quiet", "--bare", origin);
  for (const folder of [shop, clone]) {
    git(directory.path, "clone", "--quiet", origin, folder);
    const hook = join(folder, ".git/hooks/pre-commit");
    writeFileSync(hook, `#!/bin/sh\nexec ${commandLine(["mcp", "--hook", "pre-commit"])}\n`);
    chmodSync(hook, 0o755);
  }
});

afterEach(async () => {
  for (const session of ["ann", "ben", "cy"])
    await holdfast(["release", "--as", `agent ${session}`], cluster.urls);
});

afterAll(async () => {
  await cluster.destroy();
  directory.remove();
});

const author = ["-c", "user.name=x", "-c", "user.email=x@example.com", "-c", "init.defaultBranch=main"];

function git(folder: string, ...args: readonly string[]): string {
  return execFileSync("git", [...author, ...args], { cwd: folder, encoding: "utf8", stdio: "pipe" });
}

interface HookOptions {
  readonly words?: readonly string[];
  readonly endpoints?: readonly string[];
}

/** Runs the hook with the event on stdin, as an agent does. */
async function runHook(
  folder: string,
  event: object | string,
  { words: args = [], endpoints = cluster.urls }: HookOptions = {},
): Promise<CliResult> {
  const environment = { ...noAgent, HOLDFAST_ENDPOINTS: endpoints.join() };
  const running = start(["mcp", "--hook", ...args], { cwd: folder, environment });
  running.child.stdin?.end(typeof event === "string" ? event : JSON.stringify(event));
  return running.ended;
}

/** Returns a Claude Code edit event. */
function editOf(session: string, folder: string, path: string): object {
  const call = { tool_name: "Edit", tool_input: { file_path: path, old_string: "a", new_string: "b" } };
  return { session_id: session, cwd: folder, hook_event_name: "PreToolUse", ...call };
}

function edit(session: string, folder: string, path: string, options?: HookOptions): Promise<CliResult> {
  return runHook(folder, editOf(session, folder, path), options);
}

function finish(session: string): Promise<CliResult> {
  return runHook(shop, { session_id: session, cwd: shop, hook_event_name: "Stop", stop_hook_active: false });
}

/** Returns the lock name that ends with `path`. */
async function lockOf(path: string): Promise<string> {
  const { stdout } = await holdfast(["ls", "-o", "ndjson"], cluster.urls);
  const locks = stdout
    .trim()
    .split("\n")
    .map((line) => (JSON.parse(line) as LockView).lock);
  return locks.find((lock) => lock.endsWith(path)) ?? "";
}

/** Commits all changes. `session` identifies the agent whose shell runs git. */
function commit(folder: string, { session = "", endpoints = cluster.urls } = {}): Promise<CliResult> {
  const environment = { ...noAgent, CLAUDE_CODE_SESSION_ID: session, HOLDFAST_ENDPOINTS: endpoints.join() };
  const args = [...author, "commit", "--quiet", "--all", "--message", "change"];
  return startFile("git", args, { cwd: folder, environment }).ended;
}

const allowed = { code: 0, stdout: "", stderr: "" };

describe("two agents with clones of one repository", () => {
  it("cannot edit the same file: the second agent sees the holder and must wait", async () => {
    expect(await edit("ann", shop, join(shop, "src/a.ts"))).toMatchObject(allowed);
    expect(await edit("ann", shop, join(shop, "src/a.ts"))).toMatchObject(allowed);
    const rejected = await edit("ben", clone, join(clone, "src/a.ts"));
    expect(rejected).toMatchObject({ code: 2, stdout: "" });
    expect(rejected.stderr).toMatch(/^The lock on src\/a\.ts is NOT yours, so this edit was blocked\.$/m);
    expect(rejected.stderr).toMatch(
      /^- "agent ann of .+ in \/.+" has held "src\/a\.ts" for \d+s: "edits it"$/m,
    );
    expect(await edit("ben", clone, join(clone, "src/b.ts"))).toMatchObject(allowed);

    expect(await finish("ann")).toMatchObject(allowed);

    expect(await edit("ben", clone, join(clone, "src/a.ts"))).toMatchObject(allowed);
  });

  it("race to edit one file, and exactly one wins", async () => {
    const both = await Promise.all([
      edit("ann", shop, join(shop, "src/a.ts")),
      edit("ben", clone, join(clone, "src/a.ts")),
    ]);

    expect(both.map(({ code }) => code).toSorted()).toEqual([0, 2]);
  });

  it("lock every edited file when several edits run concurrently", async () => {
    const paths = ["src/a.ts", "src/b.ts", "src/api/c.ts", "d.ts", "src/api/e.ts"];

    const edits = await Promise.all(paths.map((path) => edit("ann", shop, join(shop, path))));

    for (const one of edits) expect(one).toMatchObject(allowed);
    for (const path of paths) expect(await edit("ben", clone, join(clone, path))).toMatchObject({ code: 2 });
  });
});

describe("the edit hook", () => {
  const second = async (path: string, folder = clone) => (await edit("ben", folder, path)).code;

  it("identifies a file regardless of the path used to reach it", async () => {
    mkdirSync(join(clone, "src"), { recursive: true });
    symlinkSync(clone, join(directory.path, "link"));
    git(clone, "commit", "--quiet", "--allow-empty", "--message", "begin");
    git(clone, "worktree", "add", "--quiet", join(directory.path, "tree"));
    await edit("ann", shop, "src/a.ts");

    expect(await second("src/a.ts")).toBe(2);
    expect(await second("a.ts", join(clone, "src"))).toBe(2);
    expect(await second("./src/new/../a.ts")).toBe(2);
    expect(await second(join(directory.path, "link/src/a.ts"))).toBe(2);
    expect(await second("src/a.ts", join(directory.path, "link"))).toBe(2);
    expect(await second(join(directory.path, "tree/src/a.ts"))).toBe(2);
    expect(await second(join(clone, "src/a.ts"), directory.path)).toBe(2);
  });

  it("locks files with unusual names, even before they exist", async () => {
    const names = [
      "new/folder/a.ts",
      "a b 'c' \"d\".ts",
      "ä.ts",
      "a*.ts",
      "a.ts:12",
      " a",
      "@x/y.ts",
      "$(id).ts",
    ];
    // This is the VS Code event format.
    const call = { tool_name: "editFiles", tool_input: { files: names } };
    const event = { session_id: "ann", cwd: shop, hook_event_name: "PreToolUse", ...call };
    expect(await runHook(shop, event)).toMatchObject(allowed);

    const codes = await Promise.all(names.map((name) => second(join(clone, name))));

    expect(codes).toEqual(names.map(() => 2));
  });

  it("locks every file in a large Codex patch, or none", async () => {
    const files = Array.from({ length: 40 }, (_, i) => `many/p${i}/src/f.ts`);
    const command = files.map((file) => `*** Update File: ${file}\n@@\n-a\n+b\n`).join("");
    const patch = (session: string, folder: string) => {
      const call = { tool_name: "apply_patch", tool_input: { command } };
      return runHook(folder, { session_id: session, cwd: folder, hook_event_name: "PreToolUse", ...call });
    };

    await edit("ben", clone, "many/p7/src/f.ts");
    expect(await patch("ann", shop)).toMatchObject({ code: 2 });
    // The rejected edit leaves no locks behind.
    expect(await edit("cy", clone, "many/p6/src/f.ts")).toMatchObject(allowed);
    await Promise.all([finish("ben"), finish("cy")]);

    expect(await patch("ann", shop)).toMatchObject(allowed);
    expect(await second("many/p39/src/f.ts")).toBe(2);
  });

  it("locks a git-ignored file only within its own clone", async () => {
    for (const folder of [shop, clone]) writeFileSync(join(folder, ".git/info/exclude"), ".env\n");
    await edit("ann", shop, ".env");

    expect(await Promise.all([edit("ben", clone, ".env"), edit("cy", shop, ".env")])).toMatchObject([
      allowed,
      { code: 2 },
    ]);
  });

  it("shares locks between unrelated repositories that use the same --prefix", async () => {
    const args = ["--prefix", "shop"];
    const other = join(directory.path, "other");
    git(directory.path, "init", "--quiet", other);
    await edit("ann", shop, join(shop, "a.ts"), { words: args });

    expect(await edit("ben", other, join(other, "a.ts"), { words: args })).toMatchObject({ code: 2 });
    expect(await edit("ben", clone, join(clone, "a.ts"))).toMatchObject(allowed);
  });

  it("does not lock a file outside any repository", async () => {
    const path = join(directory.path, "notes.txt");

    expect(await edit("ann", shop, path)).toMatchObject(allowed);
    expect(await edit("ben", clone, path)).toMatchObject(allowed);
  });
});

describe("an agent that uses both the hook and the MCP tools", () => {
  const call = (session: string, agent?: string) =>
    runHook(shop, {
      session_id: session,
      cwd: shop,
      hook_event_name: "PreToolUse",
      tool_name: "mcp__holdfast__take_lock",
      tool_input: { path: "src", why: "tidy up", ...(agent === undefined ? {} : { agent }) },
    });

  it("is instructed to use the same agent name for the hook and the tools", async () => {
    const rejected = await call("ann");

    expect(rejected).toMatchObject({ code: 2, stdout: "" });
    expect(rejected.stderr).toMatch(/^Call this tool again with `agent`: "ann", /);
    expect(await call("ann", "somebody")).toMatchObject({ code: 2 });
    expect(await call("ann", "ann")).toMatchObject(allowed);
  });

  it("can edit and commit its locked files, while other agents cannot", async () => {
    const tools = await startAgent({ name: "claude", folder: shop, endpoints: cluster.urls });
    const given = { path: "src", why: "tidy up", agent: "ann" };
    expect((await tools.call("take_lock", given)).fields).toMatchObject({ state: "yours" });

    expect(await edit("ann", shop, join(shop, "src/a.ts"))).toMatchObject(allowed);
    const rejected = await edit("ben", clone, join(clone, "src/a.ts"));
    expect(rejected).toMatchObject({ code: 2 });
    expect(rejected.stderr).toMatch(/^- "ann" of "claude .+" has held "src" for \d+s: "tidy up"$/m);
    for (const folder of [shop, clone]) {
      mkdirSync(join(folder, "src"), { recursive: true });
      writeFileSync(join(folder, "src/a.ts"), "");
      git(folder, "add", "--all");
    }
    expect(await commit(clone)).toMatchObject({ code: 1 });
    expect(await commit(shop, { session: "ben" })).toMatchObject({ code: 1 });
    expect(await commit(shop)).toMatchObject(allowed);
    writeFileSync(join(shop, "src/a.ts"), "1");
    expect(await commit(shop, { session: "ann" })).toMatchObject(allowed);
    await tools.call("release_lock", given);
    expect(await edit("ben", clone, join(clone, "src/a.ts"))).toMatchObject(allowed);
    expect(await edit("ann", shop, join(shop, "src/a.ts"))).toMatchObject({ code: 2 });
    await tools.close();
  });

  it("lets its subagents edit its own locked files, but not each other's", async () => {
    const tools = await startAgent({ name: "claude", folder: shop, endpoints: cluster.urls });
    const nameOf = async (id: string) => {
      const event = { ...editOf("ann", shop, ""), agent_id: id, tool_name: "mcp__holdfast__take_lock" };
      return /`agent`: "(.*?)"/.exec((await runHook(shop, event)).stderr)?.[1];
    };
    const editAs = (id: string, path: string) =>
      runHook(shop, { ...editOf("ann", shop, path), agent_id: id });
    const take = async (agent: unknown, path: string) =>
      (await tools.call("take_lock", { path, why: "x", agent })).fields["state"];
    const [one, two] = await Promise.all([nameOf("1"), nameOf("2"), edit("ann", shop, "a.ts")]);

    expect([await take(one, "src"), await take(two, "src"), await take(two, "a.ts")]).toEqual([
      "yours",
      "refused",
      "yours",
    ]);
    const edits = await Promise.all([editAs("1", "src/b.ts"), editAs("2", "src/b.ts"), editAs("2", "a.ts")]);
    expect(edits.map(({ code }) => code)).toEqual([0, 2, 0]);
    await tools.close();
  });

  it("does not need to lock a file that it has already edited", async () => {
    const tools = await startAgent({ name: "claude", folder: shop, endpoints: cluster.urls });
    const callTool = (tool: string, path: string, agent: string) =>
      tools.call(tool, { path, why: "x", agent });
    await edit("ann", shop, join(shop, "src/a.ts"));
    await edit("ben", clone, join(clone, "src/b.ts"));

    for (const tool of ["take_lock", "wait_for_lock"]) {
      expect((await callTool(tool, "src/a.ts", "ann")).text).toMatch(
        /^You already hold the lock on src\/a\.ts, because you edited/,
      );
      expect((await callTool(tool, "src", "ann")).text).toMatch(
        /^The lock on all of src is NOT yours, .*: src\/a\.ts\. /,
      );
    }
    expect((await callTool("take_lock", "src/a.ts", "ben")).text).toMatch(
      /^- "agent ann of .+" has held "src\/a\.ts"/m,
    );
    await tools.close();
  });
});

describe("the pre-commit hook", () => {
  const names = ["a b.txt", 'it\'s "q".txt', "ümläut/ä.txt", "old name.txt", "gone.txt"] as const;

  /** Commit these files in both clones, so that each test starts with a clean work tree. */
  beforeEach(() => {
    for (const folder of [shop, clone]) {
      mkdirSync(join(folder, "ümläut"), { recursive: true });
      for (const name of names) writeFileSync(join(folder, name), "1\n");
      git(folder, "add", "--all");
      git(folder, "commit", "--quiet", "--no-verify", "--allow-empty", "--message", "begin");
    }
  });

  it("blocks commits that touch another agent's locked files until that agent finishes", async () => {
    for (const name of names) await edit("ann", shop, join(shop, name));
    const [first, second, third, renamed, deleted] = names;
    for (const name of [first, second, third]) writeFileSync(join(clone, name), "2\n");
    git(clone, "mv", renamed, "new name.txt");
    git(clone, "rm", "--quiet", deleted);

    const rejected = await commit(clone);
    expect(rejected.code).toBe(1);
    expect(rejected.stderr).toMatch(/^holdfast: this commit includes files locked by others:$/m);
    for (const name of names) expect(rejected.stderr).toContain(`" has held ${JSON.stringify(name)} for `);
    expect(await commit(clone, { session: "ben" })).toMatchObject({ code: 1 });

    await finish("ann");
    expect(await commit(clone)).toMatchObject(allowed);
  });

  it("allows a commit by the agent holding the locks, or by the user in that agent's clone", async () => {
    await edit("ann", shop, join(shop, "a b.txt"));
    writeFileSync(join(shop, "a b.txt"), "2\n");

    expect(await commit(shop, { session: "ben" })).toMatchObject({ code: 1 });
    expect(await commit(shop, { session: "ann" })).toMatchObject(allowed);
    writeFileSync(join(shop, "a b.txt"), "3\n");
    expect(await commit(shop)).toMatchObject(allowed);
  });

  it("allows a commit from a command that holds the lock through `holdfast run`", async () => {
    await edit("ann", shop, join(shop, "a b.txt"));
    const repository = (await lockOf("/a b.txt")).replace(/\/a b\.txt$/, "");
    await finish("ann");
    const script = `echo 2 > 'a b.txt'; git ${author.map((word) => `'${word}'`).join(" ")} commit -qam x`;
    const environment = { ...noAgent, HOLDFAST_ENDPOINTS: cluster.urls.join() };
    const done = join(cluster.directory, "edit-was-tried");
    const running = start(
      ["run", repository, "--", "sh", "-c", `${script}; until [ -e '${done}' ]; do sleep 0.05; done`],
      {
        cwd: clone,
        environment,
      },
    );
    await eventually(
      async () => git(clone, "log", "-1", "--format=%s") === "x\n",
      () => `nothing was committed: ${running.stderr()}`,
    );

    expect(await edit("ann", shop, join(shop, "a b.txt"))).toMatchObject({ code: 2 });
    writeFileSync(done, "");
    expect(await running.ended).toMatchObject(allowed);
  });

  it("allows a commit of unlocked files", async () => {
    await edit("ann", shop, join(shop, "a b.txt"));
    writeFileSync(join(clone, "gone.txt"), "2\n");

    expect(await commit(clone)).toMatchObject(allowed);
  });

  it("allows a merge commit that brings in files still locked by their author", async () => {
    const third = join(directory.path, "third");
    git(shop, "push", "--quiet", "--force", "origin", "HEAD:main");
    git(directory.path, "clone", "--quiet", "--branch", "main", join(directory.path, "origin.git"), third);
    writeFileSync(join(third, ".git/hooks/pre-commit"), readFileSync(join(shop, ".git/hooks/pre-commit")), {
      mode: 0o755,
    });
    for (const name of ["a b.txt", "gone.txt"]) writeFileSync(join(shop, name), "of ann\n");
    git(shop, "commit", "--quiet", "--no-verify", "--all", "--message", "of ann");
    git(shop, "push", "--quiet", "origin", "HEAD:main");
    await edit("ann", shop, join(shop, "gone.txt"));
    writeFileSync(join(third, "a b.txt"), "of ben\n");
    git(third, "commit", "--quiet", "--no-verify", "--all", "--message", "of ben");
    expect(() => git(third, "pull", "--quiet", "--no-rebase")).toThrow();
    expect(git(third, "diff", "--name-only", "--diff-filter=U")).toBe("a b.txt\n");
    writeFileSync(join(third, "a b.txt"), "of both\n");

    expect(await commit(third)).toMatchObject(allowed);
  });

  it("blocks the commit if the cluster rejects the check", async () => {
    const stub = await createStub(() => ({
      status: 403,
      body: { code: "forbidden", detail: "No permission." },
    }));
    onTestFinished(() => stub.close());
    writeFileSync(join(clone, "gone.txt"), "2\n");

    const { code, stderr } = await commit(clone, { endpoints: [stub.origin] });

    expect(code).toBe(1);
    expect(stderr).toMatch(/could not check the locks on the staged files: No permission\.[^]*--no-verify/);
  });

  it("blocks the commit if the cluster is unreachable", async () => {
    writeFileSync(join(clone, "gone.txt"), "2\n");

    const { code, stderr } = await commit(clone, { endpoints: ["http://127.0.0.1:1"] });

    expect(code).toBe(1);
    expect(stderr).toContain("--no-verify");
  });
});

describe("the edit hook, when rejecting edits", () => {
  it("blocks a folder with a revoked lock while the former holder may still be working", async () => {
    const args = ["--prefix", "revoked"];
    await holdfast(["acquire", "revoked/src", "--ttl", "10m"], cluster.urls);
    await holdfast(["revoke", "revoked/src", "--reason", "hangs"], cluster.urls);

    const { code, stderr } = await edit("ann", shop, "src/a.ts", { words: args });

    expect(code).toBe(2);
    expect(stderr).toMatch(/^src\/a\.ts could not be locked.*\n.*The directory becomes available in \d/);
  });

  it("blocks an edit of a folder that contains another agent's locked file, but allows it if all locks are the agent's own", async () => {
    await Promise.all([
      edit("ann", shop, "own/a.ts"),
      edit("ann", shop, "both/a.ts"),
      edit("ben", clone, "both/b.ts"),
    ]);

    expect(await Promise.all([edit("ann", shop, "own"), edit("ann", shop, "both")])).toMatchObject([
      allowed,
      { code: 2 },
    ]);
  });

  it("blocks a file whose path is not a valid lock name", async () => {
    expect(await edit("ann", shop, "a\\b.ts")).toMatchObject({
      code: 2,
      stderr: expect.stringContaining("cannot be locked"),
    });
  });

  /**
   * Starts a stub node that opens sessions, responds to claim requests with `claim`, and drops every other
   * request.
   */
  async function nodeThatResponds(claim: StubResponse): Promise<HookOptions> {
    const stub = await createStub(({ url }) =>
      url === "/v1/sessions" ? { status: 200 } : url === "/v1/claims" ? claim : "hang-up",
    );
    onTestFinished(() => stub.close());
    return { endpoints: [stub.origin], words: ["--timeout", "1s"] };
  }

  it("blocks an edit once the cluster has rejected its lock request, even if the cluster then becomes unreachable", async () => {
    const rejections = { forbidden: 403, quota: 429, overloaded: 503, locked: 423 };

    const edits = Object.entries(rejections).map(async ([code, status]) =>
      edit("ann", shop, "a.ts", await nodeThatResponds({ status, body: { status, code, detail: code } })),
    );

    expect(await Promise.all(edits)).toMatchObject(edits.map(() => ({ code: 2, stdout: "" })));
  });
});

describe("the edit hook, when it cannot check an edit", () => {
  const blocked = { code: 2, stdout: "" };

  it("blocks it if the cluster is unreachable", async () => {
    expect(await edit("ann", shop, "a.ts", { endpoints: ["http://127.0.0.1:1"] })).toMatchObject(blocked);
  });

  it.each(["--tll=1m", "--ttl=soon", "--max-hold=1m"])(
    "blocks it for %s, but lets the agent stop",
    async (flag) => {
      const stop = { session_id: "ann", hook_event_name: "Stop" };

      expect(
        await Promise.all([
          edit("ann", shop, "a.ts", { words: [flag] }),
          runHook(shop, stop, { words: [flag] }),
        ]),
      ).toMatchObject([blocked, { code: 64 }]);
    },
  );

  it("blocks it if the event is truncated, or names no session or no file", async () => {
    const event = editOf("ann", shop, "a.ts");
    const events = [
      JSON.stringify(event).slice(0, -1),
      { ...event, session_id: "" },
      { ...event, tool_input: {} },
    ];

    expect(await Promise.all(events.map((one) => runHook(shop, one)))).toMatchObject(
      events.map(() => blocked),
    );
  });

  it.each(["the cluster", "git", "stdin"])(
    "blocks it before the agent's timeout if %s hangs",
    async (what) => {
      const silent = createServer(() => {});
      await once(silent.listen(0, "127.0.0.1"), "listening");
      onTestFinished(() => silent.close().closeAllConnections());
      const programs = mkdtempSync(join(directory.path, "bin-"));
      if (what === "git")
        writeFileSync(join(programs, "git"), "#!/bin/sh\nexec sleep 3600\n", { mode: 0o755 });
      // The process appears to have used up most of its time.
      writeFileSync(join(programs, "late.cjs"), "process.uptime = () => 19.7;");
      const environment = {
        HOLDFAST_ENDPOINTS: `http://127.0.0.1:${(silent.address() as AddressInfo).port}`,
        NODE_OPTIONS: `--require "${join(programs, "late.cjs")}"`,
        PATH: `${programs}:${process.env["PATH"]}`,
      };

      const running = start(["mcp", "--hook", "--timeout", "1h"], { cwd: shop, environment });
      running.child.stdin?.write(what === "stdin" ? "{" : JSON.stringify(editOf("ann", shop, "a.ts")));

      expect(await running.ended).toMatchObject(blocked);
    },
  );
});

it("the edit hook responds without waiting for stdin to close", async () => {
  const running = start(["mcp", "--hook"], {
    cwd: shop,
    environment: { HOLDFAST_ENDPOINTS: cluster.urls.join() },
  });
  running.child.stdin?.write(`${JSON.stringify(editOf("ann", shop, "a.ts"))}\n`);

  expect(await running.ended).toMatchObject(allowed);
});

describe("an agent's edit locks", () => {
  const first = join(shop, "src/a.ts");
  const second = join(clone, "src/a.ts");

  it("expire after the TTL, but the agent can still continue after a long pause", async () => {
    // This test needs a name that no other test uses. A named holder keeps the longest TTL that it has ever
    // had.
    await edit("dan", shop, first, { words: ["--ttl", "6s"] });
    expect(await edit("ben", clone, second)).toMatchObject({ code: 2 });

    const isUnlocked = async () => (await edit("ben", clone, second)).code === 0;
    await eventually(isUnlocked, () => "the lock did not expire");

    expect(await edit("dan", shop, first)).toMatchObject({ code: 2 });
    expect(await edit("dan", shop, join(shop, "src/b.ts"))).toMatchObject(allowed);
  });

  it("can be revoked by an operator, and the agent is notified once", async () => {
    await edit("ann", shop, first);
    await holdfast(["revoke", await lockOf("/src/a.ts"), "--reason", "hotfix first"], cluster.urls);

    const notified = await edit("ann", shop, first);
    expect(notified).toMatchObject({ code: 2, stdout: "" });
    expect(notified.stderr).toMatch(/^An operator revoked your locks: "hotfix first"\. /);
    // Once the agent knows about the revocation, other agents need not wait for its lease to expire.
    expect(await edit("ben", clone, second)).toMatchObject(allowed);
    await finish("ben");
    expect(await edit("ann", shop, first)).toMatchObject(allowed);
  });

  it("end when the agent's session is killed, and the agent is notified once", async () => {
    await edit("ann", shop, first);
    const { stdout } = await holdfast(["show", await lockOf("/src/a.ts"), "-o", "json"], cluster.urls);
    const { holders } = JSON.parse(stdout) as LockView;
    await holdfast(["session", "kill", holders[0]?.sessionRef ?? "", "--reason", "it hangs"], cluster.urls);

    expect((await edit("ann", shop, first)).stderr).toMatch(/^An operator revoked your locks: "it hangs"\. /);
    expect(await edit("ann", shop, first)).toMatchObject(allowed);
  });

  it("stay consistent if the hook is killed at any point", async () => {
    for (const ms of [100, 150, 175, 200, 225, 250]) {
      const environment = { ...noAgent, HOLDFAST_ENDPOINTS: cluster.urls.join() };
      const running = start(["mcp", "--hook"], { cwd: shop, environment });
      running.child.stdin?.end(JSON.stringify(editOf("ann", shop, first)));
      await pause(ms);
      running.child.kill("SIGKILL");
      await running.ended;
    }

    expect(await edit("ann", shop, first)).toMatchObject(allowed);
    expect(await edit("ben", clone, second)).toMatchObject({ code: 2 });
    await finish("ann");
    expect(await edit("ben", clone, second)).toMatchObject(allowed);
  });
});

describe("the edit hook with a three-node cluster", () => {
  it("keeps its locks when the leader is killed, and blocks edits once quorum is lost", async () => {
    const three = await Cluster.start({ inProcess: true });
    const options = { endpoints: three.urls };
    const leader = await three.leaderToKill();
    await edit("ann", shop, join(shop, "src/a.ts"), options);

    await leader.kill();

    expect(await edit("ben", clone, join(clone, "src/a.ts"), options)).toMatchObject({ code: 2 });
    await three.leader();
    expect(await edit("ben", clone, join(clone, "src/a.ts"), options)).toMatchObject({ code: 2 });
    expect(await edit("ann", shop, join(shop, "src/a.ts"), options)).toMatchObject(allowed);

    await three.node("n2").stop();
    const brief = { ...options, words: ["--timeout", "1s"] };
    expect(await edit("ben", clone, join(clone, "src/a.ts"), brief)).toMatchObject({ code: 2, stdout: "" });
    await three.destroy();
  });
});

it("the hook reads an event that starts with a byte order mark", async () => {
  const { code } = await runHook(shop, `\ufeff${JSON.stringify(editOf("ann", shop, "marked.txt"))}`);

  expect([code, await lockOf("marked.txt")]).toEqual([0, expect.stringContaining("marked.txt")]);
});
