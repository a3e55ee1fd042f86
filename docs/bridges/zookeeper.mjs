#!/usr/bin/env node
// Lets clients of ZooKeeper, such as kazoo and Curator, use a Holdfast cluster. They get locks, read-write locks, semaphores, elections and
// latches, and their code stays as it is:
//   HOLDFAST_ENDPOINTS=http://lock-1:7400,http://lock-2:7400 node zookeeper.mjs 127.0.0.1:2181
// Start two on two machines and give clients both addresses. Then sessions and locks survive the loss of either one.
//
// EXPERIMENTAL: a lock can have two holders after a reconnection, and watches can fire wrongly or not at all. See ../guides/migrating.md#zookeeper.
//
// - Who has the lock /jobs/a by the recipe of kazoo or Curator also has the Holdfast lock `jobs/a`. So `holdfast run jobs/a` and such a client
//   exclude each other. Semaphores of both kinds do not, nor does a read lock that is taken under the write lock of the same client.
// - For a closed cluster, set HOLDFAST_CA and HOLDFAST_TOKEN_FILE, or HOLDFAST_TOKEN. The token needs the role `acquire` for `zk`, `zk/` and
//   the names of the locks.
// - Whoever reaches the address may use it: there are no TLS, ACLs and passwords. Also missing are transactions, nodes with a time to live,
//   persistent watches, quotas, and data above 4 KB. Requests for them get an error of ZooKeeper.
import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { connect, createServer, isIP } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { connect as connectSecurely } from "node:tls";

const { HOLDFAST_ENDPOINTS, HOLDFAST_CA, HOLDFAST_TOKEN, HOLDFAST_TOKEN_FILE } = process.env;
const endpoints = (HOLDFAST_ENDPOINTS || "http://127.0.0.1:7400")
  .split(",")
  .map((text) => new URL(text.includes("://") ? text.trim() : `http://${text.trim()}`));
const token = HOLDFAST_TOKEN || (HOLDFAST_TOKEN_FILE && readFileSync(HOLDFAST_TOKEN_FILE, "utf8").trim());
const ca = HOLDFAST_CA && readFileSync(HOLDFAST_CA);

/** How long the cluster may be without a leader before a client is told that its connection is lost. */
const patienceMs = 10_000;
/** A node that takes longer for an answer hangs. */
const answerMsMax = 2_000;
/** A lease is longer than the timeout of its client by this factor, so it need not be renewed with each request. */
const leaseFactor = 7 / 6;
/** For so much longer than its session lives an ephemeral node. */
const marginMs = 2_000;
const frameBytesMax = 1 << 20;
const watchesMax = 10_000;
const ownNodesMax = 1_000;

const errors = {
  system: -1,
  unimplemented: -6,
  badArguments: -8,
  noNode: -101,
  noAuth: -102,
  badVersion: -103,
  noChildrenForEphemerals: -108,
  nodeExists: -110,
  notEmpty: -111,
  invalidAcl: -114,
  authFailed: -115,
  noWatcher: -121,
};
const events = { created: 1, deleted: 2, dataChanged: 3, childrenChanged: 4 };

/** A request that gets an error of ZooKeeper. The message is for the log. Errors that recipes expect have none. */
class Refused extends Error {
  constructor(name, message) {
    super(message);
    this.code = errors[name];
  }
}

/** Nobody knows whether the request was done. The client is told that its connection is lost, and looks for itself. */
class Unsure extends Error {}

function log(text) {
  console.error(text.replaceAll(/\p{Cc}/gu, "?"));
}

/** Repeats `attempt` while it throws, until the cluster has had time to find a new leader. */
async function patiently(attempt) {
  for (let giveUpAt; ; await sleep(100))
    try {
      return await attempt();
    } catch (error) {
      giveUpAt ??= performance.now() + patienceMs;
      if (error instanceof Refused || error instanceof Unsure || performance.now() > giveUpAt) throw error;
    }
}

// ---- the cluster over HTTP ---------------------------------------------------------------------------------------------------------------

const agents = {
  "http:": new http.Agent({ keepAlive: true }),
  "https:": new https.Agent({ keepAlive: true, ca }),
};
/** The node that is asked first. */
let nearest = endpoints[0];
let left = 0;
/** Aborted when that node has failed. Then the requests that wait there for something to happen go to the next one. */
let stay = new AbortController();

function leave(node) {
  if (node !== nearest) return;
  nearest = endpoints[++left % endpoints.length];
  stay.abort(new Error("the node does not answer"));
  stay = new AbortController();
}

