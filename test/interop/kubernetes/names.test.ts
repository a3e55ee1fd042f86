/** An upgrade of the chart must keep the objects' names and immutable fields, or else be stopped by the guard. */
import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { parseAllDocuments } from "yaml";
import { shellQuote } from "../../../src/base/shell-quote.ts";
import { commandLine } from "../../cli/process.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { canCreateHosts, Host } from "../hosts.ts";
import { find } from "../programs.ts";
import { chart, extractReleasedChart, hasReleasedChart } from "./control-plane.ts";

const temporary = temporaryDirectory();
const hasHelm = find("helm") !== undefined;

afterAll(() => temporary.remove());

/** Renders the chart of a commit, or the current one, as the release `locks`. */
function render(commit: string, isDependency: boolean, ...settings: readonly string[]) {
  const parent = join(temporary.path, commit);
  const own = join(parent, "charts/holdfast");
  if (commit === "current") cpSync(chart, own, { recursive: true });
  else extractReleasedChart(own, commit);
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

describe.skipIf(!hasHelm || !hasReleasedChart)("compared with a released chart", () => {
  const features = ["backup.claimName=b", "certManager.issuerRef.name=ca", "maintenance=true"];

  it.each([
    ["0810776a", false, [], []],
    ["0810776a", true, [], ["fullnameOverride=locks"]],
    ["9fe79396", false, features, features],
    ["9fe79396", true, features, features],
    ["f73ec4b8", false, features, features],
  ])("keeps the names and immutable fields of %s (dependency: %s)", (commit, isDependency, before, after) => {
    const released = identitiesOf(render(commit, isDependency, ...before));

    expect(Object.keys(released).length).toBeGreaterThan(3);
    expect(identitiesOf(render("current", isDependency, ...after))).toEqual(released);
  });
});

it.skipIf(!hasHelm)("the chart has no guard unless its name may have changed", () => {
  for (const objects of [
    render("current", false),
    render("current", true, "fullnameOverride=locks-holdfast"),
  ])
    expect(JSON.stringify(objects)).not.toContain("name-check");
});

describe.skipIf(!hasHelm || !canCreateHosts)("the guard, on a simulated host", () => {
  let host: Host;
  let hook: string;
  let pod: string;
  const rejected = (text: string) => ({ code: 1, stderr: expect.stringContaining(text) });
  const resolve = (...lines: readonly string[]) => host.run(`echo '${lines.join("\n")}' > /etc/hosts`);

  beforeAll(async () => {
    host = await Host.start(temporary.path, "10.0.0.1");
    const objects = render("current", true);
    const object = (kind: string) => objects.find((one) => one.kind === kind);
    const commandOf = (kind: string) =>
      object(kind).spec.template.spec.containers[0].command.map(shellQuote).join(" ");
    [hook, pod] = [commandOf("Job"), commandOf("StatefulSet")];
    mkdirSync(join(host.home, "config"));
    writeFileSync(join(host.home, "config/name-check.mjs"), object("ConfigMap").data["name-check.mjs"]);
    await host.run(`echo 'hosts: files' > /etc/nsswitch.conf; mv config /etc/holdfast
      mkdir -p /opt/holdfast/runtime; ln -s ${process.execPath} /opt/holdfast/runtime/node; ln -sf echo /usr/bin/holdfast
      echo '{ clusterName: old, members: [{ id: locks-0, http: 10.0.0.1:7400, peer: 10.0.0.1:7410 }], security: { tls: tls } }' > cluster.yaml
      ${commandLine(["cert", "--config", "cluster.yaml"])}
      HOLDFAST_CONFIG=cluster.yaml HOLDFAST_ID=locks-0 HOLDFAST_DATA=old
      ${commandLine(["init"])}
      ${commandLine(["server"])} > log 2>&1 &
      until curl -fsk https://10.0.0.1:7400/readyz; do sleep 0.1; done
      HOLDFAST_DATA=empty
      ip neighbor add 10.0.0.9 lladdr 02:00:00:00:00:09 dev eth0`);
  });

  afterAll(() => host.powerOff());

  it("stops the upgrade and new pods beside a cluster with the old name, but no pod that has data", async () => {
    await resolve("10.0.0.1 locks-0.locks");

    for (const command of [hook, pod])
      await expect(host.run(command)).rejects.toMatchObject(rejected('fullnameOverride to "locks"'));
    expect(await host.run(`HOLDFAST_DATA=old ${pod}`)).toContain("server");
  });

  it.each([
    ["nothing has the old name", ""],
    ["another program has the old name", "127.0.0.1 locks-0.locks"],
  ])("passes if %s", async (_, line) => {
    await resolve(line);

    expect(await host.run(`${hook}\n${pod}`)).toContain("server");
  });

  it("fails if packets to the old name are dropped, unless the new cluster exists", async () => {
    await resolve("10.0.0.9 locks-0.locks");
    await expect(host.run(hook)).rejects.toMatchObject(rejected("may be running"));

    await resolve("10.0.0.9 locks-0.locks locks-holdfast-0.locks-holdfast");
    expect(await host.run(hook)).toBe("");
  });
});
