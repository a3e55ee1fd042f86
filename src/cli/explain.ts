/** Formats client library and CLI errors for display in a terminal. */
import { noAnswerOf } from "../clients/typescript/claims.ts";
import { HoldfastError, RefusedError } from "../clients/typescript/errors.ts";
import { refusedFailure } from "./api-failure.ts";
import { asFailure } from "./exit-codes.ts";
import { unanswered } from "./http-client.ts";

export function explain(error: unknown): string {
  if (error instanceof RefusedError) return refusedFailure(error).message;
  if (!(error instanceof HoldfastError)) return asFailure(error).detail;
  const noResponse = noAnswerOf(error);
  return noResponse === undefined ? error.message : asFailure(unanswered(noResponse)).detail;
}
