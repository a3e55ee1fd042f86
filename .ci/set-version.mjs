/**
 * Copies the version of package.json to the other packages and to the file names in the manual. `npm version`
 * runs this. Changes the files of the current directory, and prints their paths.
 */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";

const { version } = JSON.parse(readFileSync("package.json", "utf8"));
if (!/^\d+\.\d+\.\d+$/.test(version))
  throw new Error(`${version} is not MAJOR.MINOR.PATCH, as all packages need`);

const pages = readdirSync("docs", { recursive: true })
  .filter((name) => /\.(md|java)$/.test(name))
  .map((name) => `docs/${name}`);

/** Each file, and the text that precedes the version in it. */
const places = [
  ["docs/deploy/helm/Chart.yaml", '^version: |^appVersion: "'],
  ["src/clients/java/pom.xml", "^  <version>"],
  ["src/clients/python/holdfast/_version.py", '__version__ = "'],
  ...["README.md", ...pages].map((path) => [path, "holdfast(?:[-_]client)?[-:]"]),
];

for (const [path, prefix] of places) {
  const before = readFileSync(path, "utf8");
  const after = before.replace(new RegExp(String.raw`(?<=${prefix})\d+\.\d+\.\d+`, "gm"), version);
  if (after === before) continue;
  writeFileSync(path, after);
  console.log(path);
}
