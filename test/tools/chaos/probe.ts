/** Reads from one node, without retries or redirects. */
import { readFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { timeoutSignal } from "../../support/cluster.ts";

/** Returns the body of a 200, or else undefined. `tls` is the folder with the CA and the admin token. */
export function probe<T>(url: string, tls: string | undefined, timeoutMs = 1_000): Promise<T | undefined> {
  const credentials = tls && {
    ca: readFileSync(join(tls, "ca.crt")),
    headers: { "holdfast-token": readFileSync(join(tls, "admin.token"), "utf8").trim() },
  };
  return new Promise((resolve) => {
    const fail = (): void => resolve(undefined);
    (tls === undefined ? http : https)
      .get(url, { ...credentials, signal: timeoutSignal(timeoutMs) }, (response) => {
        json(response).then((body) => resolve(response.statusCode === 200 ? (body as T) : undefined), fail);
      })
      .on("error", fail);
  });
}
