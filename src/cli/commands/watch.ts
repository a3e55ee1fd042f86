/** `holdfast watch`: prints changes to locks and semaphores until it is stopped or stdout is closed. */

import type { ChangesView } from "../../api/types.ts";
import { follow, orderedChanges } from "../../clients/typescript/protocol/index.ts";
import { formatNoResponse, NoResponse } from "../../clients/typescript/routing/index.ts";
import { deriveController } from "../../clients/typescript/transport/index.ts";
import { type RawResponse, viewOf } from "../../clients/typescript/values/index.ts";
import { mustSucceed } from "../api-failure.ts";
import type { Online } from "../declare.ts";
import { exitCodes } from "../exit-codes.ts";
import { connect, withOutageAdvice } from "../http-client.ts";
import { formatChangeLine } from "../messages.ts";
import { type StopReason, watchForStop } from "../signals.ts";

export interface WatchOptions {
  readonly since?: number;
}

export async function watch({ operands, options, output }: Online<WatchOptions>): Promise<number> {
  const client = connect(options);
  const { controller } = deriveController(watchForStop().signal);
  const { signal } = controller;
  const stdoutClosed: StopReason = { signal: undefined, exitCode: exitCodes.ok };
  process.stdout.on("error", () => controller.abort(stdoutClosed));
  let hasConnected = false;
  let isOutageReported = false;
  const responses = follow({
    prefix: operands[0] ?? "",
    since: options.since,
    signal,
    get: async (path, pollMs) => {
      // A node that was down may be missing changes that other nodes still retain.
      const isEnough = (response: RawResponse): boolean => viewOf<ChangesView>(response)?.forgotten !== true;
      const response = await client.plain.request({ method: "GET", path, pollMs, signal, isEnough });
      mustSucceed(response);
      if (!hasConnected) await client.learnMembers();
      hasConnected = true;
      isOutageReported = false;
      return response;
    },
    failed: (error) => {
      if (!hasConnected || !(error instanceof NoResponse)) throw withOutageAdvice(error);
      if (!isOutageReported) output.note("silent", `${formatNoResponse(error)}; retrying`);
      isOutageReported = true;
    },
  });
  for await (const response of responses) {
    const { forgotten, revision } = response;
    if (forgotten === true)
      output.note("missed", "some changes were missed: no node retains them anymore", { revision });
    output.lines(orderedChanges(response), formatChangeLine);
  }
  return (signal.reason as StopReason).exitCode;
}
