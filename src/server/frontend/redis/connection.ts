/**
 * One Redis client connection on the leader: handshake commands, database selection, transactions, and
 * replies in request order. Key commands are executed by `keys.ts`.
 */
import { type Caller, hasRole } from "../../../api/access.ts";
import { callerOf, type Identified, isAwaitingKey } from "../listener/authenticate.ts";
import { realmOfCaller } from "../listener/fair-share.ts";
import type { OnLimit } from "../listener/limits.ts";
import { commandOf, execute } from "./commands.ts";
import { type Keys, NeedsCommit } from "./keys.ts";
import { bytesIn, Channels, ErrorReply, ok, type RedisReply, Status } from "./reply.ts";
import { encodeReply, type RequestLimits, RequestReader, RespProtocolError, requestLimits } from "./resp.ts";
import { runScript } from "./script.ts";
import type { ScriptReference, Scripts } from "./scripts.ts";
import { bytesOf, type DeferredReply, Transaction, valuesIn, Watched, watchOverhead } from "./transaction.ts";

/** The node and cluster services that a connection uses. */
export interface RedisConnectionHost {
  readonly keys: Keys;
  readonly scripts: Scripts;
  /** Authenticates the client. `token` is undefined if the client has not sent one. */
  identify(token: string | undefined): Identified;
  /** Returns false if access control is disabled. */
  hasTokens(): boolean;
  /** This node's client address. */
  readonly host: string;
  readonly port: number;
  /** Returns the names and client addresses of the other members. */
  others(): readonly { readonly name: string; readonly host: string; readonly port: number }[];
  /** Returns the number of followers that must persist a change before it is acknowledged. */
  followers(): number;
  /**
   * Returns the number of reply bytes that the client has not read yet. Once this reaches `unreadMax`, the
   * client's requests are rejected.
   */
  unread(): number;
  readonly unreadMax: number;
  readonly onLimit?: OnLimit | undefined;
  /** Called for each command, with the name of the client's access token. */
  readonly onRequest?: ((token: string | undefined) => void) | undefined;
  /** Called for an unknown command. */
  onUnsupported(name: string): void;
  /** Called when a request is denied for lack of permissions. */
  onDenied(why: string, token: string | undefined): void;
}

/** Per-connection state set by earlier commands. */
class RedisSession {
  readonly version: 2 | 3 = 2;
  readonly database: number = 0;
  readonly clientName: string | null = null;
  /** True if the client has subscribed to Sentinel events. */
  readonly isListening: boolean = false;
  readonly token: string | undefined;
  /** Undefined outside of MULTI. */
  readonly transaction: Transaction | undefined;
  /** The keys that must not change before EXEC. */
  readonly watched = new Watched();
}

/** Approximate memory used by a short reply that is queued behind earlier ones. */
const pendingReplyBytes = 200;
const pendingRepliesMax = 10_000;
const pendingBytesMax = 8 * 1_048_576;
/**
 * Commands allowed without any permission, so that a client can connect, authenticate and find the leader.
 * Their replies are short.
 */
const handshakeCommands: ReadonlySet<string> = new Set(
  "AUTH HELLO PING QUIT RESET CLIENT COMMAND INFO PSUBSCRIBE PUNSUBSCRIBE ROLE SENTINEL SUBSCRIBE UNSUBSCRIBE".split(
    " ",
  ),
);
/** Limits on the request size and the number of pending replies for a client without permissions. A JWT must fit. */
const handshakeLimits: RequestLimits = { words: 16, wordBytes: 4_096, requestBytes: 5_120 };
const handshakePendingMax = 16;

/**
 * A reply that has not been written yet. `text` is undefined until the reply is final. `bytes` is the size of
 * the most recently computed reply, which may change if the batch is retried (`keys.ts`).
 */
interface PendingReply {
  text: string | undefined;
  bytes: number;
}

const tooMuchUnread = new ErrorReply(
  "TRYAGAIN command not executed: read the replies to earlier commands first",
);

/** The reply to a client that connects without TLS when TLS is required. */
export const secureOnly = new ErrorReply("ERR this port requires TLS: use rediss:// instead of redis://");
const product = { server: "redis", version: "7.2.0", mode: "standalone", role: "master" };

