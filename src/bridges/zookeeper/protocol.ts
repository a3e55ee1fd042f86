/** The messages of ZooKeeper's client protocol. Decodes requests and encodes responses, without any state. */
import { bool, buffer, frame, int, long, Reader, string } from "./jute.ts";
import type { ZNode } from "./records.ts";

export const errorCodes = {
  systemError: -1,
  unimplemented: -6,
  badArguments: -8,
  noNode: -101,
  noAuth: -102,
  badVersion: -103,
  noChildrenForEphemerals: -108,
  nodeExists: -110,
  notEmpty: -111,
  sessionExpired: -112,
  invalidAcl: -114,
  authFailed: -115,
  sessionMoved: -118,
  noWatcher: -121,
} as const;

/**
 * Fails a request, which has had no effect, with one of ZooKeeper's errors. A rejection that ZooKeeper itself
 * would not make has a message, which is logged. Any other error closes the client's connection.
 */
export class Rejection extends Error {
  override readonly name = "Rejection";
  readonly code: keyof typeof errorCodes;

  constructor(code: keyof typeof errorCodes, message = "") {
    super(message);
    this.code = code;
  }
}

export const eventCodes = { created: 1, deleted: 2, dataChanged: 3, childrenChanged: 4 } as const;

export interface WatchedEvent {
  readonly kind: keyof typeof eventCodes;
  readonly path: string;
}

export interface ConnectRequest {
  readonly timeoutMs: number;
  /** 0 to open a new session. */
  readonly sessionId: number;
  readonly password: Buffer;
}

export interface CreateRequest {
  readonly kind: "create";
  readonly path: string;
  readonly data: Buffer | undefined;
  /** True if the ACL is `world:anyone` with all permissions. */
  readonly isOpen: boolean;
  readonly flags: number;
  readonly wantsStat: boolean;
}

export type WriteRequest =
  | CreateRequest
  | { readonly kind: "delete"; readonly path: string; readonly version: number }
  | {
      readonly kind: "set-data";
      readonly path: string;
      readonly data: Buffer | undefined;
      readonly version: number;
    };

export interface Deletion {
  readonly path: string;
  readonly version: number;
}

/** The operation that made a transaction fail. */
export interface TransactionFailure {
  readonly index: number;
  readonly rejection: Rejection;
}

export interface SetWatchesRequest {
  readonly kind: "set-watches";
  /** The last zxid that the client has seen. */
  readonly zxid: number;
  readonly data: readonly string[];
  readonly absent: readonly string[];
  readonly children: readonly string[];
}

export type ReadRequest =
  | {
      readonly kind: "exists" | "get-data" | "get-children" | "get-children-and-stat";
      readonly path: string;
      readonly watch: boolean;
    }
  | { readonly kind: "get-acl" | "sync"; readonly path: string }
  | { readonly kind: "check-watches" | "remove-watches"; readonly path: string; readonly type: number }
  | SetWatchesRequest;

export type Request =
  | WriteRequest
  | ReadRequest
  /** A transaction that only deletes, which is how clients delete a subtree. */
  | { readonly kind: "delete-all"; readonly deletions: readonly Deletion[] }
  | { readonly kind: "ping" }
  | { readonly kind: "close" }
  | { readonly kind: "unsupported"; readonly rejection: Rejection };

export interface NumberedRequest {
  readonly xid: number;
  readonly request: Request;
}

/** The fields of a successful response, after its header. */
export type ResponseBody = readonly Buffer[];

const allPermissions = 31;
export const openAcl: ResponseBody = [int(1), int(allPermissions), string("world"), string("anyone")];

export function decodeHandshake(message: Buffer): ConnectRequest {
  const reader = new Reader(message);
  // The protocol version and the client's last zxid. The handshake is a write, so the bridge is never behind.
  reader.int();
  reader.long();
  return { timeoutMs: reader.int(), sessionId: reader.long(), password: reader.buffer() ?? Buffer.alloc(0) };
}

export function encodeHandshake({ timeoutMs, sessionId, password }: ConnectRequest): Buffer {
  return frame([int(0), int(timeoutMs), long(sessionId), buffer(password), bool(false)]);
}

/** The handshake response that tells a client that its session has expired. */
export const expiredHandshake = encodeHandshake({ timeoutMs: 0, sessionId: 0, password: Buffer.alloc(16) });

