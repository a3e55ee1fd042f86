/**
 * HAProxy as a TCP load balancer. Each backend is a process that terminates TLS for one node, with another CA than the
 * cluster's. A client that trusts only that CA cannot bypass the load balancer, although all share one host.
 */
import { present } from "../../../../src/base/assert.ts";
import { find } from "../../../interop/programs.ts";
import { issued } from "../../../support/certificates.ts";
import { freePorts, isListening } from "../../../support/ports.ts";
import type { Site } from "./site.ts";
import { type Started, type Workspace, within } from "./workspace.ts";

export interface Balancer {
  /** For its clients. */
  readonly environment: Readonly<Record<string, string>>;
  readonly backends: readonly Started[];
  stop(): Promise<unknown>;
}

const host = "127.0.0.1";

export async function startBalancer({ workspace, members }: Site): Promise<Balancer> {
  const { certificate, key } = issued("haproxy");
  const pem = workspace.write("haproxy.pem", `${certificate}\n${key}`);
  const backends = [];
  for (const { id, node } of members.all)
    backends.push(
      await startHaproxy(workspace, `ssl crt ${pem}`, [`server ${id} ${node.endpoint} ssl verify none`]),
    );
  const front = await startHaproxy(workspace, "", [
    "balance roundrobin",
    "option httpchk GET /readyz",
    // Five pauses and five timeouts remove a hung backend after 10 s.
    "default-server check check-ssl verify none inter 1s fall 5",
    ...backends.map(({ port }) => `server ${port} ${host}:${port}`),
  ]);
  const processes = [front, ...backends];
  return {
    environment: {
      HOLDFAST_ENDPOINTS: `https://${host}:${front.port}`,
      HOLDFAST_CA: workspace.path("public-ca.crt"),
    },
    backends,
    stop: () => Promise.all(processes.map(({ kill }) => kill())),
  };
}

async function startHaproxy(
  workspace: Workspace,
  bindOptions: string,
  lines: readonly string[],
): Promise<Started & { readonly port: number }> {
  const port = present((await freePorts(1))[0], "a port");
  const config = [
    "global\nmaxconn 1000\nnbthread 1",
    "defaults\nmode tcp\ntimeout connect 3s\ntimeout client 10m\ntimeout server 10m",
    `listen holdfast\nbind ${host}:${port} ${bindOptions}`,
    ...lines,
  ];
  const path = workspace.write(`haproxy-${port}.cfg`, `${config.join("\n")}\n`);
  const started = workspace.start("haproxy", [
    "setsid",
    present(find("haproxy"), "HAProxy"),
    "-db",
    "-f",
    path,
  ]);
  if (!(await within(10_000, () => isListening({ host, port }))))
    throw new Error("HAProxy did not start; see haproxy.log");
  return { ...started, port };
}
