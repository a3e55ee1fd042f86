/**
 * The network between a driver's servers and its clients: either loopback, or a bridge with one network
 * namespace per server. The bridge is created in the driver's own namespace, so the host's interfaces are
 * never changed. The kernel removes the namespaces when their processes exit.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { networkInterfaces } from "node:os";
import { environment, run } from "./programs.ts";
import type { Command } from "./system.ts";

export interface Network {
  hostOf(index: number): string;
  /** Returns a command that runs `command` on a server's host, without changing its PID. */
  onHost(index: number, command: Command): Command;
  /** While a host is disconnected, its packets are silently dropped in both directions. */
  setConnected(index: number, isConnected: boolean): void;
}

export const loopback: Network = {
  hostOf: () => "127.0.0.1",
  onHost: (_index, command) => command,
  setConnected() {
    throw new Error("packets cannot be dropped on the loopback interface");
  },
};

/** Returns the command prefix that gives a driver its own network namespace, or undefined if none works. */
export function findIsolation(): Command | undefined {
  const probe = "ip link add name hub type bridge && ip link add type veth && nsenter --version";
  const candidates: readonly Command[] = [
    ["unshare", "--net"],
    ["unshare", "--map-root-user", "--net"],
  ];
  return candidates.find((prefix) => {
    try {
      run([...prefix, "sh", "-c", probe]);
      return true;
    } catch {
      return false;
    }
  });
}

/** Hosts 0 to `count - 1` are the servers, and the clients use the bridge's own address. */
export async function createPrivateNetwork(count: number): Promise<Network> {
  if (Object.keys(networkInterfaces()).length > 0)
    throw new Error("the private network can only be created in an empty network namespace");
  const pids = await Promise.all(Array.from({ length: count }, createNamespace));
  const onHost = (index: number, command: Command): Command =>
    index === count ? command : ["nsenter", `--net=/proc/${pids[index]}/ns/net`, ...command];
  const ip = (index: number, args: string): void => void run(onHost(index, ["ip", ...args.split(" ")]));
  ip(count, "link add name eth0 type bridge");
  for (const [i, pid] of pids.entries()) {
    ip(count, `link add name port${i} type veth peer name eth0 netns ${pid}`);
    ip(count, `link set port${i} master eth0 up`);
  }
  for (let i = 0; i <= count; i++) {
    ip(i, "link set lo up");
    ip(i, `link set eth0 address ${macOf(i)} up`);
    ip(i, `address add ${addressOf(i)}/24 dev eth0`);
    // Without static entries, a failed ARP lookup would report a disconnected host as unreachable.
    for (let other = 0; other <= count; other++)
      if (other !== i) ip(i, `neighbor add ${addressOf(other)} lladdr ${macOf(other)} dev eth0`);
  }
  return {
    hostOf: addressOf,
    onHost,
    setConnected: (index, isConnected) =>
      ip(count, `link set port${index} ${isConnected ? "master eth0" : "nomaster"}`),
  };
}

/** Returns the PID of a process that keeps a new namespace alive until this process exits. */
async function createNamespace(): Promise<number | undefined> {
  const holder = spawn("unshare", ["--net", "sh", "-c", "echo; exec cat"], {
    env: environment,
    stdio: ["pipe", "pipe", "inherit"],
  });
  await once(holder.stdout, "data");
  return holder.pid;
}

/** 192.0.2.0/24 is reserved for documentation (RFC 5737). */
function addressOf(index: number): string {
  return `192.0.2.${index + 1}`;
}

function macOf(index: number): string {
  return `02:00:00:00:00:0${index + 1}`;
}
