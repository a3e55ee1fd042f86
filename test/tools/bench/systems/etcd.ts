/** etcd with its default settings. */
import { join } from "node:path";
import type { Settings } from "../settings.ts";
import { type CommandLine, run } from "../testbed/programs.ts";
import { endpointOf, httpProbe, scanTimeoutMs } from "./probes.ts";
import { type Server, type ServerStatus, type System, tlsFile } from "./system.ts";

/** Debian installs Go libraries as source, so the build needs no download. */
const goPath = "/usr/share/gocode";
export const goEnvironment = { ...process.env, GOPATH: goPath, GO111MODULE: "off", GOFLAGS: "" };

export const etcd: System = {
  requirements: {
    "etcd-server": "etcd",
    "golang-go": "go",
    "golang-etcd-server-dev": join(goPath, "src/go.etcd.io/etcd/clientv3"),
  },
  describe: () =>
    `etcd ${/Version: (\S+)/.exec(run(["etcd", "--version"]))?.[1]}: default settings; Go client with \`concurrency.Mutex\``,
  configure,
  statusOf,
  countClaims,
  commit: (member) => httpProbe(member, "/v3/kv/put", { key: btoa("probe") }),
};

function configure(member: Server, members: readonly Server[], { tls }: Settings): CommandLine {
  const peerUrl = ({ host, peerPorts }: Server): string => `http://${host}:${peerPorts[0]}`;
  return [
    "etcd",
    `--name=${member.id}`,
    `--data-dir=${member.data}`,
    `--listen-client-urls=http://${endpointOf(member)}${tls ? `,https://${member.host}:${member.tlsPort}` : ""}`,
    ...(tls
      ? [`--cert-file=${tlsFile(member, "node.crt")}`, `--key-file=${tlsFile(member, "node.key")}`]
      : []),
    `--advertise-client-urls=http://${endpointOf(member)}`,
    `--listen-peer-urls=${peerUrl(member)}`,
    `--initial-advertise-peer-urls=${peerUrl(member)}`,
    `--initial-cluster=${members.map((each) => `${each.id}=${peerUrl(each)}`).join()}`,
  ];
}

interface Status {
  readonly leader?: string;
  readonly raftTerm: string;
  readonly header: { readonly member_id: string };
}

async function statusOf(member: Server): Promise<ServerStatus> {
  // The health check is a quorum read, so it succeeds only on a member that has caught up.
  await httpProbe(member, "/health");
  const body = await httpProbe(member, "/v3/maintenance/status", {});
  const { leader, header, raftTerm } = JSON.parse(body) as Status;
  return { isLeader: leader === header.member_id, term: Number(raftTerm) };
}

/** A mutex has one key for each holder or waiter. */
async function countClaims(leader: Server, prefix: string): Promise<number> {
  const range = { key: btoa(prefix), range_end: btoa(`${prefix}\xff`), count_only: true };
  const body = await httpProbe(leader, "/v3/kv/range", range, scanTimeoutMs);
  return Number((JSON.parse(body) as { count?: string }).count ?? 0);
}
