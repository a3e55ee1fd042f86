/** Status requests to a server under test. Each rejects if the server does not respond in time. */
import { connect } from "node:net";
import { timeoutSignal } from "../../../support/cluster.ts";
import type { Server } from "./system.ts";

export const probeTimeoutMs = 2_000;
/** For a request that reads many keys. */
export const scanTimeoutMs = 30_000;

export function endpointOf({ host, port }: Server): string {
  return `${host}:${port}`;
}

/** Sends a GET request unless there is JSON, and returns the response body. Rejects unless the status is 2xx. */
export async function httpProbe(
  member: Server,
  path: string,
  json?: object,
  timeoutMs = probeTimeoutMs,
  method: "POST" | "PUT" = "POST",
): Promise<string> {
  const response = await fetch(`http://${endpointOf(member)}${path}`, {
    signal: timeoutSignal(timeoutMs),
    ...(json && {
      method,
      headers: { "content-type": "application/json" },
      body: JSON.stringify(json),
    }),
  });
  const body = await response.text();
  if (!response.ok) throw new Error(`${path} returned ${response.status}: ${body.slice(0, 600)}`);
  return body;
}

/** Sends `request`, and returns everything received until the server closes the connection. */
export async function tcpProbe({ host, port }: Server, request: string): Promise<string> {
  const socket = connect({ host, port, signal: timeoutSignal(probeTimeoutMs) }).setEncoding("utf8");
  socket.write(request);
  let response = "";
  for await (const chunk of socket) response += String(chunk);
  return response;
}
