/** `holdfast token set`, `ls` and `delete`. */

import { accessSync, chmodSync, constants, readFileSync, statSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { type AccessRole, firstToken, roles } from "../../api/access.ts";
import { isToken } from "../../api/tokens.ts";
import type { ListView, TokenView, WhoamiView } from "../../api/types.ts";
import { hostTrusting } from "../../clients/typescript/transport/index.ts";
import { mustSucceed, type TypedResponse } from "../api-failure.ts";
import type { Online } from "../declare.ts";
import { CliError, exitCodes, usageError } from "../exit-codes.ts";
import { callApi, connect, createHttpClient, type HttpClient } from "../http-client.ts";
import { table } from "../output.ts";

export async function setToken({
  operands: [name = "", ...grantArgs],
  options,
  output,
}: Online<{
  readonly newSecret?: boolean;
  /** False with `--no-secret`. */
  readonly secret?: boolean;
  readonly now?: boolean;
  readonly to?: string;
  readonly expires?: number;
  readonly sessionsMax?: number;
  readonly claimsMax?: number;
}>): Promise<void> {
  const grants = grantArgs.length === 0 ? undefined : grantArgs.map((text = "") => parseGrant(text));
  const { secret: hasSecret = true, expires, sessionsMax, claimsMax } = options;
  if (!hasSecret && (options.to !== undefined || options.newSecret === true))
    throw usageError("--no-secret cannot be combined with --to or --new-secret");
  // Every token has a secret. `--no-secret` replaces it with one that is never shown.
  const { newSecret, now = false } = hasSecret ? options : { newSecret: true, now: true };
  const expiresAt = expires === 0 ? "never" : expires && new Date(Date.now() + expires).toISOString();
  const oldSecretMs = now ? 0 : newSecret ? oldSecretMsDefault : undefined;
  const body = { grants, newSecret, oldSecretMs, expiresAt, sessionsMax, claimsMax };
  const client = connect(options);
  const isInFile = options.to !== undefined && (await checkFile(options.to, name, client));
  const isNew = hasSecret && (await isUnused(name, client));
  const succeeded = mustSucceed<TokenView>(await client.request({ method: "PUT", path: pathOf(name), body }));
  const response = hasSecret ? succeeded : withoutSecret(succeeded);
  const { token, grants: granted, expiresAt: until } = response.body;
  if (isNew && token === undefined) {
    const detail = `token ${name} now exists, but its secret was not received: a response was lost, or another command created it\nRun this again with --new-secret.`;
    throw new CliError({ exitCode: exitCodes.unavailable, code: "secret-lost", detail });
  }
  // This is no error: a provisioning script may run again after it has moved the secret elsewhere.
  if (options.to !== undefined && token === undefined && !isInFile)
    output.note(
      "warning",
      `warning: token ${name} was updated, but ${options.to} was not written: an existing token's secret cannot be read\nTo issue a new one, run this again with --new-secret.`,
    );
  if (options.to !== undefined && token !== undefined) writeSecret(options.to, token);
  output.data(response, options.to === undefined ? (token ?? "") : "");
  if (output.format !== "text") return;
  const permissions = granted.map(({ role, names }) => `${role} ${names}`).join(", ");
  const shown =
    options.to === undefined ? "The secret is shown only once" : `The secret was written to ${options.to}`;
  const unchanged = now
    ? "Earlier secrets are invalid now, but the current one is unchanged"
    : "The secret is unchanged";
  const aboutSecret = token === undefined ? `${unchanged}; rotate it with --new-secret` : shown;
  const secret = hasSecret ? aboutSecret : "It has no usable secret, and accepts only JWTs";
  const bare = grantArgs.find((word) => word === "read" || word === "acquire" || word === "operate");
  if (bare !== undefined)
    output.note(
      "all-names",
      `role ${bare} was granted for all names: use ${bare}:billing/ to limit it to a prefix`,
    );
  const { oldSecretUntil } = response.body;
  const old =
    oldSecretUntil === undefined
      ? ""
      : ` The old secret stays valid until ${oldSecretUntil}; invalidate it immediately with --now.`;
  output.note(
    "token",
    `Token ${name} grants: ${permissions}${until === undefined ? "" : `; expires ${until}`}. ${secret}.${old}`,
  );
}

/** Only the response that creates a token has its secret, and a retry cannot tell that it missed that response. */
async function isUnused(name: string, client: HttpClient): Promise<boolean> {
  const response = await client.request({ method: "GET", path: "/v1/tokens" });
  if (response.status !== 200) return false;
  return mustSucceed<ListView<TokenView>>(response).body.items.every((one) => one.name !== name);
}

function withoutSecret(response: TypedResponse<TokenView>): TypedResponse<TokenView> {
  const { token: _, ...body } = response.body;
  return { ...response, body, text: JSON.stringify(body) };
}

/**
 * Default grace period for the old secret. It is needed because clients pick up the new secret at different
 * times.
 */
const oldSecretMsDefault = 10 * 60_000;

/**
 * Validates the output file before changing anything in the cluster. Throws if the file is not writable or
 * contains another token's secret. That includes a secret unknown to this cluster, which may be the only copy
 * of another cluster's token. Returns true if the file already has a valid secret of this token.
 */
async function checkFile(file: string, name: string, client: HttpClient): Promise<boolean> {
  const before = contentToReplace(file);
  if (!isToken(before)) return false;
  const { endpoints, timeoutMs } = client;
  const bearer = createHttpClient({ endpoints, timeoutMs, host: hostTrusting({ token: before }) });
  const response = await bearer.request({ method: "GET", path: "/v1/whoami" });
  const other = response.status === 401 ? undefined : mustSucceed<WhoamiView>(response).body.name;
  if (other === name) return true;
  const [whose, orRemove] =
    other === undefined
      ? ["a token that this cluster does not recognize", ", or delete this file if its token was deleted"]
      : [`token ${other}, not ${name}`, ""];
  throw fileError(
    `${file} contains ${whose}; nothing was changed\nChoose another file with --to${orRemove}.`,
  );
}

/**
 * Returns the file's current contents. Returns an empty string for a missing file or a non-regular file, such
 * as a pipe.
 */
function contentToReplace(file: string): string {
  try {
    const found = statSync(file, { throwIfNoEntry: false });
    if (found === undefined) accessSync(dirname(file), constants.W_OK);
    if (found === undefined || !(found.isFile() || found.isDirectory())) return "";
    const text = readFileSync(file, "utf8").trim();
    // Fail early if `writeSecret` would be unable to make the file private. This call does not change the
    // mode.
    chmodSync(file, found.mode & 0o7777);
    return text;
  } catch (error) {
    throw fileError(
      `cannot write ${file}: ${(error as Error).message}\nNothing was changed. Choose another file with --to.`,
    );
  }
}

function fileError(detail: string): CliError {
  return new CliError({ exitCode: exitCodes.cannotCreate, code: "token-file", detail });
}

function writeSecret(file: string, token: string): void {
  try {
    // `writeFileSync` does not change the mode of an existing file.
    if (statSync(file, { throwIfNoEntry: false })?.isFile() === true) chmodSync(file, 0o600);
    writeFileSync(file, `${token}\n`, { mode: 0o600 });
  } catch (error) {
    throw fileError(
      `cannot write ${file}: ${(error as Error).message}\nThe cluster has stored the token, but its secret is lost. Run this again with --new-secret and another file.`,
    );
  }
}

function parseGrant(text: string): { readonly role: AccessRole; readonly names: string } {
  const colon = text.indexOf(":");
  const [word, names] = colon < 0 ? [text, "*"] : [text.slice(0, colon), text.slice(colon + 1)];
  const role = roles.find((one) => one === word && one !== "none");
  if (role !== undefined && names !== "") return { role, names };
  throw usageError(
    `invalid grant ${text}: expected ROLE:NAMES, such as acquire:billing/ or read:*; valid roles are ${roles.slice(1).join(", ")}`,
  );
}

export async function listTokens({ options, output }: Online): Promise<void> {
  const response = await callApi<ListView<TokenView>>(options, { method: "GET", path: "/v1/tokens" });
  const rows = response.body.items.map(({ name, grants, createdAt, expiresAt, ...rest }) => ({
    name,
    grants: grants.map(({ role, names }) => `${role}:${names}`).join(" "),
    created: createdAt,
    expires: expiresAt ?? "never",
    sessions: `${rest.counts.sessions} of ${rest.sessionsMax}`,
    claims: `${rest.counts.claims} of ${rest.claimsMax}`,
  }));
  output.data(response, table(rows));
}

export async function deleteToken({ operands: [name = ""], options, output }: Online): Promise<void> {
  if (name === firstToken) {
    const detail = `${firstToken} is the initial admin token and cannot be deleted\nTo invalidate it, run \`holdfast cert --config FILE --new-admin\` and copy the directories to the nodes.`;
    throw new CliError({ exitCode: exitCodes.failed, code: "not-found", detail });
  }
  const response = await callApi(options, { method: "DELETE", path: pathOf(name) });
  const ending = `To end them now, run \`holdfast session kill --of-token ${name} --reason TEXT\`.`;
  output.data(response, `deleted token ${name}; its sessions end when their leases expire\n${ending}`);
}

function pathOf(name: string): string {
  return `/v1/tokens/${encodeURIComponent(name)}`;
}
