/**
 * Writes a release to `release/`: the npm package, its SBOM, a Linux archive that includes Node.js, the Python wheel and sdist, the Java
 * jars and POM, the Helm chart, and their checksums. The archive gets the Node.js that runs this script, if that is portable; `--no-archive` skips it, and
 * `--no-java` the Java files. The same sources, Node.js, Python and JDK give byte-identical files.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import {
  copyFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";

/** A link to this file works, too. */
const launcher = `#!/bin/sh
self=$0
[ -L "$self" ] && self=$(readlink -f "$self")
root=\${self%/*}/..
# NODE_OPTIONS is for the Node.js of the project here. Only servers take the size of their heap from it.
case $1 in
server | dev) ;;
*) [ -z "\${NODE_OPTIONS+x}" ] || export HOLDFAST_NODE_OPTIONS="$NODE_OPTIONS"; unset NODE_OPTIONS ;;
esac
exec "$root/runtime/node" "$root/bin/holdfast.js" "$@"
`;

const { values: options } = parseArgs({
  options: { "no-archive": { type: "boolean" }, "no-java": { type: "boolean" } },
});
const root = fileURLToPath(new URL(".", import.meta.url));
const release = join(root, "release");
const { version } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
const sbomPath = join(release, `holdfast-${version}.cdx.json`);

function run(program, ...words) {
  return execFileSync(program, words, { cwd: root, encoding: "utf8", stdio: ["ignore", "pipe", "inherit"] });
}

/** Those of nodejs.org have their licence beside them, and the packages of NodeSource in `share`. */
const licence = ["../LICENSE", "../share/doc/nodejs/LICENSE"]
  .map((path) => join(dirname(process.execPath), path))
  .find(existsSync);
const needsLibraries = Object.entries(process.config.variables).some(
  ([name, value]) => name.startsWith("node_shared") && value === true,
);

/** Packs `place/name`. Neither the time nor the machine makes a difference. The time is that which npm gives to files. */
function pack(name, file) {
  const same = ["--sort=name", "--mtime=@499162500", "--owner=0", "--group=0", "--numeric-owner"];
  const mode = "--mode=u+rwX,go+rX,go-w";
  run("tar", "-C", place, ...same, mode, "-I", "gzip -9n", "-cf", join(release, file), name);
}

const place = mkdtempSync(join(tmpdir(), "holdfast-release-"));

/**
 * Packs the checkout, and repacks it with the manifest that users get. That has no dependencies, because `lib/` bundles them, and no scripts,
 * because they need the sources and package managers warn about `prepare`. Leaves the unpacked package in `place/package`.
 */
function makePackage() {
  process.stderr.write("the package …\n");
  const file = run("npm", "pack", "--silent", "--pack-destination", place).trim().split("\n").at(-1);
  run("tar", "-xzf", join(place, file), "-C", place);
  const folder = join(place, "package");
  const manifest = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
  for (const key of ["dependencies", "devDependencies", "overrides", "allowScripts", "scripts"])
    delete manifest[key];
  writeFileSync(join(folder, "package.json"), `${JSON.stringify(manifest, null, 2)}\n`);
  // `pack` needs GNU tar.
  if (process.platform === "linux") pack("package", file);
  else run("npm", "pack", folder, "--silent", "--pack-destination", release);
  copyFileSync(join(folder, "lib/sbom.cdx.json"), sbomPath);
}

/** Of the unpacked package in `place/package`. */
function maybeMakeArchive() {
  if (process.platform !== "linux" || needsLibraries || licence === undefined) {
    const why = `${process.execPath} runs only where it was installed: use the Node.js for Linux of nodejs.org`;
    process.stderr.write(`no archive for machines without Node.js: ${why}\n`);
    return;
  }
  process.stderr.write("the archive …\n");
  const major = Number.parseInt(process.versions.node, 10);
  if (major < 22 || major % 2 === 1)
    process.stderr.write(
      `warning: the archive includes Node.js ${process.version}, which has no long-term security support. For production, build with Node.js 24.\n`,
    );
  const name = `holdfast-${version}-linux-${process.arch}`;
  const folder = join(place, name);
  renameSync(join(place, "package"), folder);
  for (const system of readdirSync(join(folder, "lib/prebuilds")))
    if (system !== `linux-${process.arch}`)
      rmSync(join(folder, "lib/prebuilds", system), { recursive: true });
  writeFileSync(join(folder, "bin/holdfast"), launcher, { mode: 0o755 });
  mkdirSync(join(folder, "runtime"));
  copyFileSync(process.execPath, join(folder, "runtime/node"));
  copyFileSync(licence, join(folder, "runtime/LICENSE"));
  for (const path of [sbomPath, join(folder, "lib/sbom.cdx.json")]) addNodeToSbom(path);
  pack(name, `${name}.tar.gz`);
}

/** Vulnerability scanners identify Node.js by its CPE. */
function addNodeToSbom(path) {
  const sbom = JSON.parse(readFileSync(path, "utf8"));
  const { node } = process.versions;
  sbom.components.push({
    type: "application",
    name: "node",
    version: node,
    description: "The runtime of the Linux archives and the image. The npm package does not include it.",
    purl: `pkg:generic/node@${node}`,
    cpe: `cpe:2.3:a:nodejs:node.js:${node}:*:*:*:*:*:*:*`,
    licenses: [{ expression: "MIT" }],
  });
  writeFileSync(path, `${JSON.stringify(sbom, null, 2)}\n`);
}

function makeChart() {
  // Scripts install the npm package as `holdfast-*.tgz` or `*.tgz`, which this name must not match.
  const file = `chart-holdfast-${version}.tar.gz`;
  cpSync(join(root, "docs/deploy/helm"), join(place, "holdfast"), { recursive: true });
  if (process.platform === "linux") pack("holdfast", file);
  else run("tar", "-C", place, "-czf", join(release, file), "holdfast");
  // `helm repo index` and parent charts ignore any other extension.
  cpSync(join(release, file), join(release, "charts", `chart-holdfast-${version}.tgz`));
}

function maybeMakePythonPackages() {
  if (spawnSync("python3", ["-c", "import sys; sys.exit(sys.version_info < (3, 8))"]).status !== 0) {
    process.stderr.write("no Python wheel or sdist: python3 (3.8 or later) is not on the PATH\n");
    return;
  }
  process.stderr.write("the Python wheel and sdist …\n");
  run("python3", "-B", "src/clients/python/build_backend.py", release);
}

function maybeMakeJavaPackages() {
  const [, major] =
    /javac (\d+)/.exec(spawnSync("javac", ["--version"], { encoding: "utf8" }).stdout ?? "") ?? [];
  if (!(Number(major) >= 11)) {
    process.stderr.write("no Java jars or POM: javac (11 or later) is not on the PATH\n");
    return;
  }
  process.stderr.write("the Java jars and POM …\n");
  run(process.execPath, "src/clients/java/build.mjs", release);
}

try {
  rmSync(release, { recursive: true, force: true });
  mkdirSync(release);
  makePackage();
  if (!options["no-archive"]) maybeMakeArchive();
  makeChart();
  maybeMakePythonPackages();
  if (!options["no-java"]) maybeMakeJavaPackages();

  const files = readdirSync(release, { recursive: true }).filter((file) => file !== "charts");
  const sums = files.sort().map((file) => {
    const hash = createHash("sha256").update(readFileSync(join(release, file)));
    return `${hash.digest("hex")}  ${file}\n`;
  });
  writeFileSync(join(release, "SHA256SUMS"), sums.join(""));
  process.stdout.write(sums.join(""));
} finally {
  rmSync(place, { recursive: true, force: true });
}
