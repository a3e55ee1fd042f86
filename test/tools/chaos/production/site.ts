/** Everything that the operator runs: the secured cluster, the issuer, nginx, Prometheus and two bridges. */
import { execFile } from "node:child_process";
import { copyFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { present } from "../../../../src/base/assert.ts";
import { createPrng } from "../../../../src/base/prng.ts";
import { documentedConfig } from "../../../conformance/nginx.ts";
import { find } from "../../../interop/programs.ts";
import { authority, issued } from "../../../support/certificates.ts";
import { freePorts, isListening } from "../../../support/ports.ts";
import { canSetQuotas } from "../../bench/testbed/quota.ts";
import { type DiskCapabilities, probeDisks } from "../disks.ts";
import { type Member, Members } from "../members.ts";
import type { Timeline } from "../timeline.ts";
import { onOwnHost } from "./cpu-shares.ts";
import { Issuer } from "./issuer.ts";
import { semaphoreCapacity } from "./ledger.ts";
import { type FiringAlerts, startPrometheus } from "./prometheus.ts";
import { NodeQuotas } from "./quotas.ts";
import { type Installation, languages } from "./releases.ts";
import { environmentWith, type Started, type Workspace, within } from "./workspace.ts";

export interface SiteOptions {
  readonly seed: number;
  readonly workspace: Workspace;
  readonly timeline: Timeline;
  readonly previous: Installation;
  readonly candidate: Installation;
}

export interface Site extends SiteOptions {
  readonly members: Members;
  /** After the upgrade, no event restarts this member, so that a leak has time to show. */
  readonly longLived: Member;
  readonly abilities: DiskCapabilities;
  /** Undefined without the permission to create cgroups. */
  readonly quotas: NodeQuotas | undefined;
  readonly issuer: Issuer;
  readonly nginx: Started;
  readonly nginxUrl: string;
  /** The members' addresses for clients, which faults affect. */
  readonly addresses: readonly string[];
  /** By address. */
  readonly bridges: Map<string, Started | undefined>;
  readonly firingAlerts: FiringAlerts;
  /** Runs the candidate's CLI with the admin token, and returns its stdout. Rejects if it fails. */
  admin(...args: readonly string[]): Promise<string>;
}

export async function startSite(options: SiteOptions): Promise<Site> {
  const { seed, workspace, timeline, previous, candidate } = options;
  const random = createPrng(seed, "site");
  const issuer = new Issuer(workspace);
  const abilities = await probeDisks();
  const quotas = canSetQuotas() ? new NodeQuotas(workspace) : undefined;
  const members = await Members.start({
    count: 3,
    timeline,
    hasDisks: abilities.mount.missing === undefined,
    random: createPrng(seed, "ports"),
    build: previous.server,
    config: {
      security: { tls: workspace.path("tls"), issuers: [await issuer.start()] },
      // The history is full within the first hour, so that disk use must level off.
      node: { snapshotEveryBytes: 2 << 20, historyBytes: 48 << 20 },
      // The manual's advice for this memory budget, because the tenants use free-form claim IDs.
      settings: { rememberedClaims: 50_000 },
    },
  });
  workspace.defer(async () => {
    for (const { id, node } of members.all)
      copyFileSync(node.logPath, join(workspace.artifacts, `${id}.log`));
    await members.destroy();
  });
  for (const member of members.all) quotas?.add(member);
  publishCa(workspace);
  const addresses = members.all.map(({ id }) => members.network.clientAddress(id));
  const admin: Site["admin"] = async (...args) => {
    const env = environmentWith(credentials({ workspace, addresses }, "tls/admin.token"));
    const [file = "", ...rest] = onOwnHost([
      process.execPath,
      candidate.server.program,
      ...args,
      "--timeout",
      "1m",
    ]);
    return (await promisify(execFile)(file, rest, { env })).stdout;
  };
  const createToken = (name: string, ...grants: readonly string[]): Promise<string> =>
    admin("token", "set", name, ...grants, "--to", workspace.path(`${name}.token`));
  await Promise.all([
    ...languages.map((name) =>
      admin("token", "set", `app.${name}`, "acquire:app/", "acquire:steps/", "acquire:parts/", "--no-secret"),
    ),
    createToken("redis", "acquire:app/"),
    createToken("zookeeper", "acquire:app/", "acquire:zk", "acquire:zk/"),
    createToken("tenant", "acquire:tenant/"),
    createToken("leaker", "acquire:leak/"),
    createToken("crowd", "acquire:crowd/"),
    createToken("load", "acquire:load/"),
    createToken("prometheus", "monitor", "read:app/"),
    createToken("backup", "backup"),
    admin("semaphore", "set", "app/pool", "--capacity", String(semaphoreCapacity)),
  ]);
  const [front = "", monitor = "", ...bridges] = (await freePorts(4)).map((port) => `127.0.0.1:${port}`);
  const site: Site = {
    ...options,
    members,
    longLived: random.pick(members.all),
    abilities,
    quotas,
    issuer,
    nginx: startNginx(workspace, front, addresses),
    nginxUrl: `https://${front}`,
    addresses,
    bridges: new Map(),
    firingAlerts: startPrometheus(
      workspace,
      monitor,
      members.all.map(({ node }) => node.endpoint),
    ),
    admin,
  };
  for (const address of bridges) await deployBridge(site, address, previous);
  return site;
}

/** The environment of a client that connects to the members. */
export function credentials(
  { workspace, addresses }: Pick<Site, "workspace" | "addresses">,
  tokenFile: string,
): Record<string, string> {
  return {
    HOLDFAST_ENDPOINTS: addresses.map((address) => `https://${address}`).join(),
    HOLDFAST_CA: workspace.path("both-ca.crt"),
    HOLDFAST_TOKEN_FILE: workspace.path(tokenFile),
  };
}

/** Gives the cluster's current CA to the clients that may bypass nginx. */
export function publishCa(workspace: Workspace): void {
  workspace.write("both-ca.crt", `${authority.certificate}\n${readFileSync(workspace.path("tls/ca.crt"))}`);
}

/** Returns false if the bridge exits instead of listening. */
export async function deployBridge(site: Site, address: string, { server }: Installation): Promise<boolean> {
  site.bridges.get(address)?.child.kill("SIGTERM");
  await site.bridges.get(address)?.exit;
  const command = [process.execPath, server.program, "bridge", "zookeeper", address];
  const environment = credentials(site, "zookeeper.token");
  const bridge = site.workspace.start("bridges", onOwnHost(command), { environment });
  site.bridges.set(address, bridge);
  const { hostname: host, port } = new URL(`tcp://${address}`);
  await within(60_000, () => bridge.child.exitCode !== null || isListening({ host, port: Number(port) }));
  return bridge.child.exitCode === null;
}

/** Uses the manual's configuration, and terminates TLS with a certificate from another CA than the cluster's. */
function startNginx(workspace: Workspace, address: string, upstreams: readonly string[]): Started {
  const { certificate, key } = issued("nginx");
  const pem = workspace.write("nginx.pem", `${certificate}\n${key}`);
  const blocks = documentedConfig(upstreams.map((upstream) => `https://${upstream}`))
    .replace(
      "listen 7400;",
      `listen ${address} ssl; ssl_protocols TLSv1.3; ssl_certificate ${pem}; ssl_certificate_key ${pem};`,
    )
    .replace("proxy_connect_timeout 1s", "proxy_connect_timeout 3s")
    .replace("proxy_pass http:", "proxy_ssl_protocols TLSv1.3; proxy_pass https:");
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(
    (name) => `${name}_temp_path nginx;`,
  );
  const config = `daemon off; pid nginx.pid; error_log stderr warn; worker_shutdown_timeout 5s; events {}
    http { access_log off; ${paths.join(" ")}\n${blocks}}`;
  return workspace.start("nginx", [
    "setsid",
    present(find("nginx"), "nginx"),
    "-c",
    workspace.write("nginx.conf", config),
    "-p",
    workspace.directory,
  ]);
}
