/**
 * A seeded random history of ZooKeeper operations from several sessions. Its choices depend only on the seed
 * and on the replies, so two servers that behave alike produce the same trace. A trace replaces what may
 * differ (zxids, session IDs, times) by what must not: their order, and who they refer to.
 */
import { createHash, randomUUID } from "node:crypto";
import { createPrng, type Prng } from "../../../src/base/prng.ts";
import { int } from "../../../src/bridges/zookeeper/jute.ts";
import { type Call, calls, errors, flags, type Reply, type Stat, ZooKeeperClient } from "./client.ts";

export interface Target {
  /** Each new connection goes to a random one. */
  readonly addresses: readonly string[];
  /**
   * A bridge also gets the requests that the manual says it rejects. They must leave no mark in the trace.
   */
  readonly isBridge: boolean;
}

interface Session {
  readonly name: string;
  readonly client: ZooKeeperClient;
  isConnected: boolean;
  /**
   * True if a session has closed since this one's last reply. Its nodes are deleted in no particular order.
   */
  hasUnorderedEvents: boolean;
  readonly contenders: string[];
}

/** A call, and its description in the trace. */
type Operation = readonly [text: string, call: Call];

const steps = 60;
/** Every so many seeds also create thousands of nodes. */
const crowdEvery = 40;
/** Characters that are special in paths, in lock names, in URLs, or in Unicode normalization. */
const validParts = [
  "a",
  "b",
  "%",
  "%41",
  "%2E",
  "\\",
  " ",
  "\u00a0",
  "\u2028",
  "\u00e9",
  "e\u0301",
  "\u212b",
  "鍵",
  "_",
  "...",
  ":",
  "#?&+",
];
const invalidNames = ["", ".", "..", "\u0000", "\u0007", "\u0085", "\ue000", "\ufff0", "😀"];

export async function traceOf(seed: number, target: Target): Promise<readonly string[]> {
  const history = new History(seed, target);
  try {
    return await history.run(seed % crowdEvery === 0);
  } finally {
    history.disconnect();
  }
}

/** Throws an error that names the seed and shows the first difference. */
export function checkSameTrace(seed: number, actual: readonly string[], expected: readonly string[]): void {
  const at = [...expected, undefined].findIndex((line, i) => line !== actual[i]);
  if (at < 0) return;
  const before = expected.slice(Math.max(0, at - 15), at).join("\n");
  throw new Error(
    `seed ${seed} differs at line ${at}, after:\n${before}\nZooKeeper: ${expected[at]}\nbridge:    ${actual[at]}`,
  );
}

class History {
  readonly #random: Prng;
  readonly #target: Target;
  readonly #root = `/${randomUUID()}`;
  readonly #names: readonly string[];
  /** Paths that have existed at some time. */
  readonly #paths = [`${this.#root}/n`];
  readonly #sessions: Session[] = [];
  readonly #everySession: Session[] = [];
  readonly #lines: string[] = [];
  readonly #zxids = new Set<number>();

  constructor(seed: number, target: Target) {
    const random = createPrng(seed, "zookeeper");
    const character = (): string => String.fromCodePoint(random.between(0xa0, 0xd7ff));
    const part = (): string => (random.chance(0.2) ? character() : random.pick(validParts));
    this.#names = Array.from({ length: 3 }, () => part() + (random.chance(0.5) ? part() : ""));
    this.#random = random;
    this.#target = target;
  }

  async run(isCrowded: boolean): Promise<readonly string[]> {
    const first = await this.#open();
    this.#sessions.push(first, await this.#open(), await this.#open());
    // A lock's first contender would get the number 1 instead of 0, as the manual says.
    const setup = ["", "/n", "/n/kept", "/lock", "/lock/first"].map((path) => this.#root + path);
    await this.#send(
      first,
      setup.map((path) => [`create ${path}`, calls.create(path)]),
    );
    for (let step = 0; step < steps; step++) {
      if (isCrowded && step === steps / 2) await this.#crowd();
      await this.#step(this.#random.pick(this.#sessions));
    }
    for (const session of this.#sessions) {
      if (!session.isConnected) await this.#reconnect(session);
      await this.#send(
        session,
        this.#paths.map((path) => [`getData ${path}`, calls.getData(path)]),
      );
    }
    for (const session of this.#sessions) await this.#close(session);
    const ranks = [...this.#zxids].sort((a, b) => a - b);
    return this.#lines.map((line) =>
      line.replace(/zxid:(\d+)/g, (_, zxid) => `z${ranks.indexOf(Number(zxid))}`),
    );
  }

