/** Puts a delay in front of a server's peer port. The relay runs on the benchmark's host, outside any CPU quota. */
import { spawn } from "node:child_process";
import type { Socket } from "node:net";
import { networkInterfaces } from "node:os";
import { fileURLToPath } from "node:url";
import type { Server } from "../systems/system.ts";

const program = fileURLToPath(new URL("relay-main.js", import.meta.url));

/** Returns the address at which the other members reach this one. */
export function relayAddressOf({ host, peerPorts }: Server): readonly [host: string, port: number] {
  const bridge = networkInterfaces()["eth0"]?.find(({ family }) => family === "IPv4")?.address;
  return [host === "127.0.0.1" ? host : (bridge ?? host), peerPorts[1]];
}

/** The relay ends with this process. */
export function startRelay(member: Server, roundTripMs: number): void {
  const args = [...relayAddressOf(member), member.host, member.peerPorts[0], roundTripMs / 2].map(String);
  const child = spawn(process.execPath, [program, ...args], { stdio: ["pipe", "ignore", "inherit"] });
  child.unref();
  (child.stdin as Socket).unref();
}
