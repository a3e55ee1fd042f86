/** `holdfast bridge`: runs a bridge until it is stopped. Each bridge is imported only when it is called. */
import { once } from "node:events";
import { statSync } from "node:fs";
import type { AddressInfo, Server } from "node:net";
import { resolve } from "node:path";
import { errorMessageOf } from "../../base/error-message.ts";
import { formatAddress, type HostPort } from "../../base/host-port.ts";
import type { Bridge } from "../../bridges/common/monitor.ts";
import type { Password } from "../../bridges/opentofu/password.ts";
import type { ZooKeeperLimits } from "../../bridges/zookeeper/bridge.ts";
import type { Online } from "../declare.ts";
import { CliError, exitCodes, usageError } from "../exit-codes.ts";
import { connect, getView, withOutageAdvice } from "../http-client.ts";
import type { Output } from "../output.ts";
import { createServiceLog, withQueuedStderr } from "../service-log.ts";
import { type StopReason, watchForStop } from "../signals.ts";

interface MonitorOption {
  readonly monitor?: string;
}

export async function zookeeper({
  operands,
  options,
  output,
}: Online<ZooKeeperLimits & MonitorOption>): Promise<number> {
  const address = parseListenAddress(operands[0] ?? "2181");
  const monitor = parseMonitorAddress(options);
  const { nodesMax, watchesMax, connectionsPerAddressMax } = options;
  const client = connect(options);
  // Probe the cluster first, so that a missing permission or an outdated node is reported as a regular CLI
  // error.
  await getView(client, "/v1/changes?name=zk&values=true");
  const { createZooKeeperBridge } = await import("../../bridges/zookeeper/bridge.ts");
  const { signal } = watchForStop();
  const bridge = await createZooKeeperBridge({
    nodesMax,
    watchesMax,
    connectionsPerAddressMax,
    endpoints: client.endpoints,
    timeoutMs: client.timeoutMs,
    usesFullTimeout: options.hasExplicitTimeout === true,
    signal,
    log: createServiceLog(output, "bridge"),
  }).catch((error: unknown) => Promise.reject(startFailure(error)));
  const bound = await listen(bridge.server, address);
  const stopMonitor = await maybeStartMonitor(bridge, monitor, output);
  output.line({ event: "listening", address: bound }, `clients of ZooKeeper can connect to ${bound}`);
  return withQueuedStderr(() => untilStopped(signal).finally(stopMonitor));
}

export async function opentofu({
  operands,
  options,
  output,
}: Online<{ readonly port: number } & MonitorOption>): Promise<number> {
  const monitor = parseMonitorAddress(options);
  const directory = resolve(operands[0] ?? "");
  if (statSync(directory, { throwIfNoEntry: false })?.isDirectory() !== true) {
    const detail = `${directory} is not a directory. Check the path, or create the directory if this is a new backend.`;
    throw new CliError({ exitCode: exitCodes.cannotCreate, code: "no-directory", detail });
  }
  const { plain: requests, timeoutMs } = connect(options, undefined, { isLongLived: true });
  const password = await passwordOf(directory);
  const { createOpenTofuBridge } = await import("../../bridges/opentofu/bridge.ts");
  const { signal } = watchForStop();
  const log = createServiceLog(output, "bridge");
  const bridge = createOpenTofuBridge({ directory, password, requests, timeoutMs, log });
  const bound = await listen(bridge.server, { host: "127.0.0.1", port: options.port });
  const stopMonitor = await maybeStartMonitor(bridge, monitor, output);
  output.line(
    { event: "listening", address: bound, passwordFile: password.path },
    `serving state files from ${directory} at http://${bound}\nbefore you run tofu or terraform: ${password.exportCommand}`,
  );
  return withQueuedStderr(async () => {
    const exitCode = await untilStopped(signal).finally(stopMonitor);
    // Lets writes in flight finish.
    await once(bridge.server.close(), "close");
    return exitCode;
  });
}

async function passwordOf(directory: string): Promise<Password> {
  const { loadPassword } = await import("../../bridges/opentofu/password.ts");
  try {
    return loadPassword(directory);
  } catch (error) {
    const detail = `Cannot use the bridge's password file: ${errorMessageOf(error)}`;
    throw new CliError({ exitCode: exitCodes.cannotCreate, code: "password-file", detail }, error);
  }
}

function parseMonitorAddress({ monitor }: MonitorOption): HostPort | undefined {
  return monitor === undefined ? undefined : parseListenAddress(monitor);
}

/** Returns a function that stops the monitor. */
async function maybeStartMonitor(
  bridge: Bridge,
  address: HostPort | undefined,
  output: Output,
): Promise<() => void> {
  if (address === undefined) return () => undefined;
  const { createMonitor } = await import("../../bridges/common/monitor.ts");
  const server = createMonitor(bridge);
  const bound = await listen(server, address).catch((error: unknown) => {
    bridge.server.close();
    throw error;
  });
  output.note("monitoring", `serving /readyz and /metrics at http://${bound}`, { address: bound });
  return () => server.close().closeAllConnections();
}

/** Parses `[HOST:]PORT`. The default host is the loopback address. */
function parseListenAddress(text: string): HostPort {
  const [, host, port] = /^(?:\[?(.*?)\]?:)?(\d+)$/.exec(text) ?? [];
  if (port === undefined || Number(port) > 65_535)
    throw usageError(`invalid listen address "${text}": expected PORT or HOST:PORT`);
  return { host: host || "127.0.0.1", port: Number(port) };
}

function startFailure(error: unknown): unknown {
  const advised = withOutageAdvice(error);
  if (advised instanceof CliError) return advised;
  const detail = `The bridge cannot start: ${errorMessageOf(error)}`;
  return new CliError({ exitCode: exitCodes.failed, code: "failed", detail }, error);
}

/** Returns the address that the server is bound to, with the actual port if port 0 was requested. */
async function listen(server: Server, address: HostPort): Promise<string> {
  try {
    await once(server.listen(address), "listening");
  } catch (error) {
    const detail = `Cannot listen on ${formatAddress(address)}: ${errorMessageOf(error)}`;
    throw new CliError({ exitCode: exitCodes.cannotListen, code: "cannot-listen", detail }, error);
  }
  const { address: host, port } = server.address() as AddressInfo;
  return formatAddress({ host, port });
}

/** Resolves with the exit code for the signal that stops the bridge. */
async function untilStopped(signal: AbortSignal): Promise<number> {
  if (!signal.aborted) await once(signal, "abort");
  return (signal.reason as StopReason).exitCode;
}
