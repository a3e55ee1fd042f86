/**
 * Tests the artifacts of `npm run release` the way users install them. The npm package is tested with common
 * package managers, several Node.js versions, Bun and Deno. The standalone archive is tested without Node.js
 * installed. The latest Node.js comes from the npm registry and older versions from conda-forge. All other
 * tools are official builds.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import {
  copyFileSync,
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { type CliResult, endAll, startFile } from "../cli/process.ts";
import { hasPython } from "../clients/python/python-program.ts";
import { ClientProxy } from "../conformance/proxy.ts";
import { copyClone, expectPackageRuns } from "../e2e/packed.ts";
import { startShortCluster } from "../e2e/run-harness.ts";
import type { Cluster } from "../support/cluster.ts";
import { freeBase } from "../support/ports.ts";
import { root } from "../support/root.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { until } from "../support/wait.ts";
import { javaSkipReason } from "./java/java.ts";
import { find } from "./programs.ts";

const canRelease =
  process.platform === "linux" && Reflect.get(process.config.variables, "node_shared") !== true;
const hasMicromamba = spawnSync("micromamba", ["--version"]).status === 0;
if (!canRelease)
  console.warn("Skipping the release tests: they need the official Linux build of Node.js from nodejs.org.");
if (!hasMicromamba) console.warn("Skipping the tests with other Node.js versions: micromamba was not found.");

/** Prints the intervals during which the process held the lock. */
const turns = `
import { createHoldfast } from "holdfast";
const holdfast = createHoldfast();
const turns: [from: number, to: number][] = [];
while (turns.length < 10)
  await holdfast.withLock("turns", async () => {
    const from = Date.now();
    await new Promise((resolve) => setTimeout(resolve, 20));
    turns.push([from, Date.now()]);
  });
await holdfast.close();
console.log(JSON.stringify(turns));
`;