async function send(url, options, body) {
  const { request } = url.protocol === "https:" ? https : http;
  const waits = url.searchParams.has("pollMs");
  const signal = waits ? stay.signal : AbortSignal.timeout(answerMsMax);
  const sent = request(url, { ...options, agent: agents[url.protocol], signal }).end(body);
  const [response] = await once(sent, "response");
  let text = "";
  for await (const part of response.setEncoding("utf8")) text += part;
  return { status: response.statusCode, location: response.headers.location, ...JSON.parse(text) };
}

/** For requests that mean the same when they are repeated. */
function ask(method, path, body, session) {
  const headers = {
    "content-type": "application/json",
    ...(token && { "holdfast-token": token }),
    ...(session && { "holdfast-session": session }),
  };
  return patiently(async () => {
    let node = nearest;
    try {
      let answer = await send(new URL(path, node), { method, headers }, body && JSON.stringify(body));
      if (answer.status === 307) {
        // This node does not lead. Next time the leader is asked at once.
        node = nearest = new URL(answer.location);
        answer = await send(node, { method, headers }, body && JSON.stringify(body));
      }
      if (answer.status === 307 || answer.retryable) throw new Error(answer.detail);
      return answer;
    } catch (error) {
      leave(node);
      throw error;
    }
  });
}

// ---- the cluster for clients of Redis: there a script reads and writes several keys in one step ------------------------------------------

/** The reply that begins at `at`, and where the next one begins. Undefined while a part of it is missing. */
function replyIn(text, at) {
  const end = text.indexOf("\r\n", at);
  if (end < 0) return undefined;
  const line = text.slice(at + 1, end);
  const next = end + 2;
  if (text[at] === "-") return [new Error(line), next];
  if (text[at] === ":") return [Number(line), next];
  if (text[at] === "$") {
    const after = next + Number(line);
    return text.length < after + 2 ? undefined : [text.slice(next, after), after + 2];
  }
  if (text[at] !== "*") return [line, next];
  const items = [];
  let from = next;
  while (items.length < Number(line)) {
    const item = replyIn(text, from);
    if (item === undefined) return undefined;
    items.push(item[0]);
    from = item[1];
  }
  return [items, from];
}

/** One connection for all clients of this bridge. */
const keys = {
  socket: undefined,
  owed: [],
  connections: 0,

  /** A request that does not mean the same when it is repeated throws Unsure if its answer is lost. */
  ask(words, { isRepeatable = true } = {}) {
    return patiently(async () => {
      const reply = await this.send(words).catch((error) => {
        throw isRepeatable ? error : new Unsure(error.message);
      });
      if (!(reply instanceof Error)) return reply;
      // The cluster is busy, and nothing was done.
      if (reply.message.startsWith("TRYAGAIN")) throw reply;
      throw new Refused(reply.message.startsWith("NO") ? "noAuth" : "badArguments", reply.message);
    });
  },

  async send(words) {
    this.socket ??= this.connect();
    const { socket } = this;
    const parts = words.map((word) => `$${`${word}`.length}\r\n${word}\r\n`);
    socket.write(`*${words.length}\r\n${parts.join("")}`, "latin1");
    const hangs = setTimeout(() => socket.destroy(), answerMsMax);
    try {
      return await new Promise((resolve, reject) => this.owed.push({ resolve, reject }));
    } finally {
      clearTimeout(hangs);
    }
  },

  connect() {
    const { protocol, hostname, port } = endpoints[this.connections++ % endpoints.length];
    const to = { host: hostname.replace(/^\[|\]$/g, ""), noDelay: true };
    const socket =
      protocol === "https:"
        ? connectSecurely({ ...to, port: port || 443, servername: isIP(to.host) ? "" : to.host, ca })
        : connect({ ...to, port: port || 80 });
    let text = "";
    socket.setEncoding("latin1").on("data", (more) => {
      text += more;
      let from = 0;
      for (let reply = replyIn(text, 0); reply !== undefined; reply = replyIn(text, from)) {
        from = reply[1];
        this.owed.shift()?.resolve(reply[0]);
      }
      text = text.slice(from);
    });
    socket
      .on("error", () => socket.destroy())
      .on("close", () => {
        this.socket = undefined;
        for (const { reject } of this.owed.splice(0))
          reject(new Error("the connection to the cluster ended"));
      });
    this.socket = socket;
    if (token) this.ask(["AUTH", token]).catch((error) => log(error.message));
    return socket;
  },
};

// ---- the protocol of ZooKeeper -----------------------------------------------------------------------------------------------------------------

const int = (value) => Buffer.from([value >> 24, value >> 16, value >> 8, value]);

function long(value) {
  const bytes = Buffer.alloc(8);
  bytes.writeBigInt64BE(BigInt(value));
  return bytes;
}

function sized(value, encoding) {
  const bytes = Buffer.from(value, encoding);
  return Buffer.concat([int(bytes.length), bytes]);
}

class Reader {
  #frame;
  #at = 0;

