/** Programs and Helm values that were written against the last release still work, except for the listed breaks. */
import { copyFileSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { startFile } from "../cli/process.ts";
import { hasPython, Program } from "../clients/python/python-program.ts";
import { listedBreaks, recordedPath } from "../compat/released/breaks.ts";
import { Cluster } from "../support/cluster.ts";
import { root } from "../support/root.ts";
import { goEnvironment, goModule, goSkipReason } from "./go/go.ts";
import { find } from "./programs.ts";
import { chartSurface, goSurface, missingFrom, pythonSurface } from "./surfaces.ts";

let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start({ size: 1 });
});

afterAll(() => cluster.destroy());

describe.skipIf(!hasPython)("since the last release, the Python client", () => {
  it("has lost only the listed names and parameters", () => {
    expect(missingFrom(pythonSurface(root), "clients/python.txt")).toEqual(listedBreaks("python"));
  });

  it("runs the example of that release", async () => {
    const program = new Program([recordedPath("programs/lock.py"), "0"], {
      HOLDFAST_ENDPOINTS: cluster.urls.join(),
    });

    expect(await program.ended, program.output).toBe(0);
    expect(program.output).toContain("fence");
  });
});

describe.skipIf(goSkipReason !== undefined)("since the last release, the Go client", () => {
  it("has lost only the listed declarations", () => {
    expect(missingFrom(goSurface(root), "clients/go.txt")).toEqual(listedBreaks("go"));
  });

  it("runs the example of that release", async () => {
    const cwd = join(cluster.directory, "go");
    mkdirSync(cwd);
    copyFileSync(recordedPath("clients/nightly.go"), join(cwd, "main.go"));
    const requirement = `require example.com/holdfast v0.0.0\nreplace example.com/holdfast => ${goModule}\n`;
    writeFileSync(join(cwd, "go.mod"), `module nightly\ngo 1.21\n${requirement}`);
    const environment = { ...goEnvironment, HOLDFAST_ENDPOINTS: cluster.urls.join() };

    const result = await startFile("go", ["run", "."], { environment, cwd }).ended;

    expect(result).toMatchObject({ code: 0, stdout: expect.stringMatching(/^held, fence \d+/) });
  }, 600_000);
});

describe.skipIf(find("helm") === undefined)("since the last release, the Helm chart", () => {
  it("accepts every value of that release, and renders the same names, selectors, ports and volumes", () => {
    const surface = chartSurface(recordedPath("chart/values.yaml"));

    expect(missingFrom(surface, "chart/objects.txt")).toEqual(listedBreaks("chart"));
  });
});
