/** Builds an earlier release from git, once per checkout. */
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { root } from "../support/root.ts";
import { checkOut } from "./checkout.ts";

/** The program, the clients and their drivers. This checkout's tools must not find the release's tests. */
const parts = [
  "package.json",
  "bin",
  "lib",
  "dist",
  "src/clients",
  "test/conformance/drivers",
  "test/interop/java/com",
];

/** Returns the release's folder, which other tests share. */
export function buildRelease(commit: string): string {
  const parent = join(root, "test/.artifacts/builds");
  const folder = join(parent, commit);
  if (existsSync(folder)) return folder;
  mkdirSync(parent, { recursive: true });
  const sources = checkOut(commit);
  const output = mkdtempSync(join(parent, "building-"));
  try {
    execFileSync("npm", ["run", "--silent", "build"], { cwd: sources, stdio: "inherit" });
    for (const part of parts)
      if (existsSync(join(sources, part)))
        cpSync(join(sources, part), join(output, part), { recursive: true });
    // Another worker may have built it meanwhile.
    if (!existsSync(folder)) renameSync(output, folder);
  } finally {
    for (const path of [sources, output]) rmSync(path, { recursive: true, force: true });
  }
  return folder;
}
