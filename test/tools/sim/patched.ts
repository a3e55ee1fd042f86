/** Copies the sources and seeds a bug into the copy. */
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { applyMutant, type Mutant } from "./mutants.ts";

/** The sources that the simulator and the explorer need. */
const parts = [
  "src",
  "test/tools/sim",
  "test/tools/check",
  "test/core/raft",
  "test/tools/explore",
  "tsconfig.json",
];

/** `copy` is the target directory, which is recreated. */
export function copyWithBug(copy: string, bug: Pick<Mutant, "name" | "file" | "changes" | "also">): void {
  rmSync(copy, { recursive: true, force: true });
  mkdirSync(join(copy, "test"), { recursive: true });
  for (const part of parts) cpSync(part, join(copy, part), { recursive: true });
  applyMutant(
    bug,
    (file) => readFileSync(join(copy, file), "utf8"),
    (file, text) => writeFileSync(join(copy, file), text),
  );
}
