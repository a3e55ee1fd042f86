/**
 * Installs the unpacked archive that this process runs from. Each build gets its own directory, named after
 * its contents, so an upgrade never changes the files of a running node, and the old build stays for a rollback.
 */
import { createHash } from "node:crypto";
import {
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  statSync,
} from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { replaceFile, syncDirectory } from "../../server/storage/files.ts";
import { version } from "../version.ts";
import {
  commandPath,
  installedProgramPattern,
  previousCommandPath,
  programsPath,
  unitPathOf,
} from "./layout.ts";
import { rejection, type Step } from "./step.ts";
import { planFile, replaceLink } from "./system.ts";

const archivePath = dirname(fileURLToPath(new URL("../../../package.json", import.meta.url)));
/** Whatever else is in the directory, such as a cluster's keys, must not become world-readable in /opt. */
const shippedNames = [
  "bin",
  "docs",
  "lib",
  "runtime",
  "src",
  "cluster.example.yaml",
  "CONTRIBUTING.md",
  "CHANGELOG.md",
  "LICENSE",
  "README.md",
  "package.json",
];

export function checkArchive(): void {
  if (shippedNames.every((name) => existsSync(join(archivePath, name)))) return;
  throw rejection(
    `${archivePath} is not a complete, unpacked release archive`,
    "Run bin/holdfast from the archive. For the npm package, see the manual steps in docs/operations/deploy-three-hosts.md.",
  );
}

export function planProgram(): readonly Step[] {
  if (installedProgramPattern.test(archivePath)) return planLink(join(archivePath, "bin/holdfast"));
  const files = shippedNames.flatMap(filesIn);
  const target = join(programsPath, `holdfast-${version()}-${digestOf(files)}`);
  const copy = { text: `copy the program to ${target}`, run: () => copyFiles(files, target) };
  return [...(existsSync(target) ? [] : [copy]), ...planLink(join(target, "bin/holdfast"))];
}

/**
 * True for a copy that `planProgram` made, even if it is partly written or partly deleted. Matching
 * `installedProgramPattern` is no proof: the date in an operator's `holdfast-data-20300107` also looks like a digest.
 */
export function isProgramCopy(path: string): boolean {
  return (
    /^holdfast-\d+\.\d+\.\d+/.test(basename(path)) &&
    lstatSync(path).isDirectory() &&
    readdirSync(path).every((name) => shippedNames.includes(name.replace(/\.tmp$/, "")))
  );
}

export function planUnit(file: string): readonly Step[] {
  return planFile(unitPathOf(file), readFileSync(join(archivePath, "docs/deploy/systemd", file)));
}

/** Returns the files at or below `name`, relative to the archive and in a fixed order. */
function filesIn(name: string): readonly string[] {
  const path = join(archivePath, name);
  if (!statSync(path).isDirectory()) return [name];
  return readdirSync(path)
    .sort()
    .flatMap((child) => filesIn(join(name, child)));
}

function digestOf(files: readonly string[]): string {
  const hash = createHash("sha256");
  for (const file of files) hash.update(`${file}\0`).update(readFileSync(join(archivePath, file)));
  return hash.digest("hex").slice(0, 8);
}

/** The target appears only when it is complete and durable, because later runs trust its name. */
function copyFiles(files: readonly string[], target: string): void {
  const staging = `${target}.part`;
  rmSync(staging, { recursive: true, force: true });
  for (const file of files) {
    const [from, to] = [join(archivePath, file), join(staging, file)];
    mkdirSync(dirname(to), { recursive: true, mode: 0o755 });
    replaceFile(to, readFileSync(from), statSync(from).mode & 0o100 ? 0o755 : 0o644);
  }
  renameSync(staging, target);
  syncDirectory(programsPath);
}

function planLink(launcher: string): readonly Step[] {
  const existing = lstatSync(commandPath, { throwIfNoEntry: false });
  if (existing?.isSymbolicLink() === false)
    throw rejection(
      `${commandPath} exists and is not a symlink`,
      "Remove it, or uninstall the package that owns it.",
    );
  const previous = existing && readlinkSync(commandPath);
  if (previous === launcher) return [];
  const run = (): void => {
    if (previous !== undefined) replaceLink(previousCommandPath, resolve(dirname(commandPath), previous));
    replaceLink(commandPath, launcher);
  };
  return [
    { text: `link ${commandPath} to ${launcher}${previous === undefined ? "" : ` (was ${previous})`}`, run },
  ];
}
