/**
 * A ZooKeeper client that hides nothing: it sends any path, never retries, and reconnects only when told to.
 * Like the Java client, it remembers its watches and its last zxid, and restores the watches when it
 * reconnects.
 */
import { connect, type Socket } from "node:net";
import {
  bool,
  buffer,
  FrameSplitter,
  frame,
  int,
  long,
  Reader,
  string,
  strings,
} from "../../../src/bridges/zookeeper/jute.ts";

export interface Stat {
  readonly czxid: number;
  readonly mzxid: number;
  readonly ctime: number;
  readonly mtime: number;
  readonly version: number;
  readonly cversion: number;
  readonly aversion: number;
  readonly owner: string;
  readonly dataLength: number;
  readonly numChildren: number;
  readonly pzxid: number;
}

export interface Reply {
  /** ZooKeeper's error code, or 0. */
  readonly error: number;
  readonly path?: string;
  /** One character per byte. */
  readonly data?: string | null;
  readonly children?: readonly string[];
  /** The children in the server's order. */
  readonly listing?: readonly string[];
  readonly acl?: readonly string[];
  readonly stat?: Stat;
  /** The error code of each delete in a transaction. */
  readonly results?: readonly number[];
}

type Field = keyof Omit<Reply, "error">;
type WatchList = "data" | "absent" | "children";

export interface Call {
  readonly opcode: number;
  readonly body: readonly Buffer[];
  /** The fields of a successful reply, in order. */
  readonly fields: readonly Field[];
  /** Updates the client's lists of watches. */
  readonly track?: (watches: Readonly<Record<WatchList, Set<string>>>, error: number) => void;
}

export const errors = {
  system: -1,
  connectionLoss: -4,
  unimplemented: -6,
  badArguments: -8,
  noNode: -101,
  noAuth: -102,
  badVersion: -103,
  notEmpty: -111,
  invalidAcl: -114,
  sessionMoved: -118,
} as const;
export const flags = { ephemeral: 1, sequential: 2, container: 4 } as const;

const pingXid = -2;
const eventNames = ["", "created", "deleted", "dataChanged", "childrenChanged"];

export const calls = {
  create: (path: string, data: Buffer | undefined = undefined, mode = 0, permissions = 31): Call => ({
    opcode: mode === flags.container ? 19 : 15,
    body: [
      string(path),
      buffer(data),
      int(1),
      int(permissions),
      string("world"),
      string("anyone"),
      int(mode),
    ],
    fields: ["path", "stat"],
  }),
  delete: (path: string, version = -1): Call => ({
    opcode: 2,
    body: [string(path), int(version)],
    fields: [],
  }),
  deleteAll: (paths: readonly string[], version = -1): Call => ({
    opcode: 14,
    body: [
      ...paths.flatMap((path) => [int(2), bool(false), int(-1), string(path), int(version)]),
      int(-1),
      bool(true),
      int(-1),
    ],
    fields: ["results"],
  }),
  setData: (path: string, data: Buffer | undefined, version = -1): Call => ({
    opcode: 5,
    body: [string(path), buffer(data), int(version)],
    fields: ["stat"],
  }),
  exists: (path: string, watch = false): Call => ({
    ...readCall(3, path, watch, ["stat"], "data"),
    track: ({ data, absent }, error) => {
      if (watch && (error === 0 || error === errors.noNode)) (error === 0 ? data : absent).add(path);
    },
  }),
  getData: (path: string, watch = false): Call => readCall(4, path, watch, ["data", "stat"], "data"),
  getChildren: (path: string, watch = false): Call => readCall(8, path, watch, ["children"], "children"),
  list: (path: string): Call => readCall(8, path, false, ["listing"], "children"),
  getChildren2: (path: string, watch = false): Call =>
    readCall(12, path, watch, ["children", "stat"], "children"),
  getAcl: (path: string): Call => ({ opcode: 6, body: [string(path)], fields: ["acl", "stat"] }),
  sync: (path: string): Call => ({ opcode: 9, body: [string(path)], fields: ["path"] }),
  checkWatches: (path: string, type: number): Call => ({
    opcode: 17,
    body: [string(path), int(type)],
    fields: [],
  }),
  removeWatches: (path: string, type: number): Call => ({
    opcode: 18,
    body: [string(path), int(type)],
    fields: [],
    track: ({ data, absent, children }) => {
      for (const list of [...(type === 1 ? [] : [data, absent]), ...(type === 2 ? [] : [children])])
        list.delete(path);
    },
  }),
  close: (): Call => ({ opcode: -11, body: [], fields: [] }),
};

function readCall(
  opcode: number,
  path: string,
  watch: boolean,
  fields: readonly Field[],
  list: WatchList,
): Call {
  const track: Call["track"] = (watches, error) => void (watch && error === 0 && watches[list].add(path));
  return { opcode, body: [string(path), bool(watch)], fields, track };
}

/** One connection. Each message that is not an event or a ping's response responds to the oldest request. */
export class Link {
  readonly #socket: Socket;
  readonly #pending: ((response: Reader | undefined) => void)[] = [];
  readonly #pings: ((response: Reader | undefined) => void)[] = [];

