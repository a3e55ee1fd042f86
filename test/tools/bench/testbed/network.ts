/**
 * The network between the servers and their clients: either loopback, or a bridge with one network
 * namespace per host. The bridge is created in the benchmark's own namespace, so the host's interfaces are
 * never changed. The kernel removes the namespaces when their processes exit.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { networkInterfaces } from "node:os";
import { type CommandLine, environment, run } from "./programs.ts";

export interface BenchNetwork {
  /** Runs a command that must only affect one host, and returns its output. */
  runIsolated(index: number, command: CommandLine): string;
  hostOf(index: number): string;
  /** Returns a command that runs `command` on a server's host, without changing its PID. */
  onHost(index: number, command: CommandLine): CommandLine;
  /** While a host is disconnected, its packets are silently dropped in both directions. */
  setConnected(index: number, isConnected: boolean): void;
}

const loopback: BenchNetwork = {
  hostOf: () => "127.0.0.1",
  onHost: (_index, command) => command,
  runIsolated: rejectOnLoopback,
  setConnected: rejectOnLoopback,
};

function rejectOnLoopback(): never {
  throw new Error("this workload needs Linux network namespaces (unshare, nsenter and ip)");
}

/** Returns the command prefix that gives the benchmark its own network namespace, or undefined if none works. */
export function findIsolation(): CommandLine | undefined {
  const probe = "ip link add name hub type bridge && ip link add type veth && nsenter --version";
  const candidates: readonly CommandLine[] = [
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

/** Host `count` is this process's. Returns loopback unless this process is in an empty network namespace. */
export async function createNetwork(count: number): Promise<BenchNetwork> {
  if (Object.keys(networkInterfaces()).length > 0) return loopback;
  const pids = await Promise.all(Array.from({ length: count }, createNamespace));
  const onHost = (index: number, command: CommandLine): CommandLine =>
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
    runIsolated: (index, command) => run(onHost(index, command)),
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