export class RedisConnection {
  readonly #host: RedisConnectionHost;
  readonly #write: (text: string) => void;
  readonly #close: () => void;
  #reader = new RequestReader(() => (this.hasAnyRight ? requestLimits : handshakeLimits));
  /** Pending replies, in request order. */
  #pending: PendingReply[] = [];
  /** Size of the replies that have been computed but not written. */
  #pendingBytes = 0;
  /** Number of bytes received since the queue of pending replies was last empty. */
  #bytes = 0;
  #session = new RedisSession();
  /** The connection's turn in `Keys`. To keep requests in order, it changes only when no reply is pending. */
  #queueKey = "";
  #isClosing = false;
  /**
   * The client's identity, cached while one chunk of input is processed. Processing is synchronous, so the
   * identity cannot go stale in the meantime.
   */
  #identified: Identified | undefined;
  /** Number of requests received. */
  requests = 0;

  /** `write` receives a Latin-1 string, with one character per byte. */
  constructor(host: RedisConnectionHost, write: (text: string) => void, close: () => void) {
    this.#host = host;
    this.#write = write;
    this.#close = close;
  }

  /** True if reading should pause until pending replies have been sent. */
  get isFull(): boolean {
    return this.#pending.length >= pendingRepliesMax || this.#bytes >= pendingBytesMax;
  }

  /** True if a request has been partially received. */
  get hasPartialRequest(): boolean {
    return this.#reader.isWithin;
  }

  /** True if the client may read at least one name. */
  get hasAnyRight(): boolean {
    const identified = this.#identified ?? this.#host.identify(this.#session.token);
    return "caller" in identified && hasRole(identified.caller, "read");
  }

  /**
   * Memory used by this connection: pending requests, unwritten replies, the transaction and the watched
   * keys.
   */
  get keptBytes(): number {
    const pending = this.#pending.length * pendingReplyBytes + this.#pendingBytes;
    return this.#reader.keptBytes + this.#bytes + pending + this.#sessionBytes;
  }