  constructor(address: string, onEvent: (reader: Reader) => void) {
    const splitter = new FrameSplitter();
    this.#socket = connect({ host: "127.0.0.1", port: Number(address.split(":")[1]), noDelay: true });
    this.#socket.on("data", (chunk) => {
      for (const message of splitter.take(chunk, Infinity)) {
        const xid = message.readInt32BE();
        const queue = xid === pingXid ? this.#pings : this.#pending;
        (xid === -1 ? onEvent : queue.shift())?.(new Reader(message));
      }
    });
    this.#socket.on("error", () => undefined);
    this.#socket.on("close", () => {
      for (const handle of [...this.#pending.splice(0), ...this.#pings.splice(0)]) handle(undefined);
    });
  }

  /** `decode` runs before the next message is read. It gets undefined if the connection is lost. */
  send<Result>(fields: readonly Buffer[], decode: (response: Reader | undefined) => Result): Promise<Result> {
    if (this.#socket.destroyed) return Promise.resolve(decode(undefined));
    this.#socket.write(frame(fields));
    return new Promise((resolve) => this.#pending.push((response) => resolve(decode(response))));
  }

  /** Rejects if the connection is lost first. */
  async ping(): Promise<void> {
    this.#socket.write(frame([int(pingXid), int(11)]));
    const response = await new Promise((resolve) => this.#pings.push(resolve));
    if (response === undefined) throw new Error("the connection was lost before the ping's response");
  }

  destroy(): void {
    this.#socket.destroy();
  }
}

export class ZooKeeperClient {
  /** The events received so far, such as `deleted /a`. */
  readonly events: string[] = [];
  /** False once a response has had a lower zxid than an earlier one, or than a stat in it. */
  hasOrderedZxids = true;
  password: Buffer = Buffer.alloc(16);
  link: Link | undefined;
  /** Kept as bytes, because ZooKeeper's IDs exceed 2 ** 53. */
  #id: readonly Buffer[] = [long(0)];
  #zxid = 0;
  #xid = 0;
  readonly #watches = { data: new Set<string>(), absent: new Set<string>(), children: new Set<string>() };

  static async open(address: string, timeoutMs?: number): Promise<ZooKeeperClient> {
    const client = new ZooKeeperClient();
    if (!(await client.connect(address, timeoutMs))) throw new Error(`${address} did not open a session`);
    return client;
  }

  /** Returns a client whose `connect` resumes this session. */
  static ofSession(id: string, password: Buffer): ZooKeeperClient {
    const client = new ZooKeeperClient();
    client.#id = id.split(":").map((half) => int(Number(half)));
    client.password = password;
    return client;
  }

  get id(): string {
    return sessionIdIn(new Reader(Buffer.concat(this.#id)));
  }

  /** Opens or resumes the session, and leaves an earlier connection open. Returns false if it has expired. */
  async connect(address: string, timeoutMs = 40_000): Promise<boolean> {
    const link = new Link(address, (reader) => this.link === link && this.#handleEvent(reader));
    this.link = link;
    const handshake = [
      int(0),
      long(this.#zxid),
      int(timeoutMs),
      ...this.#id,
      buffer(this.password),
      bool(false),
    ];
    const reader = await link.send(handshake, (response) => response);
    if (reader === undefined) throw new Error(`${address} closed the connection during the handshake`);
    reader.int();
    if (reader.int() === 0) return false;
    this.#id = [int(reader.int()), int(reader.int())];
    this.password = reader.buffer() ?? this.password;
    return true;
  }

  async ping(): Promise<void> {
    await this.link?.ping();
  }

  restoreWatches(): Promise<Reply> {
    const { data, absent, children } = this.#watches;
    const lists = [data, absent, children].map((paths) => strings([...paths]));
    return this.call({ opcode: 101, body: [long(this.#zxid), ...lists], fields: [] });
  }

  call({ opcode, body, fields, track }: Call, link = this.link): Promise<Reply> {
    if (link === undefined) throw new Error("the client has never connected");
    return link.send([int(++this.#xid), int(opcode), ...body], (reader): Reply => {
      if (reader === undefined) return { error: errors.connectionLoss };
      const [, zxid, error] = [reader.int(), reader.long(), reader.int()];
      const values = error === 0 ? fields.map((field) => [field, decoders[field](reader)]) : [];
      const reply: Reply = { error, ...Object.fromEntries(values) };
      if (link !== this.link) return reply;
      track?.(this.#watches, error);
      this.hasOrderedZxids &&= zxid >= Math.max(this.#zxid, reply.stat?.mzxid ?? 0, reply.stat?.pzxid ?? 0);
      this.#zxid = zxid;
      return reply;
    });
  }

  #handleEvent(reader: Reader): void {
    const [, , , type, , path] = [
      reader.int(),
      reader.long(),
      reader.int(),
      reader.int(),
      reader.int(),
      reader.string(),
    ];
    const name = eventNames[type];
    const { data, absent, children } = this.#watches;
    const fired =
      name === "childrenChanged"
        ? [children]
        : name === "deleted"
          ? [data, absent, children]
          : [data, absent];
    for (const list of fired) list.delete(path);
    this.events.push(`${name} ${path}`);
  }
}

function sessionIdIn(reader: Reader): string {
  return `${reader.int()}:${reader.int()}`;
}

const decoders: Readonly<Record<Field, (reader: Reader) => unknown>> = {
  results(reader) {
    const codes: number[] = [];
    for (;;) {
      const [opcode, isDone] = [reader.int(), reader.bool(), reader.int()];
      if (isDone) return codes;
      codes.push(opcode === -1 ? reader.int() : 0);
    }
  },
  path: (reader) => reader.string(),
  data: (reader) => reader.buffer()?.toString("latin1") ?? null,
  children: (reader) => reader.list(() => reader.string()).sort(),
  listing: (reader) => reader.list(() => reader.string()),
  acl: (reader) => reader.list(() => `${reader.int()} ${reader.string()}:${reader.string()}`),
  stat: (reader): Stat => ({
    czxid: reader.long(),
    mzxid: reader.long(),
    ctime: reader.long(),
    mtime: reader.long(),
    version: reader.int(),
    cversion: reader.int(),
    aversion: reader.int(),
    owner: sessionIdIn(reader),
    dataLength: reader.int(),
    numChildren: reader.int(),
    pzxid: reader.long(),
  }),
};
