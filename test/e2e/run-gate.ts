/** A proxy that delays chosen requests, so that a test can order the requests of several runs. */
import { once } from "node:events";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { onTestFinished } from "vitest";
import type { Cluster } from "../support/cluster.ts";

export interface Gate {
  readonly url: string;
  /** Returns how many requests have been delayed. */
  blocked(): number;
  /** Returns one `METHOD path` line for each request that has a response. */
  completed(): string;
  open(): void;
}

/** Delays the requests whose `METHOD path` matches `pattern`, until `open` is called. */
export async function startGate(cluster: Cluster, pattern?: RegExp): Promise<Gate> {
  const delayed: (() => void)[] = [];
  let isOpen = false;
  let completed = "";
  const server = createServer((incoming, outgoing) => {
    const { method, url, headers } = incoming;
    const line = `${method} ${url}`;
    const forward = (): void => {
      const upstream = request(`${cluster.urls[0]}${url}`, { method, headers }, (response) => {
        completed += `${line}\n`;
        response.pipe(outgoing.writeHead(response.statusCode ?? 502, response.headers));
      });
      incoming.pipe(upstream).on("error", () => outgoing.destroy());
    };
    if (!isOpen && pattern?.test(line)) delayed.push(forward);
    else forward();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    blocked: () => delayed.length,
    completed: () => completed,
    open: () => {
      isOpen = true;
      for (const forward of delayed) forward();
    },
  };
}
