/** Formats client library and CLI errors for display in a terminal. */
import { noResponseOf } from "../clients/typescript/protocol/index.ts";
import { HoldfastError, RefusedError } from "../clients/typescript/values/index.ts";
import { rejectionFailure } from "./api-failure.ts";
import { asFailure } from "./exit-codes.ts";
import { withOutageAdvice } from "./http-client.ts";

export function explain(error: unknown): string {
  if (error instanceof RefusedError) return rejectionFailure(error).message;
  if (!(error instanceof HoldfastError)) return asFailure(error).detail;
  const noResponse = noResponseOf(error);
  return noResponse === undefined ? error.message : asFailure(withOutageAdvice(noResponse)).detail;
}