  constructor(frame) {
    this.#frame = frame;
  }

  int() {
    return this.#frame.readInt32BE((this.#at += 4) - 4);
  }

  long() {
    return this.#frame.readBigInt64BE((this.#at += 8) - 8);
  }

  bool() {
    return this.#frame[this.#at++] === 1;
  }

  bytes() {
    const length = Math.max(0, this.int());
    return this.#frame.subarray(this.#at, (this.#at += length));
  }

  text() {
    return this.bytes().toString();
  }

  list(read) {
    const items = [];
    for (let left = this.int(); left > 0; left--) items.push(read());
    return items;
  }

  path() {
    const path = this.text();
    if (!path.startsWith("/")) throw new Refused("badArguments", "a path begins with /");
    return path;
  }
}

// ---- nodes of ZooKeeper as keys: /jobs/a is zk/jobs/a ----------------------------------------------------------------------------------------

const latin = (text) => Buffer.from(text).toString("latin1");
const keyOf = (path) => latin(`zk${path === "/" ? "" : path}`);
const parentOf = (path) => path.slice(0, path.lastIndexOf("/")) || "/";

const noNumbers = { owner: 0, children: 0, version: 0, made: 0, changed: 0 };

/**
 * A key is a sorted set. The member with the score -1 is "=" and the data. The others are numbers: `children`, which counts those that were
 * ever made; `version`; the times `made` and `changed`; `owner`, the session of an ephemeral node; and `container`.
 */
async function nodeAt(path) {
  const words = await keys.ask(["ZREVRANGE", keyOf(path), 0, -1, "WITHSCORES"]);
  if (words.length === 0) return undefined;
  const numbers = {};
  for (let i = 0; i < words.length - 2; i += 2) numbers[words[i]] = Number(words[i + 1]);
  return { ...noNumbers, ...numbers, data: words.at(-2).slice(1) };
}

/** The number and the node are made in one step. Otherwise a client could see its own node and not yet one with a lower number. */
const createScript = `
if redis.call('exists', KEYS[2]) == 0 then return ${errors.noNode} end
if redis.call('zscore', KEYS[2], 'owner') then return ${errors.noChildrenForEphemerals} end
local number = redis.call('zscore', KEYS[2], 'children') + 1
local key = KEYS[1]
if ARGV[1] == '1' then
  local limit = 1000000000
  for i = 1, 9 do
    if number < limit then key = key .. '0' end
    limit = limit / 10
  end
  key = key .. number
end
if redis.call('exists', key) == 1 then return ${errors.nodeExists} end
redis.call('zadd', KEYS[2], number, 'children')
redis.call('zadd', key, 0, 'children', 0, 'version', ARGV[2], 'made', ARGV[2], 'changed', -1, ARGV[3])
if ARGV[4] == '1' then redis.call('zadd', key, 1, 'container') end
if ARGV[5] then
  redis.call('zadd', key, ARGV[5], 'owner')
  redis.call('pexpire', key, ARGV[6])
end
return number`;

/** The key is made anew, because only this is a change for those who watch. */
const setScript = `
if redis.call('exists', KEYS[1]) == 0 then return ${errors.noNode} end
local version = redis.call('zscore', KEYS[1], 'version')
if ARGV[1] ~= '-1' and ARGV[1] ~= version then return ${errors.badVersion} end
local lease = redis.call('pttl', KEYS[1])
redis.call('zremrangebyscore', KEYS[1], -1, -1)
local members = redis.call('zrevrange', KEYS[1], 0, -1, 'WITHSCORES')
redis.call('del', KEYS[1])
for i, member in ipairs(members) do
  if i / 2 ~= math.floor(i / 2) then redis.call('zadd', KEYS[1], members[i + 1], member) end
end
redis.call('zadd', KEYS[1], version + 1, 'version', ARGV[2], 'changed', -1, ARGV[3])
if lease > 0 then redis.call('pexpire', KEYS[1], lease) end
return 1`;

const deleteScript = `
if redis.call('zscore', KEYS[1], 'made') ~= ARGV[1] then return 0 end
if redis.call('zscore', KEYS[1], 'version') ~= ARGV[2] then return 0 end
if redis.call('zscore', KEYS[1], 'children') ~= ARGV[3] then return 0 end
return redis.call('del', KEYS[1])`;

/** Does something with those keys that still are nodes of the session, and returns how many they are. */
const ownScript = (command) => `
local count = 0
for i, key in ipairs(KEYS) do
  if redis.call('zscore', key, 'owner') == ARGV[1] then count = count + ${command} end
end
return count`;
const renewScript = ownScript("redis.call('pexpire', key, ARGV[2])");
const endScript = ownScript("redis.call('del', key)");

