/** Programs written against the Python and Go clients of release 0.3.0 still compile and run. */
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { startFile } from "../cli/process.ts";
import { hasPython, Program } from "../clients/python/python-program.ts";
import { Cluster } from "../support/cluster.ts";
import { root } from "../support/root.ts";
import { goEnvironment, goModule, goSkipReason } from "./go/go.ts";
import { goSurface, pythonSurface } from "./surfaces.ts";

const release = join(root, "test/compat/released/0810776a");

function missingFrom(surface: readonly string[], file: string): readonly string[] {
  const recorded = readFileSync(join(release, "clients", file), "utf8")
    .trim()
    .split("\n");
  expect(recorded.length).toBeGreaterThan(100);
  return recorded.filter((line) => !surface.includes(line));
}

let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start({ size: 1 });
});

afterAll(() => cluster.destroy());

describe.skipIf(!hasPython)("the Python client", () => {
  it("has every name and parameter of 0.3.0", () => {
    expect(missingFrom(pythonSurface(root), "python.txt")).toEqual([]);
  });

  it("runs the example of 0.3.0", async () => {
    const program = new Program([join(release, "programs/lock.py"), "0"], {
      HOLDFAST_ENDPOINTS: cluster.urls.join(),
    });

    expect(await program.ended, program.output).toBe(0);
    expect(program.output).toContain("fence");
  });
});

describe.skipIf(goSkipReason !== undefined)("the Go client", () => {
  it("has every declaration of 0.3.0", () => {
    expect(missingFrom(goSurface(root), "go.txt")).toEqual([]);
  });

  it("runs the example of 0.3.0", async () => {
    const cwd = join(cluster.directory, "go");
    mkdirSync(cwd);
    copyFileSync(join(release, "clients/nightly.go"), join(cwd, "main.go"));
    const requirement = `require example.com/holdfast v0.0.0\nreplace example.com/holdfast => ${goModule}\n`;
    writeFileSync(join(cwd, "go.mod"), `module nightly\ngo 1.21\n${requirement}`);
    const environment = { ...goEnvironment, HOLDFAST_ENDPOINTS: cluster.urls.join() };

    const result = await startFile("go", ["run", "."], { environment, cwd }).ended;

    expect(result).toMatchObject({ code: 0, stdout: expect.stringMatching(/^held, fence \d+/) });
  }, 600_000);
});
