/**
 * Classifies a request from the `http` backend of OpenTofu or Terraform. Users can configure the method and
 * address of each operation, so the body and the query decide first, and the method last.
 */
import { createHash } from "node:crypto";
import { lockNameErrorOf } from "../../api/names.ts";
import { parseObject } from "../../base/json.ts";
import { fileNameOf } from "./state-folder.ts";

/** The backend's description of a run: `ID`, `Who`, `Operation` and so on. */
export type StateLockInfo = Readonly<Record<string, string>> & { readonly ID: string };

export type Operation =
  | { readonly kind: "read"; readonly name: string; readonly hasQuery: boolean }
  | { readonly kind: "write"; readonly name: string; readonly runId: string; readonly state: Buffer }
  | { readonly kind: "lock" | "unlock"; readonly name: string; readonly info: StateLockInfo };

export interface BackendRequest {
  readonly method: string;
  readonly url: string;
  readonly body: Buffer;
  /** The Content-MD5 header. */
  readonly md5: string | undefined;
}

/** An error response. The backend parses its body as the `StateLockInfo` of the lock's holder. */
export class BackendError extends Error {
  readonly status: number;
  readonly holder: StateLockInfo;

  /** The backend honors `-lock-timeout` only if the holder has an `ID`, so there always is one. */
  constructor(status: number, message: string, holder: StateLockInfo = { ID: "none" }) {
    super(message);
    this.status = status;
    this.holder = holder;
  }
}

/** Leaves room for the suffixes of a state's other files within the usual limit of 255 bytes. */
const fileNameBytesMax = 251;

export function lockNameOf(name: string): string {
  return `tofu/${name}`;
}

export function parseOperation({ method, url, body, md5 }: BackendRequest): Operation {
  const { pathname, search, searchParams } = new URL(url, "http://localhost");
  const path = pathname.slice(1);
  if (method === "GET" && body.length === 0)
    return { kind: "read", name: checkName(path), hasQuery: search !== "" };
  if (md5 !== undefined && md5 !== createHash("md5").update(body).digest("base64"))
    throw new BackendError(400, "The body does not match its Content-MD5 header.");
  const runId = searchParams.get("ID");
  if (runId && body.length > 0) return { kind: "write", name: checkName(path), runId, state: body };
  const isUnlock =
    method === "UNLOCK" || method === "DELETE" || (method !== "LOCK" && path.endsWith("/unlock"));
  const name = checkName(path.replace(/\/(un)?lock$/, ""));
  return { kind: isUnlock ? "unlock" : "lock", name, info: parseLockInfo(body, isUnlock) };
}

function checkName(name: string): string {
  const problem = lockNameErrorOf(lockNameOf(name));
  if (problem !== undefined) throw new BackendError(400, `The lock name "${lockNameOf(name)}" ${problem}.`);
  if (fileNameOf(name).length > fileNameBytesMax) throw new BackendError(400, "The address is too long.");
  return name;
}

function parseLockInfo(body: Buffer, isUnlock: boolean): StateLockInfo {
  const fields = Object.entries(parseObject(body.toString()) ?? {});
  const info = Object.fromEntries(
    fields.filter((field): field is [string, string] => typeof field[1] === "string"),
  );
  const { ID } = info;
  if (ID) return { ...info, ID };
  const remedy = isUnlock
    ? 'Terraform omits it in force-unlock: run `holdfast release --as "tofu ID"`.'
    : "Set lock_address and unlock_address, and do not use -lock=false.";
  throw new BackendError(400, `The request has no lock ID. ${remedy}`);
}
