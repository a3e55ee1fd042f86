/**
 * Lock names for files and folders must be the same for all agents of a repository, wherever their clones
 * are.
 */
import { appendFileSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import { afterAll, describe, expect, it } from "vitest";
import { createResourceResolver, ResourceResolver } from "../../../src/cli/mcp/lock-names.ts";
import { resolveSshHost } from "../../../src/cli/mcp/remote-host.ts";
import { remoteName, repositoryNameOf, repositoryRootOf } from "../../../src/cli/mcp/repository.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { makeClone } from "./agent.ts";

const directory = temporaryDirectory();
const root = makeClone(join(directory.path, "shop"), "git@example.com:team/shop.git");
const local = `${hostname().toLowerCase()}${directory.path}`;

afterAll(() => directory.remove());

describe("a repository's name", () => {
  it.each([
    "git@example.com:team/shop.git",
    "example.com:team/shop",
    "https://example.com/team/shop",
    "https://user:secret@Example.com:8443/Team/shop.git/",
    "ssh://git@example.com:2222/team/shop.git",
    "git://example.com/team/shop",
  ])("is derived from its remote URL in any notation: %s", (url) => {
    expect(remoteName(url)).toBe("example.com/team/shop");
  });

  it.each(["/srv/git/shop", "../shop", "file:///srv/git/shop", "C:\\git\\shop"])(
    "is not derived from the local path %s",
    (url) => {
      expect(remoteName(url)).toBeUndefined();
    },
  );

  it("is inherited from the source repository if the clone is local", () => {
    const clone = makeClone(join(directory.path, "clone"), "../shop");

    expect(repositoryNameOf(clone)).toBe("example.com/team/shop");
  });

  it("is the same in a worktree", () => {
    const tree = join(directory.path, "tree");
    const own = join(root, ".git/worktrees/tree");
    mkdirSync(tree);
    mkdirSync(own, { recursive: true });
    writeFileSync(join(tree, ".git"), `gitdir: ${own}\n`);
    writeFileSync(join(own, "commondir"), "../..\n");

    expect(repositoryRootOf(tree)).toBe(tree);
    expect(repositoryNameOf(tree)).toBe("example.com/team/shop");
  });

  it("uses the real SSH host name, not a user's alias", () => {
    const home = join(directory.path, "home");
    mkdirSync(join(home, ".ssh/more"), { recursive: true });
    writeFileSync(
      join(home, ".ssh/config"),
      `Include more/*
Host * !github.com-work !github.com-home !acme !git.acme.com
  HostName wrong.example
Match host github.com-work exec true
  HostName wrong.example
Host github.com-home github.com-w?rk
  User git
  HostName=github.com
Host acme git.acme.com
  HostName "git.internal"
`,
    );
    writeFileSync(join(home, ".ssh/more/one"), "host work.example.com\n  hostname ssh.github.com\n");

    for (const host of ["github.com-work", "GitHub.com-home", "work.example.com"])
      expect(resolveSshHost(host, home)).toBe("github.com");
    expect(resolveSshHost("acme", home)).toBe("git.internal");
    // Other users reach these hosts without any SSH configuration.
    expect(resolveSshHost("git.acme.com", home)).toBe("git.acme.com");
    expect(resolveSshHost("ssh.github.com", home)).toBe("github.com");
    expect(resolveSshHost("github.com-work", directory.path)).toBe("github.com-work");
  });

  it("expands git's insteadOf abbreviations", () => {
    const short = makeClone(join(directory.path, "short"), "ex:team/shop.git");
    appendFileSync(join(short, ".git/config"), '[url "git@example.com:"]\n\tinsteadOf = ex:\n');

    expect(repositoryNameOf(short)).toBe("example.com/team/shop");
  });

  it("falls back to the host name and directory if there is no remote", () => {
    const alone = join(directory.path, "alone");
    mkdirSync(join(alone, ".git"), { recursive: true });
    writeFileSync(join(alone, ".git/config"), "[core]\n\tbare = false\n");
    const plain = join(directory.path, "plain");
    mkdirSync(plain);

    expect(repositoryNameOf(alone)).toBe(`${local}/alone`);
    expect(repositoryNameOf(makeClone(join(directory.path, "of-alone"), alone))).toBe(`${local}/alone`);
    expect(repositoryNameOf(plain)).toBe(`${local}/plain`);
  });

  it("is resolved without looping if two clones are each other's remote", () => {
    const one = makeClone(join(directory.path, "a"), "../b");
    makeClone(join(directory.path, "b"), "../a");

    expect(repositoryNameOf(one)).toMatch(/\/[ab]$/);
  });
});

describe("a file's lock name", () => {
  const from = (folder: string, given?: string) =>
    createResourceResolver({ folder, ...(given === undefined ? {} : { root: given }) });

  it("does not depend on the repository subdirectory in which the agent was started", () => {
    const link = join(directory.path, "link-to-root");
    symlinkSync(root, link);
    const api = join(root, "src/api");
    const started = [
      from(root),
      from(api),
      from(api, api),
      from(root, api),
      from("/", link),
      from(api, link),
    ];
    const paths = ["src/api/new.ts", "new.ts", "new.ts", "new.ts", "src/api/new.ts", "new.ts"];

    const name = "example.com/team/shop";
    for (const [i, resources] of started.entries())
      expect(resources.atPath(paths[i] ?? "")).toMatchObject({
        lock: `${name}/src/api/new.ts`,
        above: [name, `${name}/src`, `${name}/src/api`],
      });
  });

  it("is based on the file's full path on the host when outside a git repository", () => {
    const outer = join(directory.path, "no-git");
    const inner = join(outer, "src");
    mkdirSync(inner, { recursive: true });

    const file = from(inner).atPath("a.ts");

    expect(file).toEqual({ ...from(outer).atPath("src/a.ts"), shown: "a.ts" });
    expect(file.above).toContain(from(outer).atPath(".").lock);
    expect(file.above).toContain(hostname().toLowerCase());
  });

  it("is the same in all worktrees and clones, regardless of where the server was started", () => {
    const main = makeClone(join(directory.path, "main"), "git@example.com:team/main.git");
    const tree = join(main, ".worktrees/one");
    const own = join(main, ".git/worktrees/one");
    mkdirSync(join(tree, "src"), { recursive: true });
    mkdirSync(own, { recursive: true });
    writeFileSync(join(tree, ".git"), `gitdir: ${own}\n`);
    writeFileSync(join(own, "commondir"), "../..\n");
    const clone = makeClone(join(directory.path, "main-2"), "https://example.com/team/main");

    const file = from(main).atPath("src/new.ts");

    for (const started of [main, tree, clone])
      for (const checkout of [main, tree, clone])
        expect(from(started).atPath(join(checkout, "src/new.ts"))).toEqual(file);
    expect(from(main).atPath(".worktrees/one").lock).toBe("example.com/team/main");
  });

  it("cannot be resolved if the file is outside the MCP server's repository", () => {
    const nested = makeClone(join(root, "vendor/lib"), "git@example.com:team/lib.git");

    expect(() => from(directory.path).atPath(join(root, "src/new.ts"))).toThrow(
      `is in the repository ${root}`,
    );
    expect(() => from(nested).atPath("../../src/new.ts")).toThrow(`is in the repository ${root}`);
    expect(() => from(root).atPath("vendor/lib/new.ts")).toThrow(`is in the repository ${nested}`);
  });
});

describe("the `path` argument", () => {
  const resources = new ResourceResolver({ root, prefix: "shop", folder: root });

  it.each(["src/api", "./src/api/", "src//x/../api", join(root, "src/api")])(
    "%s is normalized and nested under its parent folders",
    (path) => {
      expect(resources.atPath(path)).toEqual({
        shown: "src/api",
        lock: "shop/src/api",
        above: ["shop", "shop/src"],
      });
    },
  );

  it("is relative to the agent's working directory when the agent works inside the repository", () => {
    const below = new ResourceResolver({ root, prefix: "shop", folder: join(root, "src") });
    const elsewhere = new ResourceResolver({ root, prefix: "shop", folder: "/" });

    expect(below.atPath("api/new.ts").lock).toBe("shop/src/api/new.ts");
    expect(below.atPath("../README.md").lock).toBe("shop/README.md");
    expect(elsewhere.atPath("README.md").lock).toBe("shop/README.md");
  });

  it("may point into the repository through a symlink", () => {
    const link = join(directory.path, "link");
    symlinkSync(root, link);

    expect(resources.atPath(join(link, "src/new.ts")).lock).toBe("shop/src/new.ts");
  });

  it.each([
    " src/api/routes.ts\n",
    "`src/api/routes.ts`",
    '"src/api/routes.ts"',
    `file://${root}/src/api/routes.ts`,
    `file://${root}/src/api/routes.ts#L10`,
  ])("is extracted from %j", (path) => {
    expect(resources.atPath(path)).toEqual({
      shown: "src/api/routes.ts",
      lock: "shop/src/api/routes.ts",
      above: ["shop", "shop/src", "shop/src/api"],
    });
  });

  it.each([
    ["src/api/routes.ts:10", /Pass src\/api\/routes\.ts without :10/],
    ["src/api/routes.ts:10:5", /without :10:5/],
    ["src/api/routes.ts#L10-L20", /without #L10-L20/],
    ["@src/api/routes.ts", /Pass src\/api\/routes\.ts without the @/],
    ["src/a.ts, src/b.ts", /several files/],
    ["`src/a.ts` `src/b.ts`", /several files/],
    ["src/api src", /several files/],
    ["C:/shop/src/a.ts", /relative to the repository root/],
    ["https://example.com/a.ts", /relative to the repository root/],
    ["file://host/a.ts", /is not a local file/],
  ])("%j is rejected with a hint about the correct form", (path, text) => {
    expect(() => resources.atPath(path)).toThrow(text);
  });

  it.each(["docs/My notes.md", "app/[id]/page 2.tsx", "./@types/new.d.ts", "a:b.txt"])(
    "%j is accepted as a new file, with a warning that it does not exist",
    (path) => {
      expect(resources.atPath(path)).toMatchObject({
        lock: join("shop", path),
        warning: expect.stringContaining("does not exist yet"),
      });
    },
  );

  it("is taken literally if the file exists, however unusual its name", () => {
    for (const name of ["@scope", "notes:1", "a.b c.d"]) {
      mkdirSync(join(root, name));
      expect(resources.atPath(name).lock).toBe(`shop/${name}`);
    }
    expect(resources.atPath("@scope/new.ts").lock).toBe("shop/@scope/new.ts");
  });

  it("is normalized to the letter case of the existing file if git's core.ignorecase is set", () => {
    const either = makeClone(join(directory.path, "either"), "git@example.com:team/shop.git");
    const given = "SRC/Api/ROUTES.ts";
    expect(createResourceResolver({ folder: either }).atPath(given).shown).toBe(given);

    writeFileSync(join(either, ".git/config"), "[core]\n\tignorecase = true\n");
    expect(createResourceResolver({ folder: either }).atPath(given).shown).toBe("src/api/routes.ts");
    expect(createResourceResolver({ folder: either }).atPath("SRC/New.ts").shown).toBe("src/New.ts");
  });

  it("may refer to the whole repository", () => {
    expect(resources.atPath(".")).toEqual({ shown: "the whole repository", lock: "shop", above: [] });
  });

  it.each([
    ["", /empty/],
    ["src/**", /one file or directory/],
    ["../other/x.ts", /is outside /],
    ["/etc/hosts", /is outside /],
    ["a\nb", /control characters/],
    ["x".repeat(600), /512 bytes/],
  ])("%j is rejected with an explanation", (path, text) => {
    expect(() => resources.atPath(path)).toThrow(text);
  });
});

describe("the `name` argument", () => {
  const resources = new ResourceResolver({ root, prefix: "shop", folder: root });

  it("is used as the lock name unchanged", () => {
    expect(resources.named("db/migrations")).toEqual({
      shown: "db/migrations",
      lock: "db/migrations",
      above: [],
    });
  });

  it("has surrounding quotes and whitespace removed", () => {
    expect(resources.named(" `deploy` ").lock).toBe("deploy");
  });

  it("is accepted with a warning if it matches a folder", () => {
    expect(resources.named("src/api").warning).toMatch(/does not cover it/);
  });

  it("may look like a version number", () => {
    expect(resources.named("v1.2").lock).toBe("v1.2");
  });

  it.each(["src/api/routes.ts", "src/api/new.ts", "./src", "/src", "src/"])(
    "%s is rejected because it looks like a path",
    (name) => {
      expect(() => resources.named(name)).toThrow(/`path`/);
    },
  );
});
