/** Reads the claims that enclosing runs have listed in the environment. */
import { isClaimId } from "../../api/names.ts";
import { getClaim } from "../../clients/typescript/acquire/index.ts";
import type { ApiResponse, HttpClient } from "../http-client.ts";

/** Returns one response per claim, outermost first. Rejects with CliError, or with the signal's reason. */
export function readEnclosingClaims(
  client: HttpClient,
  signal?: AbortSignal,
): Promise<readonly ApiResponse[]> {
  const { HOLDFAST_CLAIMS = "", HOLDFAST_CLAIM = "" } = process.env;
  const ids = new Set([...HOLDFAST_CLAIMS.split(" "), HOLDFAST_CLAIM].filter(isClaimId));
  return Promise.all([...ids].map((id) => getClaim(client.request, id, { signal })));
}
