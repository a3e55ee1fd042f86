/** The clients in this repository, and how to start their drivers. */
import { join } from "node:path";
import { root } from "../support/root.ts";
import type { DriverCommand } from "./driver.ts";

export interface Client {
  readonly name: string;
  /** Builds the driver if necessary. Returns undefined if the language is not installed. */
  readonly prepare: () => DriverCommand | undefined;
}

const drivers = join(root, "test/conformance/drivers");

export const nodeDriver = (file: string): DriverCommand => ({
  command: `"${process.execPath}" "${join(drivers, file)}"`,
});

export const clients: readonly Client[] = [
  { name: "TypeScript", prepare: () => nodeDriver("typescript.mjs") },
  { name: "holdfast run", prepare: () => nodeDriver("run.mjs") },
  { name: "client.mjs", prepare: () => nodeDriver("example.mjs") },
];
