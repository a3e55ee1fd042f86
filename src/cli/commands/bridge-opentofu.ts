/** `holdfast bridge opentofu`: serves the states in a directory until it is stopped. */
import { once } from "node:events";
import { statSync } from "node:fs";
import { resolve } from "node:path";
import { errorMessageOf } from "../../base/error-message.ts";
import { Backend } from "../../bridges/opentofu/backend.ts";
import { listen } from "../../bridges/opentofu/server.ts";
import { StateFolder } from "../../bridges/opentofu/state-folder.ts";
import { failureOf } from "../../clients/typescript/claims.ts";
import { createHoldfast } from "../../clients/typescript/holdfast.ts";
import type { Online } from "../declare.ts";
import { CliError, exitCodes } from "../exit-codes.ts";
import { connect } from "../http-client.ts";
import { watchForStop } from "../signals.ts";

export async function opentofu({
  operands,
  options,
  output,
}: Online<{ readonly port: number }>): Promise<void> {
  const path = resolve(operands[0] ?? "");
  if (statSync(path, { throwIfNoEntry: false })?.isDirectory() !== true) {
    const detail = `${path} is not a directory. Check the path, or create it if there are no states yet.`;
    throw new CliError({ exitCode: exitCodes.cannotCreate, code: "no-directory", detail });
  }
  const { port, endpoint: endpoints, timeout: timeoutMs } = options;
  const { plain } = connect(options);
  const backend = new Backend({
    folder: new StateFolder(path),
    get: (url) =>
      plain.request({ method: "GET", path: url }).catch((error) => Promise.reject(failureOf(error))),
    connect: (holder) => createHoldfast({ endpoints, timeoutMs, ...holder }),
  });
  const { signal } = watchForStop();
  const log = (line: string): void => output.note("rejected", line);
  const server = await listen({ backend, port, log }).catch((error: unknown) => {
    const detail = `${errorMessageOf(error)}. Choose another port with --port.`;
    throw new CliError({ exitCode: exitCodes.cannotListen, code: "cannot-listen", detail }, error);
  });
  const url = `http://127.0.0.1:${port}`;
  output.note("listening", `serving the states in ${path} at ${url}`, { url });
  if (!signal.aborted) await once(signal, "abort");
  await once(server.close(), "close");
}