describe.skipIf(!canRelease)("a release", () => {
  const temporary = temporaryDirectory();
  const release = join(temporary.path, "clone/release");
  let files: readonly string[];
  let cluster: Cluster;
  let warnings: readonly string[];

  beforeAll(async () => {
    cluster = await startShortCluster({ inProcess: true, size: 1 });
    copyClone(join(temporary.path, "clone"));
    const { status, stderr } = spawnSync("npm", ["run", "--silent", "release"], {
      cwd: join(temporary.path, "clone"),
      encoding: "utf8",
    });
    expect(status, stderr).toBe(0);
    warnings = stderr.match(/^warning: .*/gm) ?? [];
    files = readdirSync(release, { recursive: true, encoding: "utf8" })
      .filter((name) => name !== "charts")
      .sort();
  });

  afterAll(async () => {
    await endAll();
    await cluster.destroy();
    temporary.remove();
  });

  it("warns if the archive bundles a Node.js version that the manual advises against", () => {
    const isAdvised = /^v(2[2468]|[3-9][02468])\./.test(process.version);

    expect(warnings).toEqual(isAdvised ? [] : [expect.stringContaining(process.version)]);
  });

  it.each([
    ["amd64", "x64"],
    ["arm64", "arm64"],
  ])("is unpacked by the Dockerfile's command on %s", (architecture, nodeArchitecture) => {
    const folder = join(temporary.path, `image-${architecture}`);
    mkdirSync(join(folder, "release"), { recursive: true });
    mkdirSync(join(folder, "opt"));
    // Only the archive for the target architecture is valid.
    for (const name of ["x64", "arm64"]) {
      const path = join(folder, `release/holdfast-1-linux-${name}.tar.gz`);
      if (name !== nodeArchitecture) writeFileSync(path, "");
      else symlinkSync(join(release, files.find((file) => file.includes("-linux-")) ?? ""), path);
    }
    const dockerfile = readFileSync(join(root, "docs/deploy/containers/Dockerfile"), "utf8");
    const [, unpack = ""] = /^RUN ([^]*?)\n\n/m.exec(dockerfile) ?? [];

    const script = `dpkg() { echo ${architecture}; }\n${unpack.replace(/ \/(?=opt|release)/g, " ")}`;
    execFileSync("sh", ["-ec", script], { cwd: folder });

    expect(readdirSync(join(folder, "opt/holdfast/bin"))).toContain("holdfast");
    // The chart's hooks run this Node.js.
    expect(readdirSync(join(folder, "opt/holdfast/runtime"))).toContain("node");
  });

  it.skipIf(find("helm") === undefined)("includes a chart that renders like its sources", () => {
    const packed = join(release, files.find((name) => name.startsWith("chart-")) ?? "");
    const render = (chart: string) =>
      execFileSync("helm", ["template", "locks", chart], { encoding: "utf8" });

    expect(render(packed)).toBe(render(join(root, "docs/deploy/helm")));
  });

  it.skipIf(find("helm") === undefined)("includes the chart in a form that a repository can index", () => {
    const copy = join(temporary.path, "charts");
    cpSync(join(release, "charts"), copy, { recursive: true });

    execFileSync("helm", ["repo", "index", copy]);

    expect(readFileSync(join(copy, "index.yaml"), "utf8")).toContain("name: holdfast");
  });

  it("lists the archive's Node.js in the SBOM", () => {
    const path = join(release, files.find((name) => name.endsWith(".cdx.json")) ?? "");

    expect(JSON.parse(readFileSync(path, "utf8")).components).toContainEqual(
      expect.objectContaining({ name: "node", version: process.versions.node }),
    );
  });

  it("lists the checksum of every file in SHA256SUMS", () => {
    const sums = readFileSync(join(release, "SHA256SUMS"), "utf8").trim().split("\n");
    const others = files.filter((name) => name !== "SHA256SUMS");

    expect(others).toHaveLength(5 + (hasPython ? 2 : 0) + (javaSkipReason() === undefined ? 3 : 0));
    expect(sums).toEqual(
      others.map((name) => {
        const hash = createHash("sha256").update(readFileSync(join(release, name)));
        return `${hash.digest("hex")}  ${name}`;
      }),
    );
  });

  it("is byte-identical when rebuilt in another directory", () => {
    const clone = join(temporary.path, "second clone");
    copyClone(clone);

    const sums = execFileSync("npm", ["run", "--silent", "release"], { cwd: clone, encoding: "utf8" });

    expect(sums).toBe(readFileSync(join(release, "SHA256SUMS"), "utf8"));
  });

  it("installs from a git URL, in a project and globally", async () => {
    const repository = join(temporary.path, "repository");
    const folder = join(temporary.path, "user of git");
    copyClone(repository);
    const author = ["-c", "user.name=test", "-c", "user.email=test@example.com"];
    for (const args of [["init"], ["add", "."], [...author, "commit", "-m", "test"]])
      execFileSync("git", args, { cwd: repository, stdio: "pipe" });
    mkdirSync(folder);
    writeFileSync(join(folder, "package.json"), "{}");

    execFileSync("npm", ["install", "--silent", `git+${pathToFileURL(repository)}`], { cwd: folder });

    await expectPackageRuns(folder, process.execPath, cluster);

    const [, line = ""] =
      /`(npm install --global .*?)`/.exec(readFileSync(join(repository, "README.md"), "utf8")) ?? [];
    const prefix = join(temporary.path, "global");
    const script = `${line.replace("URL", pathToFileURL(repository).href)} --prefix "$0"`;
    execFileSync("sh", ["-ec", script, prefix], { cwd: folder, stdio: "pipe" });

    expect(execFileSync(join(prefix, "bin/holdfast"), ["--version"], { encoding: "utf8" })).toMatch(/^\d+\./);
  });

  it.skipIf(!hasMicromamba).each([
    { manager: "npm@10", program: "npm/bin/npm-cli.js", words: ["install"], version: "22" },
    { manager: "npm@12", program: "npm/bin/npm-cli.js", words: ["install"], version: "24" },
    { manager: "pnpm@12", program: "pnpm/bin/pnpm.mjs", words: ["add"], version: "24" },
    { manager: "yarn@1", program: "yarn/bin/yarn.js", words: ["add"], version: "22" },
  ])("installs with $manager without warnings, and runs on Node $version", async (one) => {
    const { tools, folder, file } = setUpProject(one.manager);
    const node = nodeOf(one.version);
    const program = join(tools, "node_modules", one.program);

    const added = await startFile(node, [program, ...one.words, file], { cwd: folder }).ended;

    // npm 12 also warns about local npm settings that are only there for older npm versions.
    const localConfigWarning = /^npm warn Unknown (user|env) config .*\n/gm;
    expect(added.code).toBe(0);
    expect(added.stderr.replace(localConfigWarning, "")).toBe("");
    expect(added.stdout).not.toMatch(/warn/i);
    await expectPackageRuns(folder, node, cluster);
  });

  it.each([
    { runtime: "bun", version: 1, run: [] },
    { runtime: "node", version: "latest", run: [] },
    {
      runtime: "deno",
      version: 2,
      run: ["run", "--allow-net", "--allow-env", "--allow-read", "--allow-sys", "--allow-run"],
    },
  ])("works with $runtime $version", async ({ runtime, version, run }) => {
    const { tools, folder, file } = setUpProject(`${runtime}@${version}`);
    execFileSync("npm", ["install", "--silent", file], { cwd: folder });

    const program = join(tools, "node_modules/.bin", runtime);
    await expectPackageRuns(folder, program, cluster, run);
    await expectMutualExclusion(folder, program, run);
  });

  it("connects over a WebSocket when an application bundles it with webpack", async () => {
    const { tools, folder, file } = setUpProject("webpack-cli@6");
    execFileSync("npm", ["install", "--silent", file], { cwd: folder });
    copyFileSync(join(root, "docs/examples/first-lock.ts"), join(folder, "close.mjs"));
    const args = ["--entry", "./close.mjs", "--target", "node", "--mode", "production"];
    execFileSync(join(tools, "node_modules/.bin/webpack"), args, { cwd: folder });
    const proxy = await ClientProxy.start(cluster.urls);
    onTestFinished(() => proxy.close());
    const first = proxy.response(/^HTTP/);
    const environment = { HOLDFAST_ENDPOINTS: cluster.urls.map((url) => proxy.urlOf(url)).join() };

    const result = await startFile(process.execPath, ["dist/main.js"], { cwd: folder, environment }).ended;

    expect(result).toMatchObject({ code: 0, stdout: expect.stringContaining("closed: 42") });
    expect(await first).toMatch(/^HTTP\/1.1 101/);
  });

  /**
   * Runs the README's first example unmodified (all runtimes support TypeScript), then checks mutual
   * exclusion between two processes.
   */
  async function expectMutualExclusion(
    folder: string,
    runtime: string,
    args: readonly string[],
  ): Promise<void> {
    const environment = { HOLDFAST_ENDPOINTS: cluster.urls.join() };
    const start = (file: string): Promise<CliResult> =>
      startFile(runtime, [...args, file], { cwd: folder, environment }).ended;
    copyFileSync(join(root, "docs/examples/first-lock.ts"), join(folder, "close.mts"));
    writeFileSync(join(folder, "turns.mts"), turns);

    expect(await start("close.mts")).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/^closing the month, fence \d+\nclosed: 42\n$/),
    });
    const results = await Promise.all([start("turns.mts"), start("turns.mts")]);
    const all: [number, number][] = results.flatMap(({ stdout }) => JSON.parse(stdout));
    const times = all.toSorted(([a], [b]) => a - b).flat();
    expect(times).toHaveLength(40);
    expect(times).toEqual(times.toSorted((a, b) => a - b));
  }

  /** Installs `program` from npm into one directory, and creates an empty project in another. */
  function setUpProject(program: string): {
    readonly tools: string;
    readonly folder: string;
    readonly file: string;
  } {
    const tools = join(temporary.path, `tools ${program}`);
    const folder = join(temporary.path, `user of ${program}`);
    mkdirSync(tools);
    mkdirSync(folder);
    writeFileSync(join(tools, "package.json"), "{}");
    writeFileSync(join(folder, "package.json"), '{"name":"user","version":"1.0.0","license":"MIT"}\n');
    execFileSync("npm", ["install", "--silent", program], { cwd: tools });
    return {
      tools,
      folder,
      file: join(release, files.find((name) => /^holdfast-.*\.tgz$/.test(name)) ?? ""),
    };
  }

  const environments = new Map<string, string>();

  function nodeOf(version: string): string {
    const known = environments.get(version);
    if (known !== undefined) return known;
    const directory = join(temporary.path, `node ${version}`);
    execFileSync("micromamba", [
      "create",
      "-y",
      "-q",
      "-p",
      directory,
      "-c",
      "conda-forge",
      `nodejs=${version}`,
    ]);
    const node = join(directory, "bin/node");
    environments.set(version, node);
    return node;
  }

  it("runs from the standalone archive without Node installed, even through a symlink", async () => {
    const directory = join(temporary.path, "a place");
    const bin = join(temporary.path, "bin");
    mkdirSync(directory);
    mkdirSync(bin);
    const archive = files.find((name) => name.includes("-linux-")) ?? "";
    execFileSync("tar", ["-xzf", join(release, archive), "-C", directory]);
    symlinkSync(join(directory, archive.replace(".tar.gz", ""), "bin/holdfast"), join(bin, "holdfast"));
    for (const name of ["sh", "readlink", "echo"]) symlinkSync(`/bin/${name}`, join(bin, name));
    const base = await freeBase();
    const environment = { PATH: bin, HOLDFAST_ENDPOINTS: `http://127.0.0.1:${base}` };
    const holdfast = (...args: string[]): Promise<CliResult> =>
      startFile(join(bin, "holdfast"), args, { environment }).ended;

    startFile(join(bin, "holdfast"), ["dev", "--port", `${base}`, "--data", join(directory, "data")], {
      environment,
    });
    await until(async () => (await holdfast("cluster", "status")).code === 0);

    expect(await holdfast("run", "x", "--", "echo", "mine")).toMatchObject({ code: 0, stdout: "mine\n" });
    // NODE_OPTIONS is meant for the child command. The required file does not exist, so the bundled Node.js
    // would fail if it used these options.
    const options = { ...environment, NODE_OPTIONS: "--require=./of-the-project.js" };
    const line = ["run", "x", "-c", "echo $NODE_OPTIONS"];
    expect(await startFile(join(bin, "holdfast"), line, { environment: options }).ended).toMatchObject({
      code: 0,
      stdout: "--require=./of-the-project.js\n",
    });
  });
});

it("a release build on macOS produces the npm package but no Linux archive", () => {
  const temporary = temporaryDirectory();
  const clone = join(temporary.path, "clone");
  copyClone(clone);
  const asMac = 'data:text/javascript,Object.defineProperty(process,"platform",{value:"darwin"})';
  execFileSync(process.execPath, ["--import", asMac, "release.mjs", "--no-java"], {
    cwd: clone,
    stdio: "ignore",
  });

  const files = readdirSync(join(clone, "release")).filter((name) => /^holdfast-.*gz$/.test(name));
  const tarball = join(clone, "release", files[0] ?? "");
  const manifest = execFileSync("tar", ["-xzOf", tarball, "package/package.json"], { encoding: "utf8" });
  temporary.remove();
  expect(files).toEqual([expect.stringMatching(/\.tgz$/)]);
  expect(JSON.parse(manifest)).not.toHaveProperty("dependencies");
});
