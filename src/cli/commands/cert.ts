/** `holdfast cert`: creates a cluster's TLS certificates and renews those that are due for renewal. */
import { dirname, join, resolve } from "node:path";
import { formatAddress } from "../../base/host-port.ts";
import { prepareForExternalCa, type Rotation, renewCertificates } from "../../server/certs/authority.ts";
import type { MemberNames } from "../../server/certs/issue.ts";
import { expectedName } from "../../server/certs/member-name.ts";
import { loadClusterFile } from "../../server/config/cluster-file.ts";
import type { ClusterConfig, MemberConfig } from "../../server/config/types.ts";
import type { Invocation } from "../declare.ts";
import { CliError, exitCodes, usageError } from "../exit-codes.ts";
import type { ConfigOptions } from "../options.ts";
import { columns } from "../output.ts";

export interface CertOptions extends ConfigOptions {
  readonly config: string;
  readonly to?: string;
  readonly renew?: boolean;
  readonly newAdmin?: boolean;
  readonly rotate?: boolean;
  readonly external?: boolean;
}

export async function cert(invocation: Invocation<CertOptions>): Promise<void> {
  const { options, output } = invocation;
  const { config, warnings } = loadClusterFile(options.config, {
    environment: process.env,
    flags: options.set ?? new Map(),
    mayBeExposed: true,
  });
  for (const warning of warnings) output.note("warning", `warning: ${warning}`);
  const folder = resolve(options.to ?? config.security.tls ?? join(dirname(options.config), "tls"));
  if (options.external === true) return certExternal(invocation, config, folder);
  const members = config.members.map((member) => namesOf(config, member));
  const { renew: isForced = false, newAdmin = false, rotate: isRotating = false } = options;
  const { isNew, isNewAdmin, rotation, issued, kept } = inFolder(folder, () =>
    renewCertificates(folder, members, { now: new Date(), isForced, isNewAdmin: newAdmin, isRotating }),
  );
  const rows = [
    ...issued.map((one) => ({ ...one, state: "new" })),
    ...kept.map((one) => ({ ...one, why: "", state: "kept" })),
  ];
  const shown = rows.map(({ id, state, why, expiresAt }) => ({
    member: id,
    certificate: state,
    why,
    until: expiresAt.toISOString().slice(0, 10),
    folder: join(folder, id),
  }));
  const url = `https://${formatAddress((config.members[0] as MemberConfig).http)}`;
  const next =
    issued.length === 0
      ? ["No certificate is due for renewal; no files were changed."]
      : [
          ...(isNew
            ? [
                "Created a new CA. If this cluster already uses TLS, its nodes and clients will reject these certificates: to renew, run this command where its ca.key is.",
              ]
            : []),
          "Copy each changed directory and the cluster file to its node, and run there:  holdfast install --config FILE",
          "On a node that was set up another way, put the directory at the path given by security.tls.",
          ...(rotation === undefined ? [] : [rotationMessages[rotation]]),
          ...(isNew
            ? [
                `${join(folder, "ca.key")} is the CA's private key: keep it here, and do not copy it to any node.`,
              ]
            : []),
          ...(isNewAdmin
            ? [`${join(folder, "admin.token")} is the initial admin token: it has full access.`]
            : []),
          ...(config.security.tls === undefined
            ? [
                "For a new cluster, add to the cluster file:  security: { tls: tls }",
                "For a running cluster, use  security: { tls: tls, plain: true, anonymous: admin }  until all nodes and clients use TLS (docs/operations/security.md).",
              ]
            : []),
          "",
          "Once the nodes are running:",
          `  curl -K ${join(folder, "curl")} ${url}/v1/cluster`,
          `  export HOLDFAST_ENDPOINTS=${url} HOLDFAST_CA=${join(folder, "ca.crt")} HOLDFAST_TOKEN_FILE=${join(folder, "admin.token")}`,
        ];
  output.line(
    { folder, isNew, isNewAdmin, rotation, members: shown },
    [...columns(shown), "", ...next].join("\n"),
  );
}

function certExternal(
  { options, output }: Invocation<CertOptions>,
  config: ClusterConfig,
  folder: string,
): void {
  if (options.renew === true || options.rotate === true)
    throw usageError(
      "--external cannot be combined with --renew or --rotate: your CA renews the certificates",
    );
  const ids = config.members.map(({ id }) => id);
  const { isNewAdmin } = inFolder(folder, () =>
    prepareForExternalCa(folder, ids, { isNewAdmin: options.newAdmin === true }),
  );
  const naming = { clusterName: config.clusterName, memberIdentity: config.security.memberIdentity };
  const members = config.members.map(({ id, http }) => ({
    member: id,
    name: expectedName(naming, id),
    host: http.host,
    folder: join(folder, id),
  }));
  const next = [
    "Request a certificate for each member with its name and host, for both server and client authentication.",
    "Add it to the member's directory as node.crt (with the intermediate CAs) and node.key, and the root CA as ca.crt.",
    `Clients need the root CA too: save it as ${join(folder, "ca.crt")}.`,
    ...(isNewAdmin ? [`${join(folder, "admin.token")} is the initial admin token: it has full access.`] : []),
    `Check the result with:  holdfast config check ${options.config}`,
  ];
  output.line({ folder, isNewAdmin, members }, [...columns(members), "", ...next].join("\n"));
}

/** Reports a file system error of `work` as a problem with `folder`. */
function inFolder<T>(folder: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    const { syscall, message } = error as NodeJS.ErrnoException;
    if (syscall === undefined) throw error;
    const detail = `cannot use ${folder}: ${message}\nRun this command as a user with read and write access to everything in that directory.`;
    throw new CliError({ exitCode: exitCodes.cannotCreate, code: "unusable", detail }, error);
  }
}

const rotationMessages: Readonly<Record<Rotation, string>> = {
  "both-trusted":
    "Step 1 of 3: the new CA is trusted alongside the old one. Once all nodes and clients have the new ca.crt, and resources the new sequencer.pub, run this command again.",
  "new-signs":
    "Step 2 of 3: the new CA has signed new certificates. Once every node has its certificate, run this command again.",
  "old-gone":
    "Step 3 of 3: the old CA has been removed from ca.crt. Each node stops trusting it once its directory is updated.",
};

/** Returns every host name and address at which the member may be reached. */
function namesOf(
  { clusterName, listen, security }: ClusterConfig,
  { id, peer, http }: MemberConfig,
): MemberNames {
  const hosts = [
    http.host,
    peer.host,
    listen.http?.host ?? "",
    listen.peer?.host ?? "",
    // Clients also reach the node by these names, for example through a load balancer.
    ...security.hosts,
    "localhost",
    "127.0.0.1",
    "::1",
  ];
  const isNamed = (host: string): boolean => host !== "" && host !== "0.0.0.0" && host !== "::";
  return { clusterName, id, hosts: [...new Set(hosts.filter(isNamed))] };
}
