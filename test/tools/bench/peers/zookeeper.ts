/**
 * ZooKeeper: three nodes with the timing of its sample configuration, under load from Curator's recipes
 * (zookeeper-load/ZooKeeperLoad.java).
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { tcpProbe } from "./probes.ts";
import { artifacts, compileIfStale, run, sources } from "./programs.ts";
import type { Command, Member, Role, System } from "./system.ts";

const source = join(sources, "zookeeper-load/ZooKeeperLoad.java");
const classes = join(artifacts, "zookeeper-load");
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
/** Without this option, a killed JVM leaves a file in the temporary directory. */
const java = ["java", "-XX:-UsePerfData"] as const;

export const zookeeper: System = {
  description: "3 nodes, sample configuration, 1,000 MiB heap limit, log synced; Curator's lock recipes",
  nodes: 3,
  workloads: ["W1a", "W2", "W3", "W4"],
  requirements: {
    zookeeper: jar("zookeeper"),
    "libcurator-recipes-java": jar("curator-recipes"),
    "libcurator-framework-java": jar("curator-framework"),
    "libcurator-client-java": jar("curator-client"),
    "default-jdk-headless": "javac",
  },
  load: [...java, "-cp", [classes, ...clientJars].join(delimiter), "ZooKeeperLoad"],
  build,
  version,
  configure,
  roleOf,
};

function build(): void {
  // Debian's manifests list optional jars that are not installed, which the `path` category reports.
  const options = ["-Xlint:all,-path", "-cp", clientJars.join(delimiter), "-d", classes];
  compileIfStale(source, join(classes, "ZooKeeperLoad.class"), () => run(["javac", ...options, source]));
}

function version(): string {
  const output = run([
    ...java,
    "-cp",
    serverJars.join(delimiter),
    "org.apache.zookeeper.version.VersionInfoMain",
  ]);
  return /\d+(\.\d+)+/.exec(output)?.[0] ?? "";
}

function configure(member: Member, members: readonly Member[]): Command {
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
    ...members.map(({ host, peerPorts }, i) => `server.${i + 1}=${host}:${peerPorts.join(":")}`),
  ];
  mkdirSync(member.data);
  writeFileSync(join(member.data, "myid"), `${members.indexOf(member) + 1}\n`);
  writeFileSync(file, `${settings.join("\n")}\n`);
  // The heap limit is the default of ZooKeeper's start script.
  const options = ["-Xmx1000m", "-cp", serverJars.join(delimiter)];
  return [...java, ...options, "org.apache.zookeeper.server.quorum.QuorumPeerMain", file];
}

async function roleOf(member: Member): Promise<Role | undefined> {
  const mode = /Mode: (\w+)/.exec(await tcpProbe(member, "srvr"))?.[1];
  return mode === "leader" || mode === "follower" ? mode : undefined;
}
