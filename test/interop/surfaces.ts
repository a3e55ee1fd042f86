/**
 * Lists the public surface of the Python and Go clients and of the Helm chart, one fact per line.
 * test/compat/released/record.ts saves these lists for the last release.
 */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parseAllDocuments } from "yaml";
import { assert } from "../../src/base/assert.ts";
import { recordedPath } from "../compat/released/breaks.ts";
import { root } from "../support/root.ts";
import { goEnvironment } from "./go/go.ts";

/** Returns the lines of the last release's recorded list that `surface` lacks, sorted. */
export function missingFrom(surface: readonly string[], file: string): readonly string[] {
  const recorded = readFileSync(recordedPath(file), "utf8").trim().split("\n");
  assert(recorded.length > (file.startsWith("chart") ? 5 : 100), "the recording is not empty", { file });
  return recorded.filter((line) => !surface.includes(line)).sort();
}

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

/**
 * Lists what other objects and an upgrade depend on: the names, selectors, ports and volumes that the chart
 * renders from a values file.
 */
export function chartSurface(values: string): readonly string[] {
  const chart = join(root, "docs/deploy/helm");
  const args = ["template", "locks", chart, "--values", values, "--set", "backup.claimName=backups"];
  return parseAllDocuments(execFileSync("helm", args, { encoding: "utf8" })).flatMap((document) => {
    const { kind, metadata, spec = {} } = document.toJS();
    const { selector, serviceName, clusterIP, ports = [], volumeClaimTemplates = [] } = spec;
    // Clients depend on a port's name and number. `appProtocol` is a hint for meshes, which chart.test.ts checks.
    const addresses = ports.map((port: object) => ({ ...port, appProtocol: undefined }));
    const facts = [{ selector, serviceName, clusterIP }, ...addresses, ...volumeClaimTemplates];
    return facts.map((fact) => `${kind}/${metadata.name}: ${JSON.stringify(fact)}`);
  });
}