/** The path of a lock below `zk`. Clients of Holdfast may have given it a name that no client of ZooKeeper can. */
function pathOf(lock) {
  try {
    return decodeURIComponent(lock.slice("zk".length));
  } catch {
    return lock.slice("zk".length);
  }
}

/** All nodes below a path: the owner of each, by its path. */
async function below(path) {
  const prefix = `zk${path === "/" ? "" : path}/`;
  const found = new Map();
  for (let cursor = ""; cursor !== undefined; ) {
    const query = new URLSearchParams({ prefix, limit: "1000", ...(cursor && { cursor }) });
    const answer = await ask("GET", `/v1/locks?${query}`);
    if (answer.status !== 200) throw new Refused("noAuth", answer.detail);
    for (const { lock, state, holders } of answer.items) {
      const members = JSON.parse(holders?.[0]?.metadata?.members ?? "[]");
      if (state === "held") found.set(pathOf(lock), Number(members[members.indexOf("owner") + 1]));
    }
    cursor = answer.cursor;
  }
  return found;
}

async function childrenOf(path) {
  const start = path === "/" ? 1 : path.length + 1;
  const names = Array.from((await below(path)).keys(), (one) => one.slice(start).split("/", 1)[0]);
  return [...new Set(names)];
}

let look;

/** The ephemeral nodes of a session. Clients that come back at nearly the same time share one look at all nodes. */
async function nodesOf(session) {
  look ??= sleep(100).then(() => {
    look = undefined;
    return below("/");
  });
  return [...(await look)].flatMap(([path, owner]) => (owner === session ? [path] : []));
}

/** How ZooKeeper describes a node. */
async function statOf(path, { data, owner, children, version, made, changed }, count) {
  const has = count ?? (owner === 0 && children > 0 ? (await childrenOf(path)).length : 0);
  const times = [made, changed, made, changed].map(long);
  return Buffer.concat([
    ...times,
    ...[version, children, 0].map(int),
    long(owner),
    int(data.length),
    int(has),
    long(made),
  ]);
}

async function statAt(path) {
  const node = await nodeAt(path);
  if (node === undefined) throw new Refused("noNode");
  return statOf(path, node);
}

/** Returns the number that a script has returned, or throws Refused if it is the code of an error. */
function counted(number) {
  const [name] = Object.entries(errors).find(([, code]) => code === number) ?? [];
  if (name !== undefined) throw new Refused(name);
  return number;
}

async function remove(path, version) {
  for (;;) {
    const node = await nodeAt(path);
    if (node === undefined) throw new Refused("noNode");
    if (version !== -1 && version !== node.version) throw new Refused("badVersion");
    if (path === "/") throw new Refused("badArguments", "the root stays");
    if (node.owner === 0 && (await childrenOf(path)).length > 0) throw new Refused("notEmpty");
    const { made, version: seen, children } = node;
    const deleting = ["EVAL", deleteScript, 1, keyOf(path), made, seen, children];
    // If it has changed, or got a child meanwhile, everything is looked at again.
    if ((await keys.ask(deleting, { isRepeatable: false })) === 1) return;
  }
}

// ---- watches, fed by the changes of the cluster ------------------------------------------------------------------------------------------------

/** For each path, the clients that want to hear of it once. `there`: the node existed when they asked. */
const watches = { there: new Map(), absent: new Map(), children: new Map() };

function watch(kind, path, client) {
  if (client.watched.size >= watchesMax) throw new Refused("system", "too many watches");
  const clients = watches[kind].get(path) ?? new Set();
  watches[kind].set(path, clients.add(client));
  client.watched.add(`${kind} ${path}`);
}

/** False if the client did not watch this. */
function unwatch(kind, path, client) {
  if (!client.watched.delete(`${kind} ${path}`)) return false;
  const clients = watches[kind].get(path);
  clients.delete(client);
  if (clients.size === 0) watches[kind].delete(path);
  return true;
}

function fire(kind, path, event) {
  for (const client of watches[kind].get(path) ?? [])
    if (unwatch(kind, path, client)) client.tell(event, path);
}

/** Parents that have lost a child, and may be containers without any. */
const emptied = new Set();

function heed({ path, isThere }, isNew) {
  if (!isNew) return fire("there", path, events.dataChanged);
  if (isThere) fire("absent", path, events.created);
  else {
    fire("there", path, events.deleted);
    fire("children", path, events.deleted);
    emptied.add(parentOf(path));
    if (contenderAt(path)) for (const client of clients) client.forget(path);
  }
  fire("children", parentOf(path), events.childrenChanged);
}

/** Tells all clients to look again. A client that is told without need only looks once more. */
function fireAll() {
  for (const path of watches.there.keys()) fire("there", path, events.dataChanged);
  for (const path of watches.absent.keys()) fire("absent", path, events.created);
  for (const path of watches.children.keys()) fire("children", path, events.childrenChanged);
}

