/**
 * The `holdfast dev` directory: a cluster file that starts with a marker, and one data directory per node. A
 * non-empty directory without the marker is rejected. Files that `holdfast dev` did not create are never
 * modified.
 *
 *   cluster.yaml   generated; kept unless the ports change
 *   n1/ n2/ n3/    node data
 *   n1.log …       node logs since the last start
 *   tls/           certificates and the admin token, with `--secure`
 *   .gitignore     keeps the directory out of version control
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join, resolve } from "node:path";
import { renewCertificates } from "../../server/certs/authority.ts";
import { loadClusterFile } from "../../server/config/cluster-file.ts";
import type { ClusterConfig } from "../../server/config/types.ts";
import { initDataDirectory, storeDirectoryName } from "../../server/storage/data-directory.ts";
import { readIdentity } from "../../server/storage/identity.ts";
import { isOpenElsewhere } from "../../server/storage/store-check.ts";
import { CliError, exitCodes } from "../exit-codes.ts";

export interface DevNode {
  readonly id: string;
  readonly httpPort: number;
  readonly peerPort: number;
  readonly dataPath: string;
  readonly logPath: string;
}

export type DevDirectory = Awaited<ReturnType<typeof prepareDevDirectory>>;

export interface DevDirectoryOptions {
  readonly data: string;
  readonly nodes?: number;
  readonly port?: number;
  readonly fresh?: boolean;
  readonly secure?: boolean;
}

export const devHost = "127.0.0.1";
const marker = "# Made by `holdfast dev`";
const ignoreName = ".gitignore";
const defaultNodes = 3;
const defaultPort = 7400;
const peerPortOffset = 10;

/**
 * Finds or creates the directory, and empties it if `fresh` is set. All validation happens before anything is
 * written. Rejects with CliError (71, 73, 78) or ConfigError, for example if a cluster is running in the
 * directory or a port is in use.
 */
export async function prepareDevDirectory(options: DevDirectoryOptions) {
  const { data, fresh: isFresh = false } = options;
  const path = resolve(data);
  const configPath = join(path, "cluster.yaml");
  try {
    if (existsSync(path)) {
      checkOwn(path, configPath);
      await checkIdle(path);
    }
    const before = !isFresh && existsSync(configPath) ? readConfig(configPath) : undefined;
    const nodes = plan(path, options, before);
    await checkPorts(nodes);
    mkdirSync(path, { recursive: true, mode: 0o700 });
    if (isFresh) wipe(path);
    const isSecure = options.secure === true || before?.security.tls !== undefined;
    const isUnchanged =
      before?.members[0]?.http.port === nodes[0]?.httpPort &&
      isSecure === (before?.security.tls !== undefined);
    if (!isUnchanged) writeFileSync(configPath, formatClusterFile(nodes, isSecure));
    writeFileSync(join(path, ignoreName), "*\n");
    const { clusterName, security } = readConfig(configPath);
    const members = nodes.map(({ id }) => ({ clusterName, id, hosts: ["localhost", devHost, "::1"] }));
    if (security.tls !== undefined) renewCertificates(security.tls, members, { now: new Date() });
    for (const { id, dataPath } of nodes) {
      if (!existsSync(dataPath) || readdirSync(dataPath).length === 0)
        initDataDirectory({ path: dataPath, clusterName, name: id });
    }
    return {
      path,
      configPath,
      nodes,
      // If no node has ever run, all nodes must be up to bootstrap the cluster.
      isNew: !nodes.some(({ dataPath }) => isBootstrapped(dataPath)),
      /** The certificate directory. Undefined without TLS. */
      tls: security.tls,
    };
  } catch (error) {
    // Suggest another directory only for system errors, and rethrow anything else.
    const { code, message } = error as NodeJS.ErrnoException;
    if (typeof code !== "string" || !/^E[A-Z]+$/.test(code)) throw error;
    const detail = `cannot use ${path}: ${message}\nChoose another directory with --data.`;
    throw new CliError({ exitCode: exitCodes.cannotCreate, code: "unusable", detail }, error);
  }
}

/**
 * A node with an unreadable identity file counts as bootstrapped. `server` will reject the file and explain
 * why.
 */
function isBootstrapped(dataPath: string): boolean {
  try {
    return readIdentity(dataPath)?.state !== "new";
  } catch {
    return true;
  }
}

