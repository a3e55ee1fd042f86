/** Fetches the claims that enclosing runs have listed in the environment. */
import { isClaimId } from "../../api/names.ts";
import { getClaim } from "../../clients/typescript/acquire/index.ts";
import type { ApiResponse, HttpClient } from "../http-client.ts";
import { readEnclosing } from "./enclosing.ts";

/** Returns one response per claim, outermost first. Rejects with CliError, or with the signal's reason. */
export function fetchEnclosingClaims(
  client: HttpClient,
  signal?: AbortSignal,
): Promise<readonly ApiResponse[]> {
  const { claimIds, claimId = "" } = readEnclosing();
  const ids = new Set([...claimIds, claimId].filter(isClaimId));
  return Promise.all([...ids].map((id) => getClaim(client.request, id, { signal })));
}
