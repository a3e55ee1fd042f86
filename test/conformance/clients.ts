/** The clients in this repository, and how to start their drivers. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { hasPython } from "../clients/python/python-program.ts";
import { goEnvironment, goSkipReason } from "../interop/go/go.ts";
import { compileDriver, javaSkipReason, quickStart } from "../interop/java/java.ts";
import { root } from "../support/root.ts";
import type { DriverCommand } from "./driver.ts";
import { kazoo } from "./kazoo.ts";
import type { Scenario } from "./scene.ts";

export interface Client {
  readonly name: string;
  /** Builds the driver if necessary. Returns undefined if the language is not installed. */
  readonly prepare: () => DriverCommand | undefined;
  /** The scenarios for a client behind a bridge, which the manual's table omits. Default: all. */
  readonly only?: readonly Scenario[];
}

const drivers = join(root, "test/conformance/drivers");

export const nodeDriver = (file: string): DriverCommand => ({
  command: `"${process.execPath}" "${join(drivers, file)}"`,
});

function pythonDriver(): DriverCommand | undefined {
  const environment = { PYTHONPATH: join(root, "src/clients/python") };
  return hasPython ? { command: `python3 -B "${join(drivers, "python.py")}"`, environment } : undefined;
}

function goDriver(): DriverCommand | undefined {
  if (goSkipReason !== undefined) return undefined;
  const binary = join(root, "test/.artifacts/conformance/go-driver");
  const env = { ...process.env, ...goEnvironment };
  for (const command of [["vet"], ["build", "-buildvcs=false", "-o", binary]])
    execFileSync("go", [...command, "."], { cwd: join(drivers, "go"), env });
  return { command: `"${binary}"` };
}

function javaDriver(): DriverCommand | undefined {
  if (javaSkipReason() !== undefined) return undefined;
  const classPath = compileDriver(join(drivers, "JavaDriver.java"));
  return { command: `java ${quickStart.join(" ")} -cp "${classPath}" JavaDriver` };
}

export const clients: readonly Client[] = [
  { name: "TypeScript", prepare: () => nodeDriver("typescript.mjs") },
  { name: "Python", prepare: pythonDriver },
  { name: "Go", prepare: goDriver },
  { name: "Java", prepare: javaDriver },
  { name: "holdfast run", prepare: () => nodeDriver("run.mjs") },
  { name: "client.mjs", prepare: () => nodeDriver("example.mjs") },
  kazoo,
];
