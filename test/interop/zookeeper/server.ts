/** Starts a real ZooKeeper server from Debian's packages. `endAll` stops it. */
import { mkdtempSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { startFile } from "../../cli/process.ts";
import { freePorts } from "../../support/ports.ts";
import { until } from "../../support/wait.ts";
import { find } from "../programs.ts";

export const hasZooKeeper = find("zkServer.sh") !== undefined && find("javac") !== undefined;

const jars = ["curator-client", "curator-framework", "curator-recipes", "guava", "slf4j-api", "zookeeper"];
export const classPath = [...jars, "zookeeper-jute", "zookeeper-recipes-election", "zookeeper-recipes-lock"]
  .map((name) => `/usr/share/java/${name}.jar`)
  .join(":");

/** Returns the server's address. Its files are in a new directory inside `parent`. */
export async function startZooKeeper(parent: string): Promise<string> {
  const [port = 0] = await freePorts(1);
  const data = mkdtempSync(join(parent, "zookeeper-"));
  const settings = [
    "tickTime=2000",
    `dataDir=${data}`,
    `clientPort=${port}`,
    "clientPortAddress=127.0.0.1",
    "maxClientCnxns=0",
    "forceSync=no",
    "admin.enableServer=false",
  ];
  const config = join(data, "zoo.cfg");
  writeFileSync(config, `${settings.join("\n")}\n`);
  startFile("java", ["-cp", classPath, "org.apache.zookeeper.server.quorum.QuorumPeerMain", config]);
  await until(() => isServing(port));
  return `127.0.0.1:${port}`;
}

/** The port opens before the server accepts sessions. */
function isServing(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, "127.0.0.1", () => socket.write("srvr"));
    socket.on("data", (text) => resolve(text.includes("Zookeeper version")));
    socket.on("error", () => undefined).on("close", () => resolve(false));
    socket.setTimeout(2_000, () => socket.destroy());
  });
}