  get #sessionBytes(): number {
    const { transaction, watched } = this.#session;
    return (transaction?.bytes ?? 0) + watched.bytes;
  }

  /**
   * Must be called once the socket has closed. Queued requests still run, because a client may send a release and
   * exit. They keep this object alive while no limit counts it, so it drops everything else.
   */
  abandon(): void {
    for (const { text, bytes } of this.#pending) if (text !== undefined) this.#pendingBytes -= bytes;
    this.#pending = this.#pending.filter(({ text }) => text === undefined);
    this.#reader = new RequestReader();
    this.#session = new RedisSession();
    this.#bytes = 0;
    this.#isClosing = true;
  }

  take(bytes: Buffer): void {
    if (this.#isClosing) return;
    this.#bytes += bytes.length;
    this.#identified = this.#host.identify(this.#session.token);
    try {
      for (const request of this.#reader.take(bytes)) {
        this.requests++;
        this.#host.onRequest?.(callerOf(this.#identified).name);
        if (!this.hasAnyRight && this.#pending.length >= handshakePendingMax)
          throw new RespProtocolError("too many pipelined requests");
        const referencedBytes = this.#bytesReferencedBy(request);
        this.#enqueueReply(this.#admit(request), request, referencedBytes);
        this.#isClosing ||= /^quit$/i.test(request[0] ?? "");
        if (this.#isClosing) break;
      }
    } catch (error) {
      if (!(error instanceof RespProtocolError)) throw error;
      this.#isClosing = true;
      const why = this.hasAnyRight ? "ERR Protocol error" : `${needsToken.text} Protocol error`;
      this.#enqueueReply(new ErrorReply(`${why}: ${error.message}`));
    } finally {
      this.#identified = undefined;
    }
    this.#flush();
  }

  /** Returns the memory that a queued request keeps alive, apart from its own text. */
  #bytesReferencedBy(request: readonly string[]): number {
    const [command = "", sha = ""] = request;
    const name = command.toUpperCase();
    if (name === "EXEC") return this.#sessionBytes;
    if (name === "WATCH") return (request.length - 1) * watchOverhead;
    const script = name === "EVALSHA" ? this.#host.scripts.find(sha) : undefined;
    return script === undefined || script instanceof ErrorReply ? 0 : script.bytes;
  }

  /**
   * Queues a reply, or a step that computes one. Captures the session state now, because later requests may
   * change it before the step runs.
   */
  #enqueueReply(
    result: DeferredReply | RedisReply,
    request: readonly string[] = [],
    referencedBytes = 0,
  ): void {
    const { version, database, token } = this.#session;
    const pending: PendingReply = { text: undefined, bytes: 0 };
    const setReply = (reply: RedisReply): void => {
      if (reply instanceof ErrorReply && /^(NOAUTH|NOPERM|WRONGPASS) /.test(reply.text))
        this.#host.onDenied(reply.text, token);
      pending.text = encodeReply(reply, version);
    };
    const caller =
      this.#identified !== undefined && "caller" in this.#identified ? this.#identified.caller : {};
    const realm = realmOfCaller(caller);
    const requestClass =
      typeof result === "function" ? this.#host.keys.classOf(request, database) : "ordinary";
    if (this.#pending.length === 0) this.#queueKey = `${requestClass} ${realm}`;
    this.#pending.push(pending);
    if (typeof result !== "function") return setReply(result);
    const values = valuesIn(request);
    this.#host.keys.submit({
      realm,
      requestClass,
      queueKey: this.#queueKey,
      bytes: bytesOf(request) + referencedBytes,
      decide: (space) => {
        this.#pendingBytes -= pending.bytes;
        pending.bytes = 0;
        if (this.#host.unread() + this.#pendingBytes >= this.#host.unreadMax) {
          this.#host.onLimit?.("overloaded", "connection", "A Redis connection has too many unread replies.");
          return tooMuchUnread;
        }
        space.begin({ database, caller: this.#callerWith(token), values });
        const reply = result(space);
        pending.bytes = bytesIn(reply);
        this.#pendingBytes += pending.bytes;
        return reply;
      },
      onReply: (reply) => (reply === undefined ? this.#close() : setReply(reply)),
      flush: () => this.#flush(),
      drop: () => this.#close(),
    });
  }

  #flush(): void {
    const open = this.#pending.findIndex(({ text }) => text === undefined);
    const ready = this.#pending.splice(0, open < 0 ? Infinity : open);
    for (const { bytes } of ready) this.#pendingBytes -= bytes;
    if (this.#pending.length === 0) this.#bytes = 0;
    if (ready.length > 0) this.#write(ready.map(({ text }) => text).join(""));
    if (this.#isClosing && this.#pending.length === 0) this.#close();
  }

  /** Authorizes a request. A client without any permission may run only `handshakeCommands`. */
  #admit(request: readonly string[]): DeferredReply | RedisReply {
    const name = (request[0] ?? "").toUpperCase();
    const { token } = this.#session;
    const identified = this.#identified;
    if (identified !== undefined && "problem" in identified && identified.problem.code === "tls-required") {
      this.#isClosing = true;
      return secureOnly;
    }
    if (handshakeCommands.has(name) || this.hasAnyRight) return this.#handle(name, request);
    if (token === undefined) return needsToken;
    // Reply only after a quorum has confirmed this node's leadership. A deposed leader might not know about a
    // new token.
    return () =>
      this.hasAnyRight
        ? new ErrorReply("TRYAGAIN this node's tokens were out of date: retry the command")
        : needsToken;
  }

  #callerWith(token: string | undefined): Caller {
    return callerOf(this.#host.identify(token));
  }

  /**
   * Executes a command. Inside a transaction, commands are queued until EXEC, except those that end the
   * transaction. FENCE is rejected inside a transaction, as are commands that change connection state, such
   * as AUTH and SELECT.
   */
  #handle(name: string, request: readonly string[]): DeferredReply | RedisReply {
    const words = request.slice(1);
    const { transaction } = this.#session;
    const command = RedisConnection.#commands.get(name) ?? (() => this.#keyCommand(request));
    if (transaction === undefined || /^(EXEC|DISCARD|RESET|QUIT)$/.test(name)) return command(this, words);
    const canWait = !/^(AUTH|FENCE|HELLO|MULTI|SELECT|UNWATCH|WATCH)$/.test(name);
    const rejection = transaction.add(request, () =>
      canWait ? command(this, words) : new ErrorReply(`ERR ${name.slice(0, 64)} inside MULTI is not allowed`),
    );
    return rejection ?? new Status("QUEUED");
  }

  #keyCommand(request: readonly string[]): DeferredReply | ErrorReply {
    const command = commandOf(request);
    if (command instanceof ErrorReply && command.text.startsWith("ERR unknown"))
      this.#host.onUnsupported((request[0] ?? "").toUpperCase());
    return command;
  }

  /** Commands other than the key commands in `commands.ts`. */
  static readonly #commands = new Map(
    Object.entries<(me: RedisConnection, words: readonly string[]) => DeferredReply | RedisReply>({
      PING: (me, [text]) => {
        const { isListening, version } = me.#session;
        return isListening && version === 2 ? ["pong", text ?? ""] : (text ?? new Status("PONG"));
      },
      ECHO: (_, [text = ""]) => text,
      INFO: () =>
        `# Server\r\nredis_version:${product.version}\r\nredis_mode:standalone\r\n# Persistence\r\nloading:0\r\n# Replication\r\nrole:master\r\n`,
      ROLE: () => ["master", 0, []],
      COMMAND: () => [],
      CONFIG: () => [],
      CLIENT: (me, words) => me.#client(words),
      WAIT: (me) => me.#host.followers(),
      SENTINEL: (me, [what = "", name]) => me.#sentinel(what.toLowerCase(), name),
      SUBSCRIBE: (me, channels) => me.#listen("subscribe", channels),
      PSUBSCRIBE: (me, channels) => me.#listen("psubscribe", channels),
      UNSUBSCRIBE: (me, channels) => me.#listen("unsubscribe", channels),
      PUNSUBSCRIBE: (me, channels) => me.#listen("punsubscribe", channels),
      HELLO: (me, words) => me.#hello(words),
      AUTH: (me, words) => me.#auth(ok, words.at(-1)),
      SELECT: (me, [to = ""]) =>
        /^\d{1,4}$/.test(to) ? me.#become({ database: Number(to) }) : new ErrorReply("ERR invalid DB index"),
      RESET: (me) => me.#become(new RedisSession(), new Status("RESET")),
      QUIT: () => ok,
      SCRIPT: (me, [what = "", ...words]) => me.#script(what.toUpperCase(), words),
      EVAL: (me, [text = "", ...words]) => me.#evaluate(me.#host.scripts.load(text).script, words),
      EVALSHA: (me, [sha = "", ...words]) => me.#evaluate(me.#host.scripts.find(sha), words),
      FENCE: (_, [key = "", value]) => fence(key, value),
      WATCH: (me, keys) => me.#session.watched.add(keys),
      UNWATCH: (me) => me.#become({ watched: new Watched() }),
      MULTI: (me) => me.#become({ transaction: new Transaction() }),
      DISCARD: (me) => me.#endTransaction("DISCARD"),
      EXEC: (me) => me.#endTransaction("EXEC"),
    }),
  );

  #become(change: Partial<RedisSession>, reply: RedisReply = ok): RedisReply {
    this.#session = { ...this.#session, ...change };
    if ("token" in change) this.#identified = this.#host.identify(this.#session.token);
    return reply;
  }

  #hello([version = String(this.#session.version), ...options]: readonly string[]):
    | DeferredReply
    | RedisReply {
    if (!/^[23]$/.test(version)) return new ErrorReply("NOPROTO unsupported protocol version");
    this.#become({ version: version === "2" ? 2 : 3 });
    const about = { ...product, proto: Number(version), id: 1, modules: [] };
    const greeting = new Map<string, RedisReply>(Object.entries(about));
    const at = options.findIndex((option) => option.toUpperCase() === "AUTH");
    const nameAt = options.findIndex((option) => option.toUpperCase() === "SETNAME");
    if (nameAt >= 0) this.#become({ clientName: options[nameAt + 1] ?? null });
    return at < 0 || !this.#host.hasTokens() ? greeting : this.#auth(greeting, options[at + 2]);
  }

  /**
   * Checks the token in a deferred `DeferredReply`, which delays the reply until a quorum has confirmed this node's
   * leadership. A deposed leader might not know about a new token.
   */
  #auth(welcome: RedisReply, token = ""): DeferredReply | ErrorReply {
    if (!this.#host.hasTokens()) return new ErrorReply("ERR Client sent AUTH, but no password is set");
    this.#become({ token });
    const rejection = new ErrorReply("WRONGPASS the password is not a valid token");
    if (isAwaitingKey(this.#identified))
      return new ErrorReply("TRYAGAIN this node does not have the JWT's signing key yet: retry the command");
    // The password is not a well-formed token, so no node would recognize it.
    if (this.#identified !== undefined && "problem" in this.#identified) return rejection;
    return () => (this.#callerWith(token).name === undefined ? rejection : welcome);
  }

  /**
   * Accepts the CLIENT subcommands that are safe to ignore. Rejects the others, because clients would rely on
   * their effect.
   */
  #client([what = "", value]: readonly string[]): RedisReply {
    const name = what.toUpperCase();
    if (name === "ID") return 1;
    if (name === "GETNAME") return this.#session.clientName;
    if (name === "SETNAME") return this.#become({ clientName: value ?? null });
    if (/^(SETINFO|NO-EVICT|NO-TOUCH)$/.test(name) || (name === "TRACKING" && /^off$/i.test(value ?? "")))
      return ok;
    // Do not log this rejection. Recent client versions request these notifications on connecting, but work
    // without them.
    if (name !== "MAINT_NOTIFICATIONS") this.#host.onUnsupported(`CLIENT ${name}`);
    return new ErrorReply(
      `ERR unknown subcommand '${what.slice(0, 64)}': Holdfast supports only the commands used for locking`,
    );
  }

  /**
   * Emulates Redis Sentinel: every node acts as a sentinel, and reports the leader as the master for any
   * master name.
   */
  #sentinel(what: string, name = "holdfast"): RedisReply {
    const { host, port } = this.#host;
    if (what === "get-master-addr-by-name") return [host, String(port)];
    const others = this.#host.others();
    if (what === "sentinels")
      return others.map((other) =>
        mapOf({ name: other.name, ip: other.host, port: `${other.port}`, flags: "sentinel" }),
      );
    const count = `${others.length}`;
    const master = mapOf({ name, ip: host, port: `${port}`, flags: "master", "num-other-sentinels": count });
    return what === "master" ? master : what === "masters" ? [master] : [];
  }

  /**
   * Accepts only subscriptions to Sentinel events. No events are ever published, because a leader change
   * closes all connections.
   */
  #listen(what: string, channels: readonly string[]): RedisReply {
    const isListening = !what.endsWith("unsubscribe");
    const isOfSentinel = channels.every((channel) => /^[-+*[]|^switch-master$/.test(channel));
    if (isListening && !(isOfSentinel && channels.length > 0))
      return this.#keyCommand([what.toUpperCase()]) as ErrorReply;
    return this.#become({ isListening }, new Channels(what, channels.length === 0 ? [""] : channels));
  }

  #script(what: string, words: readonly string[]): RedisReply {
    const { scripts } = this.#host;
    if (what === "EXISTS") return words.map((sha) => (scripts.find(sha) instanceof ErrorReply ? 0 : 1));
    if (what === "FLUSH") {
      scripts.clear();
      return ok;
    }
    if (what !== "LOAD")
      return new ErrorReply("ERR unknown subcommand: only LOAD, EXISTS and FLUSH are supported");
    const { sha, script } = scripts.load(words[0] ?? "");
    return script instanceof ErrorReply ? script : sha;
  }

  #evaluate(script: ScriptReference | ErrorReply, words: readonly string[]): DeferredReply | ErrorReply {
    if (script instanceof ErrorReply) return script;
    return this.#session.transaction?.addScript(script) ?? evaluation(script, words);
  }

  #endTransaction(name: "EXEC" | "DISCARD"): DeferredReply | RedisReply {
    const { transaction, watched } = this.#session;
    if (transaction === undefined) return new ErrorReply(`ERR ${name} without MULTI`);
    this.#become({ transaction: undefined, watched: new Watched() });
    return name === "DISCARD" ? ok : transaction.execute(watched);
  }
}

