/** Fetches the claims that enclosing runs have listed in the environment. */
import { isClaimId } from "../../api/names.ts";
import { getClaim } from "../../clients/typescript/acquire/index.ts";
import type { ApiResponse, HttpClient } from "../http-client.ts";
import type { Enclosing } from "./enclosing.ts";

export interface NestingParts {
  readonly client: HttpClient;
  readonly enclosing: Enclosing;
}

/** Returns one response per claim, outermost first. Rejects with CliError, or with the signal's reason. */
export function fetchEnclosingClaims(
  { client, enclosing }: NestingParts,
  signal?: AbortSignal,
): Promise<readonly ApiResponse[]> {
  const { claimIds, claimId = "" } = enclosing;
  const ids = new Set([...claimIds, claimId].filter(isClaimId));
  return Promise.all([...ids].map((id) => getClaim(client.request, id, { signal })));
}
