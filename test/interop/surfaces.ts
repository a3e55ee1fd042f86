/**
 * Lists the public surface of the Python and Go clients of a checkout, one fact per line. To record a release,
 * save these lists as `python.txt` and `go.txt` in its `clients` folder under test/compat/released.
 */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { root } from "../support/root.ts";
import { goEnvironment } from "./go/go.ts";

export function pythonSurface(checkout: string): readonly string[] {
  const env = { ...process.env, PYTHONPATH: join(checkout, "src/clients/python") };
  const args = ["-B", join(root, "test/interop/python/surface.py")];
  return execFileSync("python3", args, { env, encoding: "utf8" }).trim().split("\n");
}

export function goSurface(checkout: string): readonly string[] {
  const options = { cwd: join(checkout, "src/clients/go"), env: { ...process.env, ...goEnvironment } };
  return [".", "./fencing", "./holdfasttest"].flatMap((folder) => {
    const text = execFileSync("go", ["doc", "-all", folder], { ...options, encoding: "utf8" });
    const declarations =
      text.match(/^(func .*|(type|const|var) .*[({]\n[^]*?\n[)}]$|(type|const|var) .*)/gm) ?? [];
    return declarations.flatMap((declaration) => {
      const [first, ...members] = declaration.split("\n").map((line) =>
        line
          .replace(/\/\/.*/, "")
          .replace(/\s+/g, " ")
          .trim(),
      );
      return ["", ...members.filter((line) => line.length > 1)].map((line) =>
        `${folder}: ${first} ${line}`.trim(),
      );
    });
  });
}