async function follow(since) {
  for (;;)
    try {
      const answer = await ask("GET", `/v1/changes?prefix=zk/&since=${since}&pollMs=25000`);
      if (answer.status !== 200) throw new Error(answer.detail);
      if (answer.forgotten) fireAll();
      const steps = answer.changes.flatMap(({ revision, state, resources }) =>
        resources.map(({ lock }) => ({ path: pathOf(lock), revision, isThere: state !== "ended" })),
      );
      const idOf = ({ path, revision, isThere }) => `${revision} ${isThere} ${path}`;
      const ids = new Set(steps.map(idOf));
      for (const step of steps) {
        // A node that ended and began in one step has only got new data.
        const isNew = !ids.has(idOf({ ...step, isThere: !step.isThere }));
        if (isNew || step.isThere) heed(step, isNew);
      }
      since = answer.revision;
    } catch (error) {
      log(`watches are late: ${error.message}`);
      await sleep(1_000);
    }
}

/** As ZooKeeper does, containers are deleted some time after their last child. */
async function tidy() {
  for (;;) {
    await sleep(60_000);
    for (const path of emptied) {
      emptied.delete(path);
      const node = path === "/" ? undefined : await nodeAt(path).catch(() => undefined);
      if (node?.container) await remove(path, -1).catch(() => undefined);
    }
  }
}

// ---- locks of recipes ----------------------------------------------------------------------------------------------------------------------------

/** The names that kazoo, Curator and programs with a recipe of their own give to nodes that wait for a lock or an election. */
const contenderPattern =
  /^(?<parent>\/.+)\/[^/]*?(?<kind>__r?lock__|__WRIT__|__READ__|(?<![^-/])(?:lock|latch)-)(?<number>\d{10})$/;

/** Undefined for every other node. `rival`: the node that such a client waits for while a client of Holdfast has the lock. */
function contenderAt(path) {
  const { parent, kind, number } = contenderPattern.exec(path)?.groups ?? {};
  if (parent === undefined) return undefined;
  const isShared = kind === "__rlock__" || kind === "__READ__";
  const rivalKind = { __rlock__: "__lock__", __READ__: "__WRIT__" }[kind] ?? kind;
  return { path, parent, number, isShared, rival: `${parent}/holdfast-${rivalKind}0000000000` };
}

/** A wait may end before its node does. Then the next one has another id. */
const claimOf = (path, tries) => `${createHash("sha256").update(path).digest("hex").slice(0, 40)}.${tries}`;

// ---- clients ---------------------------------------------------------------------------------------------------------------------------------------

const clients = new Set();

class Client {
  /** A text for each watch: its kind and its path. */
  watched = new Set();
  #socket;
  /** The id of its session for ZooKeeper, and for Holdfast. */
  #id = 0;
  #session = "";
  #timeoutMs = 0;
  #renewedAt = -Infinity;
  /** Events that have come while a request is under way. */
  #late;
  /** Its ephemeral nodes: their data, by path. */
  #own = new Map();
  /** While a client of Holdfast has a lock: who that is, by the path of the node that only this client sees. */
  #rivals = new Map();

  constructor(socket) {
    this.#socket = socket;
  }

  leave() {
    clients.delete(this);
    for (const text of this.watched) unwatch(...text.split(/ (.*)/s, 2), this);
  }

