/** ZooKeeper with the timing of its sample configuration. */
import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { delimiter, join } from "node:path";
import type { Settings } from "../settings.ts";
import { type CommandLine, java, run } from "../testbed/programs.ts";
import { probeTimeoutMs, tcpProbe } from "./probes.ts";
import { type Server, type ServerStatus, type System, tlsFile } from "./system.ts";

const jar = (name: string): string => `/usr/share/java/${name}.jar`;
/** The manifest of zookeeper.jar adds its dependencies, which include Jackson, but not all that TLS needs. */
const serverJars = [
  "zookeeper",
  "slf4j-nop",
  "netty-codec",
  "netty-resolver",
  "netty-transport-native-unix-common",
].map(jar);
export const clientJars = [
  ...serverJars,
  ...["curator-recipes", "curator-framework", "curator-client", "guava"].map(jar),
];

export const zookeeper: System = {
  requirements: {
    zookeeper: jar("zookeeper"),
    "libcurator-recipes-java": jar("curator-recipes"),
    "libcurator-framework-java": jar("curator-framework"),
    "libcurator-client-java": jar("curator-client"),
    "default-jdk-headless": "javac",
  },
  describe: () =>
    `ZooKeeper ${version()}: sample configuration, 1,000 MiB heap limit; Curator's lock recipes`,
  configure,
  statusOf,
  commit,
};

function version(): string {
  const output = run([
    ...java,
    "-cp",
    serverJars.join(delimiter),
    "org.apache.zookeeper.version.VersionInfoMain",
  ]);
  return /\d+(\.\d+)+/.exec(output)?.[0] ?? "";
}

function configure(member: Server, members: readonly Server[], { tls }: Settings): CommandLine {
  const file = join(member.data, "zoo.cfg");
  const settings = [
    "tickTime=2000",
    "initLimit=10",
    "syncLimit=5",
    `dataDir=${member.data}`,
    `clientPortAddress=${member.host}`,
    `clientPort=${member.port}`,
    // The default allows 60 connections per address, and all clients share one address.
    "maxClientCnxns=0",
    "admin.enableServer=false",
    ...(tls ? configureTls(member) : []),
    ...members.map(({ host, peerPorts }, i) => `server.${i + 1}=${host}:${peerPorts.join(":")}`),
  ];
  mkdirSync(member.data);
  writeFileSync(join(member.data, "myid"), `${members.indexOf(member) + 1}\n`);
  writeFileSync(file, `${settings.join("\n")}\n`);
  // The heap limit is the default of ZooKeeper's start script.
  const options = ["-Xmx1000m", "-cp", serverJars.join(delimiter)];
  return [...java, ...options, "org.apache.zookeeper.server.quorum.QuorumPeerMain", file];
}

function configureTls(member: Server): readonly string[] {
  const keyStore = tlsFile(member, "node.pem");
  writeFileSync(
    keyStore,
    ["node.key", "node.crt"].map((name) => readFileSync(tlsFile(member, name))).join(""),
  );
  return [
    `secureClientPortAddress=${member.host}`,
    `secureClientPort=${member.tlsPort}`,
    "serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory",
    `ssl.keyStore.location=${keyStore}`,
    "ssl.clientAuth=none",
  ];
}

async function statusOf(member: Server): Promise<ServerStatus> {
  const status = await tcpProbe(member, "srvr");
  const [, zxid, mode] = /Zxid: (\w+)\nMode: (\w+)/.exec(status) ?? [];
  if (mode === undefined) throw new Error(status);
  // The upper half of a transaction ID is the leader's epoch.
  return { isLeader: mode !== "follower", term: Math.floor(Number(zxid) / 2 ** 32) };
}

async function commit({ host, port }: Server): Promise<void> {
  // A connect request in which every field is zero creates a session, which is a write.
  const request = Buffer.alloc(32);
  request.writeUInt32BE(request.length - 4);
  const socket = connect({ host, port });
  socket.write(request);
  await once(socket, "data", { signal: AbortSignal.timeout(probeTimeoutMs) }).finally(() => socket.destroy());
}
