/** Status requests to a server under test. Each rejects if the server does not respond in time. */
import { connect } from "node:net";
import { timeoutSignal } from "../../../support/cluster.ts";
import type { Member } from "./system.ts";

const timeoutMs = 500;

export function endpointOf({ host, port }: Member): string {
  return `${host}:${port}`;
}

/** Returns the response body. Rejects unless the status is 2xx. */
export async function httpProbe(member: Member, path: string, init: RequestInit = {}): Promise<string> {
  const response = await fetch(`http://${endpointOf(member)}${path}`, {
    signal: timeoutSignal(timeoutMs),
    ...init,
  });
  const body = await response.text();
  if (!response.ok) throw new Error(`${path} returned ${response.status}`);
  return body;
}

/** Sends `request`, and returns everything received until the server closes the connection. */
export async function tcpProbe({ host, port }: Member, request: string): Promise<string> {
  const socket = connect({ host, port, signal: timeoutSignal(timeoutMs) }).setEncoding("utf8");
  socket.write(request);
  let response = "";
  for await (const chunk of socket) response += String(chunk);
  return response;
}
