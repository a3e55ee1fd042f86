/** Programs and Helm values that were written against a release still work. */
import { copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { startFile } from "../cli/process.ts";
import { hasPython, Program } from "../clients/python/python-program.ts";
import { Cluster } from "../support/cluster.ts";
import { root } from "../support/root.ts";
import { goEnvironment, goModule, goSkipReason } from "./go/go.ts";
import { find } from "./programs.ts";
import { chartSurface, goSurface, pythonSurface } from "./surfaces.ts";

const released = join(root, "test/compat/released");

const releasesWith = (folder: string): readonly string[] =>
  readdirSync(released).filter((name) => existsSync(join(released, name, folder)));

function missingFrom(surface: readonly string[], release: string, file: string): readonly string[] {
  const recorded = readFileSync(join(released, release, file), "utf8")
    .trim()
    .split("\n");
  expect(recorded.length).toBeGreaterThan(file.startsWith("chart") ? 5 : 100);
  return recorded.filter((line) => !surface.includes(line));
}

let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start({ size: 1 });
});

afterAll(() => cluster.destroy());

describe.skipIf(!hasPython).each(releasesWith("clients"))("since %s, the Python client", (release) => {
  it("has every name and parameter of that release", () => {
    expect(missingFrom(pythonSurface(root), release, "clients/python.txt")).toEqual([]);
  });

  it("runs the example of that release", async () => {
    const program = new Program([join(released, release, "programs/lock.py"), "0"], {
      HOLDFAST_ENDPOINTS: cluster.urls.join(),
    });

    expect(await program.ended, program.output).toBe(0);
    expect(program.output).toContain("fence");
  });
});

describe.skipIf(goSkipReason !== undefined).each(releasesWith("clients"))(
  "since %s, the Go client",
  (release) => {
    it("has every declaration of that release", () => {
      expect(missingFrom(goSurface(root), release, "clients/go.txt")).toEqual([]);
    });

    it("runs the example of that release", async () => {
      const cwd = join(cluster.directory, `go-${release}`);
      mkdirSync(cwd);
      copyFileSync(join(released, release, "clients/nightly.go"), join(cwd, "main.go"));
      const requirement = `require example.com/holdfast v0.0.0\nreplace example.com/holdfast => ${goModule}\n`;
      writeFileSync(join(cwd, "go.mod"), `module nightly\ngo 1.21\n${requirement}`);
      const environment = { ...goEnvironment, HOLDFAST_ENDPOINTS: cluster.urls.join() };

      const result = await startFile("go", ["run", "."], { environment, cwd }).ended;

      expect(result).toMatchObject({ code: 0, stdout: expect.stringMatching(/^held, fence \d+/) });
    }, 600_000);
  },
);

describe.skipIf(find("helm") === undefined).each(releasesWith("chart"))(
  "since %s, the Helm chart",
  (release) => {
    it("accepts every value of that release, and renders the same names, selectors, ports and volumes", () => {
      const surface = chartSurface(join(released, release, "chart/values.yaml"));

      expect(missingFrom(surface, release, "chart/objects.txt")).toEqual([]);
    });
  },
);
