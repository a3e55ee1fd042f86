/** An upgrade of the chart must keep the objects' names and immutable fields. */
import { execFileSync } from "node:child_process";
import { cpSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, describe, expect, it } from "vitest";
import { parseAllDocuments } from "yaml";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { find } from "../programs.ts";
import { chart, extractReleasedChart, hasReleasedChart } from "./control-plane.ts";

const temporary = temporaryDirectory();
const settings = ["backup.claimName=b", "certManager.issuerRef.name=ca", "maintenance=true"];

afterAll(() => temporary.remove());

/** Renders a chart as the release `locks`. */
function render(version: "released" | "current", isDependency: boolean) {
  const parent = join(temporary.path, version);
  const own = join(parent, "charts/holdfast");
  if (version === "current") cpSync(chart, own, { recursive: true });
  else extractReleasedChart(own);
  writeFileSync(join(parent, "Chart.yaml"), "apiVersion: v2\nname: platform\nversion: 1.0.0\n");
  const flags = settings.map((setting) => `--set=${isDependency ? "holdfast." : ""}${setting}`);
  const manifest = execFileSync("helm", ["template", "locks", isDependency ? parent : own, ...flags]);
  return parseAllDocuments(manifest.toString()).flatMap((document) => document.toJS() ?? []);
}

function identitiesOf(objects: ReturnType<typeof render>) {
  return Object.fromEntries(
    objects
      .filter(({ metadata }) => metadata.annotations?.["helm.sh/hook"] === undefined)
      .map(({ kind, metadata, spec = {}, data }) => {
        const { selector, serviceName, podManagementPolicy, volumeClaimTemplates, clusterIP } = spec;
        const members = data?.["cluster.yaml"].match(/^clusterName: .*|id: .*/gm);
        // Any change to a Certificate would reissue it.
        const fields =
          kind === "Certificate"
            ? spec
            : { selector, serviceName, podManagementPolicy, volumeClaimTemplates, clusterIP, members };
        return [`${kind}/${metadata.name}`, fields];
      }),
  );
}

describe.skipIf(find("helm") === undefined || !hasReleasedChart)("compared with the released chart", () => {
  it.each([false, true])("keeps the names and immutable fields (dependency: %s)", (isDependency) => {
    const released = identitiesOf(render("released", isDependency));

    expect(Object.keys(released).length).toBeGreaterThan(3);
    expect(identitiesOf(render("current", isDependency))).toEqual(released);
  });
});
