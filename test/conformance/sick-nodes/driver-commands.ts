/** Builds this checkout's drivers against the clients of any built checkout. */
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { goEnvironment } from "../../interop/go/go.ts";
import { compileDriver, javaSourcesIn, quickStart } from "../../interop/java/java.ts";
import { root } from "../../support/root.ts";
import { nodeDriver } from "../clients.ts";
import type { DriverCommand } from "../driver.ts";
import type { Cell } from "./cells.ts";

const drivers = join(root, "test/conformance/drivers");

/** Each function takes the checkout, and a directory for the compiler's output. */
export const driverBuilders: Record<Cell["client"], (build: string, output: string) => DriverCommand> = {
  TypeScript: (build) => ({
    ...nodeDriver("typescript.mjs"),
    environment: { CONFORMANCE_LIBRARY: pathToFileURL(join(build, "lib/index.js")).href },
  }),
  Python: (build) => ({
    command: `python3 -B "${join(drivers, "python.py")}"`,
    environment: { PYTHONPATH: join(build, "src/clients/python") },
  }),
  Go: goDriver,
  Java: javaDriver,
  "holdfast run": (build) => ({
    ...nodeDriver("run.mjs"),
    environment: { CONFORMANCE_PROGRAM: join(build, "bin/holdfast.js") },
  }),
};

function goDriver(build: string, output: string): DriverCommand {
  const [module, binary] = [join(output, "go.mod"), join(output, "go-driver")];
  const replace = `replace example.com/holdfast => ${JSON.stringify(join(build, "src/clients/go"))}`;
  writeFileSync(module, `module driver\ngo 1.21\nrequire example.com/holdfast v0.0.0\n${replace}\n`);
  // The race detector would distort the durations.
  const env = { ...process.env, ...goEnvironment, GOFLAGS: "" };
  const args = ["build", "-buildvcs=false", "-modfile", module, "-o", binary, "."];
  execFileSync("go", args, { cwd: join(drivers, "go"), env });
  return { command: `"${binary}"` };
}

function javaDriver(build: string, output: string): DriverCommand {
  const driver = join(drivers, "JavaDriver.java");
  const classPath = build === root ? compileDriver(driver) : compileWithClientOf(build, driver, output);
  return { command: `java ${quickStart.join(" ")} -cp "${classPath}" JavaDriver` };
}

function compileWithClientOf(build: string, driver: string, output: string): string {
  const sources = [
    ...javaSourcesIn(join(build, "src/clients/java/src/main")).filter(
      (path) => !path.endsWith("module-info.java"),
    ),
    join(root, "test/interop/java/com/example/holdfast/JsonLines.java"),
    driver,
  ];
  const options = quickStart.map((option) => `-J${option}`);
  execFileSync("javac", [...options, "-encoding", "UTF-8", "-d", output, ...sources]);
  return output;
}
