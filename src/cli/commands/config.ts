/**
 * The `holdfast config` commands. `check` validates a cluster file, `show` prints the effective configuration
 * (with defaults, environment variables and flags applied), and `schema` prints the JSON Schema.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { formatAddress } from "../../base/host-port.ts";
import { CertificateError, readNodeFolder } from "../../server/certs/folder.ts";
import { handshakeErrorOf } from "../../server/certs/handshake.ts";
import { nameMismatchOf } from "../../server/certs/names.ts";
import { loadClusterFile } from "../../server/config/cluster-file.ts";
import { clusterFileSchema, formatClusterFileSchema } from "../../server/config/json-schema.ts";
import { ConfigError, formatOrigin, formatProblem } from "../../server/config/problems.ts";
import type { ClusterConfig } from "../../server/config/types.ts";
import type { FieldValue } from "../../server/config/values.ts";
import type { Invocation } from "../declare.ts";
import { exitCodes } from "../exit-codes.ts";
import type { ConfigOptions } from "../options.ts";
import { aligned } from "../output.ts";

function load(file: string, { set: flags = new Map() }: ConfigOptions) {
  return loadClusterFile(file, { environment: process.env, flags });
}

export async function configCheck({ operands, options, output }: Invocation<ConfigOptions>): Promise<number> {
  const [file = ""] = operands;
  try {
    const { config, warnings: warned } = load(file, options);
    const warnings = [...warned, ...(await certificateWarnings(config)), ...issuerWarnings(config)];
    const { clusterName } = config;
    const members = config.members.map(({ id }) => id);
    const text = `${file} is valid: cluster ${clusterName}, members ${members.join(", ")}`;
    output.line(
      { file, valid: true, clusterName, members, warnings, problems: [] },
      [text, ...warnings.map((warning) => `warning: ${warning}`)].join("\n"),
    );
    return exitCodes.ok;
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    const problems = error.problems.map(({ origin, ...problem }) => ({ ...origin, ...problem }));
    output.line({ file, valid: false, warnings: [], problems }, error.problems.map(formatProblem).join("\n"));
    const count = problems.length;
    if (output.format === "text") output.note("invalid", `${count} ${count === 1 ? "problem" : "problems"}`);
    return exitCodes.configuration;
  }
}

/**
 * Checks only the certificate directories that exist. A node's host has only that node's directory, whereas
 * an operator's host has all of them.
 */
async function certificateWarnings({
  clusterName,
  members,
  security,
}: ClusterConfig): Promise<readonly string[]> {
  const { tls, memberIdentity, hosts } = security;
  if (tls === undefined) return [];
  const present = members.filter(({ id }) => existsSync(join(tls, id)));
  if (present.length === 0)
    return [
      `${tls} contains no member certificates: create them with \`holdfast cert --config FILE${memberIdentity === undefined ? "" : " --external"}\``,
    ];
  const warnings = present.map(async ({ id, http }) => {
    try {
      const certificates = readNodeFolder(join(tls, id), { clusterName, id, memberIdentity }, new Date());
      const rejection = await handshakeErrorOf(join(tls, id), certificates);
      if (rejection !== undefined) return rejection.message;
      return nameMismatchOf(join(tls, id), certificates, { host: http.host, hosts })?.text ?? [];
    } catch (error) {
      if (error instanceof CertificateError) return [error.message];
      throw error;
    }
  });
  return (await Promise.all(warnings)).flat();
}

function issuerWarnings({ security }: ClusterConfig): readonly string[] {
  return security.issuers.flatMap(({ url, keys }) =>
    [keys.file, keys.ca, keys.tokenFile]
      .filter((file) => file !== undefined && !existsSync(file))
      .map((file) => `${file} does not exist on this host: nodes need it to get the keys of ${url}`),
  );
}

export async function configShow(
  invocation: Invocation<ConfigOptions & { readonly origin?: boolean }>,
): Promise<void> {
  const { operands, options, output } = invocation;
  const [file = ""] = operands;
  const { warnings, values, origins } = load(file, options);
  for (const warning of warnings) output.note("warning", `warning: ${warning}`);
  const shown = inOrder([...values]).map(([path, field]) => {
    const value = shownValue(field);
    if (options.origin !== true) return { path, value };
    const origin = origins.get(path) ?? { kind: "default" };
    return { path, value, origin: { ...origin, text: formatOrigin(origin) } };
  });
  const rows = shown.map(({ path, value, origin }) => [
    path,
    String(value),
    ...(origin ? [origin.text] : []),
  ]);
  const text = aligned(rows).join("\n");
  if (output.format === "ndjson") for (const value of shown) output.line(value, text);
  else output.line({ file, values: shown }, text);
}

/** Sorts values in the conventional order of a cluster file: cluster name, members, everything else. */
function inOrder<Value>([name, ...others]: readonly (readonly [path: string, value: Value])[]) {
  const isMember = ([path]: readonly [string, Value]): boolean => path.startsWith("members[");
  const rest = others.filter((one) => !isMember(one));
  return [...(name === undefined ? [] : [name]), ...others.filter(isMember), ...rest];
}

function shownValue(value: FieldValue): string | number | boolean {
  if (typeof value !== "object") return value;
  return "host" in value ? formatAddress(value) : value.join(", ");
}

export async function configSchema({ output }: Invocation): Promise<void> {
  output.data({ text: formatClusterFileSchema(), body: clusterFileSchema() }, formatClusterFileSchema());
}