/**
 * Throws if nodes are running in the directory, because their data and ports must not change while they run.
 */
async function checkIdle(path: string): Promise<void> {
  for (const name of readdirSync(path)) {
    const store = join(path, name, storeDirectoryName);
    if (!/^n\d$/.test(name) || !existsSync(store) || !(await isOpenElsewhere(store))) continue;
    const detail = `a cluster is already running in ${path} (${name})\nStop it, or choose another directory with --data.`;
    throw new CliError({ exitCode: exitCodes.cannotCreate, code: "in-use", detail });
  }
}

/** Throws unless the directory is empty or was created by `holdfast dev`. */
function checkOwn(path: string, configPath: string): void {
  if (readdirSync(path).length === 0) return;
  if (existsSync(configPath) && readFileSync(configPath, "utf8").startsWith(marker)) return;
  const detail = `${path} is not empty and was not created by \`holdfast dev\`\nChoose another directory with --data.`;
  throw new CliError({ exitCode: exitCodes.cannotCreate, code: "not-empty", detail });
}

/**
 * Empties the directory. The cluster file is deleted last, because it marks the directory as belonging to
 * `holdfast dev`.
 */
function wipe(path: string): void {
  for (const name of readdirSync(path)) {
    if (/^n\d(\.log)?$/.test(name)) rmSync(join(path, name), { recursive: true, force: true });
  }
  rmSync(join(path, ignoreName), { force: true });
  rmSync(join(path, "cluster.yaml"), { force: true });
}

function readConfig(configPath: string): ClusterConfig {
  return loadClusterFile(configPath, { environment: {}, flags: new Map() }).config;
}

function plan(
  path: string,
  options: DevDirectoryOptions,
  before: ClusterConfig | undefined,
): readonly DevNode[] {
  const count = options.nodes ?? before?.members.length ?? defaultNodes;
  if (before !== undefined && before.members.length !== count) {
    const detail =
      `${path} contains a cluster of ${before.members.length} nodes, which --nodes cannot resize\n` +
      "Omit --nodes, start over with --fresh, or choose another directory with --data.";
    throw new CliError({ exitCode: exitCodes.configuration, code: "configuration", detail });
  }
  const port = options.port ?? before?.members[0]?.http.port ?? defaultPort;
  return Array.from({ length: count }, (_, index) => {
    const id = `n${index + 1}`;
    return {
      id,
      httpPort: port + index,
      peerPort: port + peerPortOffset + index,
      dataPath: join(path, id),
      logPath: join(path, `${id}.log`),
    };
  });
}

async function checkPorts(nodes: readonly DevNode[]): Promise<void> {
  for (const port of nodes.flatMap(({ httpPort, peerPort }) => [httpPort, peerPort])) {
    const why = await probePort(port);
    if (why === undefined) continue;
    const other = (nodes[0]?.httpPort ?? defaultPort) + 100;
    // Under `npm start`, options must follow `--`, or npm would consume them.
    const command = process.env["npm_lifecycle_event"] === "start" ? "npm start --" : "holdfast dev";
    const detail = `port ${port} ${why}\nChoose other ports with --port: \`${command} --port ${other}\`.`;
    throw new CliError({ exitCode: exitCodes.cannotListen, code: "cannot-listen", detail });
  }
}

function probePort(port: number): Promise<string | undefined> {
  return new Promise((resolve) => {
    const probe = createServer();
    probe.once("error", ({ code, message }: NodeJS.ErrnoException) => {
      resolve(code === "EADDRINUSE" ? "is in use by another process" : `cannot be used: ${message}`);
    });
    probe.listen({ port, host: devHost, exclusive: true }, () => probe.close(() => resolve(undefined)));
  });
}

function formatClusterFile(nodes: readonly DevNode[], isSecure: boolean): string {
  const members = nodes.map(
    ({ id, httpPort, peerPort }) =>
      `  - { id: ${id}, peer: "${devHost}:${peerPort}", http: "${devHost}:${httpPort}" }`,
  );
  return [
    `${marker}, for development only. You can add timing, settings and limits; changing the ports regenerates this file.`,
    "clusterName: dev",
    "members:",
    ...members,
    ...(isSecure ? ["security: { tls: tls }"] : []),
    "",
  ].join("\n");
}
