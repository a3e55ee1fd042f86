/** Gives a driver its own loopback interface, so that a scenario decides what listens at the default endpoints. */
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { connect, type Server, type Socket } from "node:net";
import { pipeline } from "node:stream";
import type { DriverCommand } from "./driver.ts";

export const canCreateNetwork = spawnSync("unshare", ["--net", "ip", "link", "set", "lo", "up"]).status === 0;

/** Runs in the namespace. A listening socket stays in that namespace when it is passed to another process. */
const provideListeners = `
require("node:child_process").execSync("ip link set lo up");
process.on("message", () => {
  const server = require("node:net").createServer();
  server.listen(7400, "127.0.0.1", () => process.send("listening", server, () => server.close()));
});
process.send("ready");`;

export class PrivateNetwork {
  readonly #owner: ChildProcess;
  readonly #sockets = new Set<Socket>();
  #server: Server | undefined;

  private constructor(owner: ChildProcess) {
    this.#owner = owner;
  }

  static async create(): Promise<PrivateNetwork> {
    const owner = spawn("unshare", ["--net", process.execPath, "-e", provideListeners], {
      stdio: ["ignore", "inherit", "inherit", "ipc"],
    });
    await once(owner, "message");
    return new PrivateNetwork(owner);
  }

  wrap({ command, environment }: DriverCommand): DriverCommand {
    return {
      command: `nsenter --net=/proc/${this.#owner.pid}/ns/net sh -c 'unset HOLDFAST_ENDPOINTS; eval "exec $DRIVER"'`,
      environment: { ...environment, DRIVER: command },
    };
  }

  /** Forwards the first default endpoint to this URL. */
  async listen(url: string): Promise<void> {
    this.#owner.send("listen");
    const [, server] = (await once(this.#owner, "message")) as [string, Server];
    this.#server = server.on("connection", (socket) => {
      this.#sockets.add(socket);
      pipeline(socket, connect(Number(new URL(url).port), "127.0.0.1"), socket, () => socket.destroy());
    });
  }

  /** Breaks all connections, and refuses new ones. */
  refuse(): void {
    this.#server?.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  remove(): void {
    this.refuse();
    this.#owner.kill();
  }
}