const needsToken = new ErrorReply("NOAUTH Authentication required: send AUTH with a token first.");

function mapOf(fields: Readonly<Record<string, string>>): ReadonlyMap<string, RedisReply> {
  return new Map(Object.entries(fields));
}

function evaluation(
  script: ScriptReference,
  [count = "", ...words]: readonly string[],
): DeferredReply | ErrorReply {
  const keys = /^\d{1,4}$/.test(count) ? Number(count) : Infinity;
  if (keys > words.length) return new ErrorReply("ERR Number of keys can't be greater than number of args");
  const call = { keys: words.slice(0, keys), args: words.slice(keys) };
  return (space) =>
    runScript(space.compiled(script), {
      ...call,
      execute: (command) => execute(space, command),
      work: (steps) => space.work(steps),
    });
}

/**
 * FENCE: replies with the key's fencing token if the key has this value. A storage system can use the token
 * to reject requests from a stale holder.
 */
function fence(key: string, value: string | undefined): DeferredReply {
  return (space) => {
    const found = execute(space, ["GET", key]);
    if (found !== value) return found instanceof ErrorReply ? found : null;
    const entry = space.get(key);
    if (entry.kind !== "key") return null;
    if (entry.fence === undefined) throw new NeedsCommit();
    return entry.fence;
  };
}