  /** Clients begin to watch when they have the answer to their request. So an event comes after it. */
  tell(event, path) {
    if (this.#late === undefined) this.#send([int(-1), long(-1), int(0), int(event), int(3), sized(path)]);
    else this.#late.push([event, path]);
  }

  /** Handles one request. */
  async take(frame) {
    const reader = new Reader(frame);
    if (this.#session === "") return this.#greet(reader);
    const [xid, kind] = [reader.int(), reader.int()];
    const isClosing = kind === -11;
    if (isClosing || !(await this.#renew())) {
      await this.#end();
      if (isClosing) this.#send([int(xid), long(Date.now()), int(0)]);
      return this.#socket.end();
    }
    this.#late = [];
    const [code, answer] = await this.#do(kind, reader).then((parts) => [0, parts], refusalIn);
    this.#send([int(xid), long(Date.now()), int(code), ...answer]);
    const late = this.#late;
    this.#late = undefined;
    for (const [event, path] of late) this.tell(event, path);
  }

  #send(parts) {
    this.#socket.write(sized(Buffer.concat(parts)));
  }

  // ---- the session, which is one of Holdfast ----

  #ask(method, path, body) {
    return ask(method, path, body, this.#session);
  }

  /** The first request opens a session, or goes on with one. */
  async #greet(reader) {
    reader.int();
    reader.long();
    const [asked, id, secret] = [reader.int(), reader.long(), reader.bytes()];
    const isNew = id === 0n;
    const password = isNew ? randomBytes(16) : secret;
    this.#id = Number(isNew ? randomBytes(8).readBigUInt64BE() >> 12n : id);
    this.#session = `zk.${this.#id.toString(16)}.${password.toString("hex")}`;
    const ttlMs = Math.ceil(Math.min(60_000, Math.max(4_000, asked)) * leaseFactor);
    const label = `ZooKeeper client ${this.#socket.remoteAddress}:${this.#socket.remotePort}`;
    const { status, detail, ...session } = isNew
      ? await ask("POST", "/v1/sessions", { sessionId: this.#session, ttlMs, lockDelayMs: 0, label })
      : await ask("GET", `/v1/sessions/${this.#session}`);
    if (status >= 400 && status !== 404 && status !== 410) throw new Error(detail);
    this.#timeoutMs = Math.floor((session.ttlMs ?? 0) / leaseFactor);
    if (this.#timeoutMs > 0 && !isNew) {
      for (const path of await nodesOf(this.#id)) this.#own.set(path, "");
      if (!(await this.#renew())) this.#timeoutMs = 0;
    }
    const isOver = this.#timeoutMs === 0;
    const parts = [int(0), int(this.#timeoutMs), long(isOver ? 0 : this.#id), sized(password)];
    this.#send([...parts, Buffer.from([0])]);
    if (isOver) this.#socket.end();
    else clients.add(this);
  }

  /** False when the session is over. It also ends when it has lost a lock, because a client of ZooKeeper understands nothing else. */
  async #renew() {
    const begunAt = performance.now();
    if (begunAt - this.#renewedAt < this.#timeoutMs * (leaseFactor - 1)) return true;
    // Nodes are renewed first, and for a longer time. So a session that goes on at another bridge still has them all.
    await this.#forOwn(renewScript, this.#nodeLeaseMs);
    const { status, ended = [] } = await this.#ask("POST", `/v1/sessions/${this.#session}:keepalive`);
    if (performance.now() - begunAt < marginMs) this.#renewedAt = begunAt;
    return status === 200 && ended.length === 0;
  }

  get #nodeLeaseMs() {
    return Math.ceil(this.#timeoutMs * leaseFactor) + marginMs;
  }

  async #forOwn(script, ...args) {
    const own = Array.from(this.#own.keys(), keyOf);
    while (own.length > 0) {
      const some = own.splice(0, 200);
      await keys.ask(["EVAL", script, some.length, ...some, this.#id, ...args]);
    }
  }

  async #end() {
    await Promise.all([this.#ask("DELETE", `/v1/sessions/${this.#session}`), this.#forOwn(endScript)]);
  }

  // ---- the lock of Holdfast that belongs to a contender ----

  /** The contender must be the first one by its recipe. Otherwise two could wait for each other. */
  async #claim({ path, parent, isShared }) {
    const metadata = { node: path.slice(parent.length + 1), data: this.#own.get(path).slice(0, 256) };
    const terms = {
      mode: isShared ? "shared" : "exclusive",
      waitMs: 600_000,
      pollMs: 0,
      onDisconnect: "keep",
      metadata,
    };
    for (let tries = 0; ; tries++) {
      const asked = { ...terms, claimId: claimOf(path, tries) };
      const answer = await this.#ask(
        "POST",
        `/v1/locks/${encodeURIComponent(parent.slice(1))}:acquire`,
        asked,
      );
      // No client of Holdfast can take a lock of this name.
      const isNameless = answer.errors?.[0].path === "name";
      if (answer.status < 300 || isNameless) return { ...answer, isWaiting: answer.status === 202 };
      if (answer.code !== "wait-timeout" && answer.code !== "claim-ended")
        throw new Refused(answer.status === 403 ? "noAuth" : "system", answer.detail);
    }
  }

  async #release(path) {
    for (let tries = 0; contenderAt(path) !== undefined; tries++) {
      const { reason } = await this.#ask("DELETE", `/v1/claims/${claimOf(path, tries)}`);
      if (reason !== "wait-timeout") return;
    }
  }

  /** Called when the node of a contender is gone, whoever has deleted it. */
  forget(path) {
    if (this.#own.delete(path)) this.#release(path).catch(() => undefined);
  }

  /** Tells the client that its rival has gone, as soon as the contender has the lock. */
  async #watchRival(rival, claimId) {
    for (let state = "waiting"; state === "waiting" && clients.has(this); )
      ({ state } = await this.#ask("GET", `/v1/claims/${claimId}?pollMs=25000`));
    this.#rivals.delete(rival);
    if (unwatch("there", rival, this)) this.tell(events.deleted, rival);
  }

  /** The children of a node, as this client must see them. */
  async #childrenOf(path) {
    const names = await childrenOf(path);
    const contenders = names.flatMap((name) => contenderAt(`${path}/${name}`) ?? []);
    for (const contender of contenders) {
      // Only a reader may pass an earlier reader. A writer that did would hold the lock while it waits for that reader.
      const isFirst = contenders.every(
        ({ number, isShared }) => (isShared && contender.isShared) || number >= contender.number,
      );
      if (!isFirst || !this.#own.has(contender.path)) continue;
      const { isWaiting, claimId, blockedBy } = await this.#claim(contender);
      if (!isWaiting) continue;
      const { rival, parent } = contender;
      names.push(rival.slice(parent.length + 1));
      if (this.#rivals.has(rival)) continue;
      this.#rivals.set(rival, blockedBy?.[0]?.label ?? "");
      this.#watchRival(rival, claimId).catch(() => this.#socket.destroy());
    }
    return names;
  }

  // ---- requests: each returns the parts of its answer ----

  async #do(kind, reader) {
    switch (kind) {
      case 1: // create
      case 15: // create2
      case 19: // createContainer
        return this.#create(reader, kind !== 1);
      case 2: // delete
        return this.#delete(reader.path(), reader.int());
      case 3: // exists
      case 4: // getData
        return this.#read(reader.path(), { isWatched: reader.bool(), hasData: kind === 4 });
      case 5: // setData
        return this.#set(reader.path(), reader.bytes(), reader.int());
      case 6: // getACL
        return [int(1), int(31), sized("world"), sized("anyone"), await statAt(reader.path())];
      case 8: // getChildren
      case 12: // getChildren2
        return this.#list(reader.path(), { isWatched: reader.bool(), hasStat: kind === 12 });
      case 9: // sync
        return [sized(reader.path())];
      case 11: // ping
        return [];
      case 17: // checkWatches
      case 18: // removeWatches
        return this.#unwatch(reader.path(), reader.int(), { isOver: kind === 18 });
      case 100: // auth
        throw new Refused("authFailed", "this bridge has no passwords");
      case 101: // setWatches
        return this.#watchAgain(reader);
      default:
        throw new Refused("unimplemented", `this bridge has no requests of the kind ${kind}`);
    }
  }

  async #create(reader, hasStat) {
    const path = reader.path();
    const data = reader.bytes().toString("latin1");
    const rights = reader.list(() => [reader.int(), reader.text(), reader.text()].join());
    const flags = reader.int();
    if (rights.join() !== "31,world,anyone") throw new Refused("invalidAcl", "this bridge has no ACLs");
    if (flags > 4) throw new Refused("unimplemented", "this bridge has no nodes with a time to live");
    const isEphemeral = flags === 1 || flags === 3;
    const isNumbered = flags === 2 || flags === 3;
    if (path.endsWith("/") && !isNumbered) throw new Refused("badArguments", "a name is missing");
    if (this.#own.size >= ownNodesMax) throw new Refused("system", "a client has too many ephemeral nodes");
    const made = [isNumbered ? 1 : 0, Date.now(), `=${data}`, flags === 4 ? 1 : 0];
    const lease = isEphemeral ? [this.#id, this.#nodeLeaseMs] : [];
    const creating = ["EVAL", createScript, 2, keyOf(path), keyOf(parentOf(path)), ...made, ...lease];
    const number = counted(await keys.ask(creating, { isRepeatable: false }));
    const whole = isNumbered ? path + `${number}`.padStart(10, "0") : path;
    if (isEphemeral) this.#own.set(whole, data);
    return [sized(whole), ...(hasStat ? [await statAt(whole)] : [])];
  }

  async #delete(path, version) {
    if (version !== -1 || !this.#own.delete(path)) await remove(path, version);
    else {
      const deleting = keys.ask(["EVAL", endScript, 1, keyOf(path), this.#id], { isRepeatable: false });
      const [count] = await Promise.all([deleting, this.#release(path)]);
      if (count === 0) throw new Refused("noNode");
      // Clients of this bridge hear of it now, and not some milliseconds later from the cluster.
      heed({ path, isThere: false }, true);
    }
    return [];
  }

  async #set(path, data, version) {
    const setting = ["EVAL", setScript, 1, keyOf(path), version, Date.now(), `=${data.toString("latin1")}`];
    counted(await keys.ask(setting, { isRepeatable: false }));
    return [await statAt(path)];
  }

  async #read(path, { isWatched, hasData }) {
    // The watches begin before the look, so that no change is missed. An event without need only makes the client look again.
    const kinds = isWatched ? ["there", ...(hasData ? [] : ["absent"])] : [];
    for (const kind of kinds) watch(kind, path, this);
    const rival = this.#rivals.get(path);
    const node = rival === undefined ? await nodeAt(path) : { ...noNumbers, data: latin(rival) };
    if (isWatched) unwatch(node === undefined ? "there" : "absent", path, this);
    if (node === undefined) throw new Refused("noNode");
    return [...(hasData ? [sized(node.data, "latin1")] : []), await statOf(path, node)];
  }

  async #list(path, { isWatched, hasStat }) {
    if (isWatched) watch("children", path, this);
    const [node, names] = await Promise.all([nodeAt(path), this.#childrenOf(path)]);
    if (node === undefined) {
      if (isWatched) unwatch("children", path, this);
      throw new Refused("noNode");
    }
    const texts = names.map((name) => sized(name));
    return [int(names.length), ...texts, ...(hasStat ? [await statOf(path, node, names.length)] : [])];
  }

  /** A client with other watchers of the node only asks whether it watches, and goes on. */
  #unwatch(path, type, { isOver }) {
    const kinds = [["children"], ["there", "absent"], ["children", "there", "absent"]][type - 1] ?? [];
    const found = kinds.filter((kind) => this.watched.has(`${kind} ${path}`));
    if (found.length === 0) throw new Refused("noWatcher");
    if (isOver) for (const kind of found) unwatch(kind, path, this);
    return [];
  }

  /** A client that comes back names its watches. It hears of each at once, because what it has seen is not known here. */
  async #watchAgain(reader) {
    reader.long();
    const [there, absent, children] = [1, 2, 3].map(() => reader.list(() => reader.text()));
    const tell = async (event, path) => this.tell((await nodeAt(path)) ? event : events.deleted, path);
    for (const path of there) await tell(events.dataChanged, path);
    for (const path of children) await tell(events.childrenChanged, path);
    for (const path of absent) {
      watch("absent", path, this);
      if ((await nodeAt(path)) && unwatch("absent", path, this)) this.tell(events.created, path);
    }
    return [];
  }
}

/** The code of an error in place of an answer. An error that ZooKeeper does not have is thrown. */
function refusalIn(error) {
  if (!(error instanceof Refused)) throw error;
  if (error.message !== "") log(error.message);
  return [error.code, []];
}

// ---- the door --------------------------------------------------------------------------------------------------------------------------------------

async function serve(socket) {
  const client = new Client(socket);
  socket.on("close", () => client.leave());
  let rest = Buffer.alloc(0);
  // While a request is under way, no more are read.
  for await (const more of socket) {
    rest = Buffer.concat([rest, more]);
    if (rest.toString("latin1") === "ruok") return socket.end("imok");
    for (let size = sizeIn(rest); rest.length >= 4 + size; size = sizeIn(rest)) {
      await client.take(rest.subarray(4, 4 + size));
      rest = rest.subarray(4 + size);
      if (socket.writableNeedDrain) await once(socket, "drain");
    }
  }
}

/** The size of the request that begins here. */
function sizeIn(bytes) {
  const size = bytes.length < 4 ? Infinity : bytes.readInt32BE();
  if (size < 0 || (size > frameBytesMax && size !== Infinity))
    throw new Error("this is not a client of ZooKeeper");
  return size;
}

function fail(text, code) {
  log(text);
  process.exit(code);
}

const [host, port] = /^(?:\[?(.*?)\]?:)?(\d+)$/.exec(process.argv[2] ?? "2181")?.slice(1) ?? [];
if (port === undefined) fail("usage: node zookeeper.mjs [HOST:PORT]", 2);
log(
  "this bridge is experimental: a lock can have two holders after a reconnection, and watches can fire wrongly or not at all. " +
    "Read the known bugs in docs/guides/migrating.md before you rely on it.",
);
try {
  await keys.ask(["ZADD", "zk", "NX", 0, "children", 0, "version", 0, "made", 0, "changed", -1, "="]);
  const { status, revision, detail } = await ask("GET", "/v1/changes?prefix=zk/");
  if (status !== 200) throw new Error(detail);
  follow(revision);
  tidy();
} catch (error) {
  log(`${endpoints.join(", ")}: ${error.message}`);
  fail(
    "HOLDFAST_ENDPOINTS, HOLDFAST_CA and HOLDFAST_TOKEN_FILE say where the cluster is and how to get in",
    1,
  );
}
const server = createServer({ noDelay: true }, (socket) => {
  socket.on("error", () => socket.destroy());
  serve(socket).catch((error) => {
    // The client comes back, here or at another address, and its session goes on.
    if (!socket.destroyed) log(`${socket.remoteAddress}: ${error.message}`);
    socket.destroy();
  });
});
server.maxConnections = 10_000;
server.on("error", (error) => fail(error.message, 1));
server.listen(Number(port), host || "127.0.0.1", () => {
  const { address, port: open } = server.address();
  console.log(`clients of ZooKeeper can connect to ${address}:${open}`);
});
