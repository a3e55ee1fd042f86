/** etcd: three nodes with default settings, under load from its own Go client (etcd-load/main.go). */
import { join } from "node:path";
import { endpointOf, httpProbe } from "./probes.ts";
import { artifacts, compileIfStale, run, sources } from "./programs.ts";
import type { Command, Member, Role, System } from "./system.ts";

const source = join(sources, "etcd-load/main.go");
const program = join(artifacts, "etcd-load");
/** Debian installs Go libraries as source, so the build needs no download. */
const goPath = "/usr/share/gocode";
export const goEnvironment = { ...process.env, GOPATH: goPath, GO111MODULE: "off", GOFLAGS: "" };

export const etcd: System = {
  description: "3 nodes, default settings, log synced; Go client with `concurrency.Mutex`",
  nodes: 3,
  workloads: ["W1a", "W2", "W4"],
  requirements: {
    "etcd-server": "etcd",
    "golang-go": "go",
    "golang-etcd-server-dev": join(goPath, "src/go.etcd.io/etcd/clientv3"),
  },
  load: [program],
  build,
  version: () => /Version: (\S+)/.exec(run(["etcd", "--version"]))?.[1] ?? "",
  configure,
  roleOf,
};

function build(): void {
  compileIfStale(source, program, () => run(["go", "build", "-o", program, source], goEnvironment));
}

function configure(member: Member, members: readonly Member[]): Command {
  const peerUrl = ({ host, peerPorts }: Member): string => `http://${host}:${peerPorts[0]}`;
  return [
    "etcd",
    `--name=${member.id}`,
    `--data-dir=${member.data}`,
    `--listen-client-urls=http://${endpointOf(member)}`,
    `--advertise-client-urls=http://${endpointOf(member)}`,
    `--listen-peer-urls=${peerUrl(member)}`,
    `--initial-advertise-peer-urls=${peerUrl(member)}`,
    `--initial-cluster=${members.map((each) => `${each.id}=${peerUrl(each)}`).join()}`,
  ];
}

interface Status {
  readonly leader?: string;
  readonly header: { readonly member_id: string };
}

async function roleOf(member: Member): Promise<Role> {
  // The health check is a quorum read, so it succeeds only on a member that has caught up.
  await httpProbe(member, "/health");
  const body = await httpProbe(member, "/v3/maintenance/status", { method: "POST", body: "{}" });
  const { leader, header } = JSON.parse(body) as Status;
  return leader === header.member_id ? "leader" : "follower";
}
