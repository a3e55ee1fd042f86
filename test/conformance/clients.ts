/** The clients in this repository, and how to start their drivers. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { pythonSkipReason } from "../clients/python/python-program.ts";
import { goEnvironment, goSkipReason } from "../interop/go/go.ts";
import { compileDriver, javaSkipReason, quickStart } from "../interop/java/java.ts";
import { root } from "../support/root.ts";
import type { DriverCommand } from "./driver.ts";
import { kazoo } from "./kazoo.ts";
import type { Scenario } from "./scene.ts";

export interface Client {
  readonly name: string;
  /** Why the client cannot run on this machine, or undefined if it can. */
  readonly skipReason?: string | undefined;
  /** Builds the driver if necessary. */
  readonly prepare: () => DriverCommand;
  /** The scenarios for a client behind a bridge, which the manual's table omits. Default: all. */
  readonly only?: readonly Scenario[];
}

const drivers = join(root, "test/conformance/drivers");

export const nodeDriver = (file: string): DriverCommand => ({
  command: `"${process.execPath}" "${join(drivers, file)}"`,
});

function pythonDriver(): DriverCommand {
  const environment = { PYTHONPATH: join(root, "src/clients/python") };
  return { command: `python3 -B "${join(drivers, "python.py")}"`, environment };
}

function goDriver(): DriverCommand {
  const binary = join(root, "test/.artifacts/conformance/go-driver");
  const env = { ...process.env, ...goEnvironment };
  for (const command of [["vet"], ["build", "-buildvcs=false", "-o", binary]])
    execFileSync("go", [...command, "."], { cwd: join(drivers, "go"), env });
  return { command: `"${binary}"` };
}

function javaDriver(): DriverCommand {
  const classPath = compileDriver(join(drivers, "JavaDriver.java"));
  return { command: `java ${quickStart.join(" ")} -cp "${classPath}" JavaDriver` };
}

/** The TypeScript library on other runtimes, which only `--client` or CONFORMANCE_RUNTIMES selects. */
export const runtimes: readonly Client[] = Object.entries({
  Bun: "bun --no-install",
  Deno: "deno run --no-lock --allow-net --allow-env --allow-read --allow-sys",
}).map(([name, run]) => ({
  name,
  prepare: () => ({
    command: `${run} "${join(drivers, "typescript.mjs")}"`,
    environment: { DENO_NO_UPDATE_CHECK: "1", DO_NOT_TRACK: "1" },
  }),
}));

/** The product's own clients, which the gate tests. */
export const productClients: readonly Client[] = [
  { name: "TypeScript", prepare: () => nodeDriver("typescript.mjs") },
  { name: "Python", skipReason: pythonSkipReason, prepare: pythonDriver },
  { name: "Go", skipReason: goSkipReason, prepare: goDriver },
  { name: "Java", skipReason: javaSkipReason(), prepare: javaDriver },
  { name: "holdfast run", prepare: () => nodeDriver("run.mjs") },
];

export const clients: readonly Client[] = [
  ...productClients,
  { name: "client.mjs", prepare: () => nodeDriver("example.mjs") },
  kazoo,
];