export function decodeRequest(message: Buffer): NumberedRequest {
  const reader = new Reader(message);
  return { xid: reader.int(), request: decodeOperation(reader.int(), reader) };
}

function decodeOperation(opcode: number, reader: Reader): Request {
  const paths = (): string[] => reader.list(() => reader.string());
  switch (opcode) {
    case 1:
    case 15: // create2
    case 19: // createContainer
      return decodeCreate(reader, opcode !== 1);
    case 2:
      return { kind: "delete", path: reader.string(), version: reader.int() };
    case 3:
      return { kind: "exists", path: reader.string(), watch: reader.bool() };
    case 4:
      return { kind: "get-data", path: reader.string(), watch: reader.bool() };
    case 5:
      return { kind: "set-data", path: reader.string(), data: reader.buffer(), version: reader.int() };
    case 6:
      return { kind: "get-acl", path: reader.string() };
    case 8:
      return { kind: "get-children", path: reader.string(), watch: reader.bool() };
    case 9:
      return { kind: "sync", path: reader.string() };
    case 11:
      return { kind: "ping" };
    case 12:
      return { kind: "get-children-and-stat", path: reader.string(), watch: reader.bool() };
    case 14:
      return decodeTransaction(reader);
    case 17:
      return { kind: "check-watches", path: reader.string(), type: reader.int() };
    case 18:
      return { kind: "remove-watches", path: reader.string(), type: reader.int() };
    case 100:
      return unsupported("authFailed", "authentication is not supported");
    case 101:
      return { kind: "set-watches", zxid: reader.long(), data: paths(), absent: paths(), children: paths() };
    case -11:
      return { kind: "close" };
    default:
      return unsupported("unimplemented", `requests with opcode ${opcode} are not supported`);
  }
}

function unsupported(code: Rejection["code"], message: string): Request {
  return { kind: "unsupported", rejection: new Rejection(code, message) };
}

function decodeTransaction(reader: Reader): Request {
  const deletions: Deletion[] = [];
  for (;;) {
    const [opcode, isDone] = [reader.int(), reader.bool(), reader.int()];
    if (isDone && deletions.length > 0) return { kind: "delete-all", deletions };
    if (isDone || opcode !== 2) return unsupported("unimplemented", "a transaction can only delete nodes");
    deletions.push({ path: reader.string(), version: reader.int() });
  }
}

/** After a failure, each earlier operation reports 0, and each later one `RuntimeInconsistency`. */
export function encodeDeletions(count: number, failure: TransactionFailure | undefined): ResponseBody {
  const results = Array.from({ length: count }, (_, i) => {
    if (failure === undefined) return [int(2), bool(false), int(0)];
    const code = i < failure.index ? 0 : i === failure.index ? errorCodes[failure.rejection.code] : -2;
    return [int(-1), bool(false), int(code), int(code)];
  });
  return [...results.flat(), int(-1), bool(true), int(-1)];
}

function decodeCreate(reader: Reader, wantsStat: boolean): CreateRequest {
  const [path, data] = [reader.string(), reader.buffer()];
  const acl = reader.list(() => `${reader.int()} ${reader.string()}:${reader.string()}`);
  const isOpen = acl.length > 0 && acl.every((entry) => entry === `${allPermissions} world:anyone`);
  return { kind: "create", path, data, isOpen, flags: reader.int(), wantsStat };
}

export function encodeResponse(xid: number, zxid: number, result: ResponseBody | Rejection): Buffer {
  const fields = result instanceof Rejection ? [int(errorCodes[result.code])] : [int(0), ...result];
  return frame([int(xid), long(zxid), ...fields]);
}

export function encodeEvent({ kind, path }: WatchedEvent): Buffer {
  const connected = 3;
  return encodeResponse(-1, -1, [int(eventCodes[kind]), int(connected), string(path)]);
}

export function encodeStat(node: ZNode, childCount: number): Buffer {
  const { czxid, mzxid, ctime, mtime, version, creations, owner, data, pzxid } = node;
  // cversion counts the creations and deletions of children.
  const versions = [version, 2 * creations - childCount, 0];
  return Buffer.concat([
    ...[czxid, mzxid, ctime, mtime].map(long),
    ...versions.map(int),
    long(owner),
    int(data?.length ?? 0),
    int(childCount),
    long(pzxid),
  ]);
}
