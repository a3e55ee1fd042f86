/** Seeds a bug into a copy of a compiled tool. */
import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { transformSync } from "rolldown/utils";
import { applyMutant, type Mutant } from "./mutants.ts";

/**
 * Copies the `src` and `test` folders of the build in `compiled` to `copy`, which is recreated, and recompiles
 * the files that the bug changes. The patched code is not type-checked.
 */
export function copyWithBug(
  compiled: string,
  copy: string,
  bug: Pick<Mutant, "name" | "file" | "changes" | "also">,
): void {
  rmSync(copy, { recursive: true, force: true });
  for (const part of ["src", "test"]) cpSync(join(compiled, part), join(copy, part), { recursive: true });
  applyMutant(
    bug,
    (file) => readFileSync(file, "utf8"),
    (file, text) => {
      const { code, errors } = transformSync(file, text, { typescript: { rewriteImportExtensions: true } });
      if (errors.length > 0) throw new Error(`${bug.name}: compilation failed: ${errors.join("\n")}`);
      writeFileSync(join(copy, file.replace(/\.ts$/, ".js")), code);
    },
  );
}
