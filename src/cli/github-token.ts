/**
 * Gets a GitHub Actions job's JWT, and keeps it fresh in a private file that HOLDFAST_TOKEN_FILE names. A file
 * reaches every user of the token: this process, its watchdog, and the clients that a command starts.
 */
import { mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { errorMessageOf } from "../base/error-message.ts";
import { getJson } from "../server/outbound.ts";
import { CliError, exitCodes, usageError } from "./exit-codes.ts";

/** GitHub's JWTs last five minutes, so several refreshes in a row may fail without effect. */
const refreshMs = 60_000;
/** Brief failures of the token service are routine, so even a short `--timeout` allows for retries. */
const timeoutMsMin = 30_000;

/**
 * Does nothing if a token is already configured. Otherwise returns a function that stops the refreshes and
 * removes the file.
 */
export async function exportGithubToken(
  audience: string,
  warn: (text: string) => void,
  timeoutMs = 0,
): Promise<(() => void) | undefined> {
  const { env } = process;
  if (env["HOLDFAST_TOKEN"] || env["HOLDFAST_TOKEN_FILE"]) return undefined;
  const { ACTIONS_ID_TOKEN_REQUEST_URL: base = "", ACTIONS_ID_TOKEN_REQUEST_TOKEN: bearer = "" } = env;
  if (!URL.canParse(base) || !/^[!-~]+$/.test(bearer))
    throw usageError(
      "HOLDFAST_OIDC_AUDIENCE is set, but this process cannot request a GitHub Actions JWT: give the job `permissions: { id-token: write }`, or unset the variable",
    );
  const url = new URL(base);
  url.searchParams.set("audience", audience);
  const first = await requestJwt(url, bearer, Math.max(timeoutMs, timeoutMsMin));
  // The runner empties RUNNER_TEMP after each job, even if this process is killed.
  const folder = mkdtempSync(join(env["RUNNER_TEMP"] || tmpdir(), "holdfast-"));
  const file = join(folder, "token");
  const save = (jwt: string): void => {
    writeFileSync(`${file}.new`, jwt, { mode: 0o600 });
    renameSync(`${file}.new`, file);
  };
  save(first);
  env["HOLDFAST_TOKEN_FILE"] = file;
  const timer = setInterval(() => {
    requestJwt(url, bearer, timeoutMsMin)
      .then(save)
      .catch((error: unknown) => warn(`the last JWT stays in use: ${errorMessageOf(error)}`));
  }, refreshMs).unref();
  return () => {
    clearInterval(timer);
    rmSync(folder, { recursive: true, force: true });
  };
}

async function requestJwt(url: URL, bearer: string, timeoutMs: number): Promise<string> {
  const timeout = new AbortController();
  const timer = setTimeout(() => timeout.abort(), Math.min(timeoutMs, 2 ** 31 - 1));
  try {
    const headers = { authorization: `Bearer ${bearer}`, accept: "application/json" };
    const document = (await getJson(url, { headers, signal: timeout.signal })) as {
      readonly value?: unknown;
    } | null;
    if (typeof document?.value === "string" && document.value !== "") return document.value;
    throw new Error("the response has no JWT");
  } catch (error) {
    const detail = `cannot get a JWT from GitHub Actions: ${errorMessageOf(error)}\nCheck that the runner can reach ${url.host}, directly or through https_proxy.`;
    throw new CliError({ exitCode: exitCodes.unavailable, code: "unavailable", detail }, error);
  } finally {
    clearTimeout(timer);
  }
}
