/**
 * Translates Fastify's request errors into errors from the API's catalog. Any other error is a bug and is not
 * translated.
 */
import type { FastifyError } from "fastify";
import type { HttpContext } from "../handlers/exchange.ts";
import type { Problem } from "../handlers/render/problems.ts";

export function problemOfError(error: FastifyError, { options }: HttpContext): Problem | undefined {
  switch (error.code) {
    case "FST_ERR_CTP_INVALID_MEDIA_TYPE":
      return {
        code: "unsupported-media-type",
        detail: "Send the body as application/json (curl: -H 'content-type: application/json' -d BODY).",
      };
    case "FST_ERR_CTP_BODY_TOO_LARGE":
      return {
        code: "too-large",
        detail: `The request body exceeds the limit of ${options.bodyBytes} bytes (${options.batchBytes} for a batch).`,
      };
    case "FST_ERR_CTP_INVALID_CONTENT_LENGTH":
      return { code: "bad-request", detail: "The body's length does not match Content-Length." };
    default:
      if (error.statusCode === 400)
        return { code: "bad-request", detail: `The request body is not valid JSON: ${error.message}` };
      return undefined;
  }
}