  disconnect(): void {
    for (const { client } of this.#everySession) client.link?.destroy();
  }

  async #step(session: Session): Promise<unknown> {
    const random = this.#random;
    if (!session.isConnected) return random.chance(0.4) && this.#reconnect(session);
    const roll = random.between(1, 100);
    if (roll <= 50) return this.#send(session, [this.#operation()]);
    if (roll <= 75)
      return this.#send(
        session,
        Array.from({ length: random.between(2, 12) }, () => this.#operation()),
      );
    if (roll <= 85) return this.#contend(session);
    if (roll <= 89) return this.#sendRejected(session);
    if (roll <= 97) return this.#leave(session);
    await this.#close(session);
    this.#sessions[this.#sessions.indexOf(session)] = await this.#open();
    return undefined;
  }

  #operation(): Operation {
    const random = this.#random;
    const roll = random.between(1, 100);
    const path = this.#path(roll <= 22 ? 0.7 : 0.2);
    const version = random.chance(0.7) ? -1 : random.between(0, 2);
    if (roll <= 22) {
      const mode = random.pick([0, 0, 0, 1, 1, 2, 3]);
      return [`create ${path} mode ${mode}`, calls.create(path, this.#data(), mode)];
    }
    if (roll <= 36) return [`delete ${path} version ${version}`, calls.delete(path, version)];
    if (roll <= 50) return [`setData ${path} version ${version}`, calls.setData(path, this.#data(), version)];
    if (roll <= 52) return [`getAcl ${path}`, calls.getAcl(path)];
    if (roll <= 56) {
      const type = random.between(1, 3);
      return [`removeWatches ${path} type ${type}`, calls.removeWatches(path, type)];
    }
    const name = random.pick(["exists", "exists", "getData", "getChildren", "getChildren2"] as const);
    const watch = random.chance(0.8);
    return [`${name} ${path}${watch ? " watch" : ""}`, calls[name](path, watch)];
  }

  #path(childProbability: number): string {
    const random = this.#random;
    // Operations must often meet at the same node.
    const known = random.pick(random.chance(0.5) ? this.#paths.slice(0, 3) : this.#paths);
    if (known.split("/").length > 5 || !random.chance(childProbability)) return known;
    return `${known}/${random.pick(random.chance(0.1) ? invalidNames : this.#names)}`;
  }

  /** The manual promises 3,000 bytes of any data, and 4,000 of ASCII. */
  #data(): Buffer | undefined {
    const random = this.#random;
    if (random.chance(0.15)) return undefined;
    const [lengthMax, byteMax] = random.pick([
      [0, 0],
      [8, 255],
      [40, 127],
      [3_000, 255],
      [4_000, 127],
    ] as const);
    const length = random.chance(0.3) ? lengthMax : random.between(0, lengthMax);
    return Buffer.from(Array.from({ length }, () => random.between(0, byteMax)));
  }

  /** Takes part in a read-write lock. Without Holdfast clients, the bridge must never show a rival. */
  async #contend(session: Session): Promise<void> {
    const lock = `${this.#root}/lock`;
    const own = this.#random.chance(0.6) ? session.contenders.shift() : undefined;
    const path = own ?? `${lock}/c${this.#random.pick(["__lock__", "__rlock__"])}`;
    const call =
      own === undefined
        ? calls.create(path, undefined, flags.ephemeral | flags.sequential)
        : calls.delete(own);
    const [reply] = await this.#send(session, [
      [`${own === undefined ? "create" : "delete"} ${path}`, call],
      [`getChildren2 ${lock} watch`, calls.getChildren2(lock, true)],
      // Only for a watch that exists, because ZooKeeper 3.8.0 also reports some that do not.
      [`checkWatches ${lock}`, calls.checkWatches(lock, 1)],
    ]);
    if (reply?.path !== undefined) session.contenders.push(reply.path);
  }

  async #sendRejected({ client }: Session): Promise<void> {
    const path = `${this.#root}/rejected`;
    const data = Buffer.alloc(this.#random.pick([4_100, 40_000, 900_000]), "x");
    const [call, error] = this.#random.pick<readonly [Call, number]>([
      [calls.create(path, data), errors.badArguments],
      [calls.setData(`${this.#root}/lock`, data), errors.badArguments],
      [calls.create(path.padEnd(501, "x")), errors.badArguments],
      [calls.create(path.padEnd(300, "%")), errors.badArguments],
      [calls.create(`${this.#root}/lock/c__lock__`, undefined, flags.sequential), errors.badArguments],
      [calls.create(path, undefined, 0, 1), errors.invalidAcl],
      [{ opcode: 14, body: [int(-1), Buffer.of(1), int(-1)], fields: [] }, errors.unimplemented],
    ]);
    if (!this.#target.isBridge) return;
    const reply = await client.call(call);
    if (reply.error !== error)
      this.#log(`opcode ${call.opcode} got ${reply.error} instead of the rejection ${error}`);
  }

  /** Drops the connection, or replaces it while a write is still on its way. */
  async #leave(session: Session): Promise<void> {
    const { client, name } = session;
    // Receives all events so far. Otherwise it would be a race whether they arrive before the disconnection.
    await this.#send(session, [["sync", calls.sync(this.#root)]]);
    const { link } = client;
    if (this.#random.chance(0.6)) {
      link?.destroy();
      session.isConnected = false;
      return this.#log(`${name} disconnects`);
    }
    await client.connect(this.#address());
    const path = `${this.#root}/delayed`;
    // Only a bridge gets this write, and must reject it. A standalone ZooKeeper occasionally accepts it.
    const isAccepted = this.#target.isBridge && (await client.call(calls.create(path), link)).error === 0;
    link?.destroy();
    this.#log(`${name} moves, and a create on its old connection ${isAccepted ? "succeeds" : "fails"}`);
    await client.restoreWatches();
    await this.#send(session, [[`exists ${path}`, calls.exists(path)]]);
  }

  async #reconnect(session: Session): Promise<void> {
    session.isConnected = await session.client.connect(this.#address());
    const { error } = await session.client.restoreWatches();
    this.#log(`${session.name} reconnects: ${session.isConnected} ${error}`);
    this.#logEvents(session);
  }

  async #crowd(): Promise<void> {
    const [owner, observer] = [await this.#open(), await this.#open()];
    const parent = `${this.#root}/crowd`;
    const list: Operation = [`getChildren2 ${parent} watch`, calls.getChildren2(parent, true)];
    await this.#send(observer, [[`create ${parent}`, calls.create(parent)], list]);
    const creations = Array.from({ length: this.#random.between(1_000, 3_000) }, (): Operation => {
      const mode = this.#random.pick([2, 3, 3]);
      return [`create mode ${mode}`, calls.create(`${parent}/`, undefined, mode)];
    });
    const watches = (await this.#send(owner, creations)).map(
      ({ path = "" }): Operation => ["exists", calls.exists(path, true)],
    );
    await this.#send(observer, [...watches, list]);
    await this.#close(owner);
    await this.#send(observer, [list]);
    await this.#close(observer);
  }

  async #open(): Promise<Session> {
    const client = await ZooKeeperClient.open(this.#address());
    const name = `s${this.#everySession.length}`;
    const session = { name, client, isConnected: true, hasUnorderedEvents: false, contenders: [] };
    this.#everySession.push(session);
    return session;
  }

  async #close(session: Session): Promise<void> {
    const { client, name } = session;
    const { error } = await client.call(calls.close());
    for (const other of this.#everySession) other.hasUnorderedEvents = true;
    client.link?.destroy();
    const isResumed = this.#random.chance(0.3) && (await client.connect(this.#address()));
    this.#log(`${name} closes: ${error}, resumed: ${isResumed}, zxids in order: ${client.hasOrderedZxids}`);
  }

  #address(): string {
    const { addresses } = this.#target;
    return addresses[this.#random.between(0, 1) % addresses.length] ?? "";
  }

  /**
   * Sends the operations without waiting in between. Every earlier event must arrive before the last reply.
   */
  async #send(session: Session, operations: readonly Operation[]): Promise<readonly Reply[]> {
    const replies = await Promise.all(operations.map(([, call]) => session.client.call(call)));
    for (const [i, { stat, data, ...reply }] of replies.entries()) {
      const { path = "" } = reply;
      const isRandom = path.startsWith(`${this.#root}/n/`) && !path.endsWith("/kept");
      if (isRandom && !this.#paths.includes(path)) this.#paths.push(path);
      const digest = data && createHash("sha256").update(data).digest("hex").slice(0, 8);
      const shown = JSON.stringify(Object.values({ ...reply, ...(data !== undefined && { digest }) }));
      this.#log(`${session.name} ${operations[i]?.[0]}: ${shown}${stat ? this.#formatStat(stat) : ""}`);
    }
    this.#logEvents(session);
    return replies;
  }

  #logEvents(session: Session): void {
    const events = session.client.events.splice(0);
    if (session.hasUnorderedEvents) events.sort();
    session.hasUnorderedEvents = false;
    for (const event of events) this.#log(`${session.name} event ${event}`);
  }

  #formatStat({ czxid, mzxid, pzxid, ctime, mtime, owner, ...counts }: Stat): string {
    const zxids = [czxid, mzxid, pzxid];
    for (const zxid of zxids) this.#zxids.add(zxid);
    const ownerName =
      owner === "0:0" ? "-" : this.#everySession.find(({ client }) => client.id === owner)?.name;
    const hasValidTimes =
      Math.abs(Date.now() - ctime) < 600_000 && (mzxid === czxid ? mtime === ctime : mtime >= ctime);
    return ` ${[...zxids.map((zxid) => `zxid:${zxid}`), ownerName, ...Object.values(counts), hasValidTimes].join(" ")}`;
  }

  #log(line: string): void {
    const shortened = line.replaceAll(this.#root, "");
    this.#lines.push(
      shortened.replace(/[^ -~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`),
    );
  }
}
