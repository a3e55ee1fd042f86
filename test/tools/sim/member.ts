/**
 * One simulated member. It runs the real driver, Raft core, lock machine, storage protocol, request handlers
 * and Redis listener. The disk, network, clock and CPU are simulated. The member's process can crash at any side
 * effect, restart, exit on a disk error, and pause while input queues up.
 */

import { queuedStatus } from "../../../src/api/frames.ts";
import { InvariantError, present } from "../../../src/base/assert.ts";
import { memberName } from "../../../src/base/identity.ts";
import { createPrng } from "../../../src/base/prng.ts";
import type { PeerMessage } from "../../../src/core/codec/message.ts";
import type { ClaimChange } from "../../../src/core/locks/records.ts";
import type { Settings } from "../../../src/core/locks/settings.ts";
import { createContext } from "../../../src/server/frontend/handlers/context.ts";
import type { HttpServerOptions } from "../../../src/server/frontend/handlers/contract.ts";
import type { HttpContext, HttpHost, Respond } from "../../../src/server/frontend/handlers/exchange.ts";
import { type FrameCarrier, Frames } from "../../../src/server/frontend/handlers/frames.ts";
import { classOf } from "../../../src/server/frontend/handlers/load-shedding/admission.ts";
import { SliceScheduler } from "../../../src/server/frontend/handlers/load-shedding/slice-scheduler.ts";
import { dispatchLocal } from "../../../src/server/frontend/handlers/local.ts";
import {
  commonHeaders,
  problemBody,
  tooManyRequests,
} from "../../../src/server/frontend/handlers/render/problems.ts";
import { routeOfTarget } from "../../../src/server/frontend/handlers/request/targets.ts";
import { unreadyReasons } from "../../../src/server/frontend/handlers/routes/cluster.ts";
import {
  type AccessOptions,
  callerOf,
  type Identified,
  identifyCaller,
  type Sender,
} from "../../../src/server/frontend/listener/authenticate.ts";
import { realmOfCaller } from "../../../src/server/frontend/listener/fair-share.ts";
import { defaultLimits } from "../../../src/server/frontend/listener/limits.ts";
import { RedisConnection, type RedisConnectionHost } from "../../../src/server/frontend/redis/connection.ts";
import { Keys } from "../../../src/server/frontend/redis/keys.ts";
import { Scripts } from "../../../src/server/frontend/redis/scripts.ts";
import { appliedChangesOf } from "../../../src/server/history/records.ts";
import type { NodeDriver } from "../../../src/server/node/host.ts";
import { loadStart, type StartState } from "../../../src/server/node/snapshot-loader.ts";
import { createInlineMaker, type SnapshotMaker } from "../../../src/server/node/snapshot-maker.ts";
import { type RaftStorage, type SnapshotFiles, withWrites } from "../../../src/server/storage/contract.ts";
import type { PeerStatus } from "../../../src/server/transport/contract.ts";
import { createTestNode } from "../../../src/testing/node.ts";
import { type CpuLoad, SimCpu } from "./cpu.ts";
import type { SimDisk } from "./disk.ts";
import type { MemberJournal } from "./journals.ts";
import type { MemberTraits } from "./plan.ts";
import { type Recorder, Violation } from "./recorder.ts";
import type { Scheduler } from "./scheduler.ts";

/**
 * Thrown through the driver to kill a process between two side effects. Extends InvariantError so that no
 * catch block swallows it.
 */
class CrashSignal extends InvariantError {}

export interface HttpRequestSent {
  readonly method: string;
  /** Path and query. */
  readonly target: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: unknown;
  /** The long-poll duration that the request specifies. */
  readonly pollMs?: number;
}

export interface SimHttpResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Readonly<Record<string, unknown>>;
}

export interface MemberOptions {
  readonly seed: number;
  readonly id: string;
  readonly name: string;
  /** Empty for a member that joins later. */
  readonly initialMembers: readonly string[];
  /** The IDs of all processes. */
  readonly allMembers: readonly string[];
  readonly scheduler: Scheduler;
  readonly disk: SimDisk;
  readonly recorder: Recorder;
  readonly journal?: MemberJournal;
  readonly settings: Settings;
  readonly tickMs: number;
  readonly electionTicks: number;
  readonly suspectsEarly: boolean;
  readonly inflightMessagesMax: number;
  readonly appendBytesMax: number;
  /** The rate of the member's monotonic clock. */
  readonly clockRate: number;
  /** If undefined, access control is off. */
  readonly access: AccessOptions | undefined;
  /** The offset of the member's wall clock from true time. The offset must not affect any decision. */
  readonly wallOffsetMs: number;
  /** If true, the member has tiny limits. */
  readonly isOverloaded?: boolean;
  readonly cpu: CpuLoad;
  readonly traits: MemberTraits;
  readonly logBytes: number;
  readonly logCacheBytes: number;
  readonly stateBytes: number;
  readonly snapshotEveryBytes: number;
  readonly snapshotPartBytes: number;
  /** Returns the newest lock machine version supported by a process that starts now. */
  readonly knownVersion: () => number;
  /** Returns the status of the member's peer connections. */
  readonly peers: (from: SimMember) => readonly PeerStatus[];
  readonly send: (from: SimMember, to: string, message: PeerMessage) => void;
  readonly probe: (from: SimMember, member: string) => void;
  /** Called when the member has applied an entry. */
  readonly changed: (revision: number, changes: readonly ClaimChange[]) => void;
  /**
   * Called when the process exits on its own, mid-turn or on a disk error. If `isPermanent`, no restart can
   * succeed.
   */
  readonly ended: (member: SimMember, isPermanent: boolean) => void;
}

const clusterId = "simulated";

export class SimMember {
  readonly #o: MemberOptions;
  #driver: NodeDriver | undefined;
  #http: HttpContext | undefined;
  #redis: RedisConnectionHost | undefined;
  #cpu: SimCpu | undefined;
  #boot = 0;
  #requests = 0;
  #isOpening = false;
  /** The true time at which the process was last alive. */
  #aliveUntil = 0;
  #isPaused = false;
  #isGone = false;
  #knownVersion = 1;
  #backlog: (() => void)[] = [];
  #tickMissed = false;
  /** When the snapshot in progress began. */
  snapshotSinceMs: number | undefined;
  snapshotMadeAtMs = -Infinity;
  /** The number of side effects until the process crashes mid-turn. Undefined if no crash is scheduled. */
  #fuse: number | undefined;

  constructor(options: MemberOptions) {
    this.#o = options;
  }

  get id(): string {
    return this.#o.id;
  }

  get disk(): SimDisk {
    return this.#o.disk;
  }

  get cpu(): SimCpu | undefined {
    return this.#cpu;
  }

  get name(): string {
    return this.#o.name;
  }

  /** The lock machine version of the current or most recent process. */
  get knownVersion(): number {
    return this.#knownVersion;
  }

  get boot(): number {
    return this.#boot;
  }

  get driver(): NodeDriver | undefined {
    return this.#driver;
  }

  /** True if the process is running, even if it is still reading its disk. */
  get isUp(): boolean {
    return this.#driver !== undefined || this.#isOpening;
  }

  /** Returns true if the process was running at any point since `time`. */
  wasAliveSince(time: number): boolean {
    return this.#driver !== undefined || this.#aliveUntil >= time;
  }

  /** True if `/readyz` would succeed. */
  get isReady(): boolean {
    return this.#http !== undefined && unreadyReasons(this.#http.options, false).length === 0;
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  // ---- the process ----------------------------------------------------------------------------------------

  start(): void {
    const { recorder, disk } = this.#o;
    const boot = ++this.#boot;
    this.#isOpening = true;
    this.#knownVersion = this.#o.knownVersion();
    recorder.note(this.name, `starts boot=${boot}`);
    disk.open(
      (completion) => this.#run(boot, completion),
      (opened) => {
        if (this.#boot !== boot) return;
        if (opened.kind === "opened") return this.#load(boot, opened.storage, opened.snapshotFiles);
        this.#failStartup(opened.why);
      },
      { isStreamed: true },
    );
  }

  #failStartup(why: string): void {
    const { recorder, disk } = this.#o;
    this.#isOpening = false;
    recorder.note(this.name, `is refused: ${why}`);
    recorder.startupFailed(this, why, disk.isDamaged);
    this.#boot++;
    this.#o.ended(this, true);
  }

  #load(boot: number, storage: RaftStorage, files: SnapshotFiles): void {
    const { recorder, disk, seed, id } = this.#o;
    // Members may differ in which holds they move to packed storage, but must agree on everything else.
    const idleEntries = 10 ** Math.floor(4 * createPrng(seed, `patience ${id} ${boot}`).next());
    recorder.opened(this, storage.restored);
    const scope = { clusterId, knownVersion: this.#knownVersion, table: { idleEntries } };
    loadStart(files, storage.restored, scope, (load) => {
      if (this.#boot !== boot) return;
      if (load.kind === "failed" || load.kind === "newer-version") throw load.error;
      if (load.kind === "damaged") {
        disk.reject(load.why);
        return this.#failStartup(load.why);
      }
      this.#isOpening = false;
      recorder.loaded(this, load.start, disk.isDamaged);
      this.#begin(boot, storage, files, load.start);
    });
  }

  #begin(boot: number, storage: RaftStorage, snapshotFiles: SnapshotFiles, start: StartState): void {
    const { scheduler, recorder, seed, id, tickMs, clockRate, journal } = this.#o;
    journal?.started(start.state);
    this.#http = this.#httpContext(boot);
    this.#redis = this.#redisSurroundings(boot);
    this.#driver = createTestNode({
      raft: {
        self: id,
        electionTicks: this.#o.electionTicks,
        suspectsEarly: this.#o.suspectsEarly,
        inflightMessagesMax: this.#o.inflightMessagesMax,
        appendBytesMax: this.#o.appendBytesMax,
      },
      initialMembers: this.#o.initialMembers,
      prng: createPrng(seed, `raft ${id} ${boot}`),
      storage: this.#withCrashPoints(storage),
      snapshotFiles,
      snapshotMaker: createCheckedMaker(snapshotFiles),
      start,
      tickMs,
      clusterId,
      settings: this.#o.settings,
      limits: {
        ...(this.#o.isOverloaded && { queuedProposals: 4 }),
        defersWaiters: true,
        deferredEntries: 64,
        logBytes: this.#o.traits.logBytes ?? this.#o.logBytes,
        stateBytes: this.#o.traits.stateBytes ?? this.#o.stateBytes,
        logCacheBytes: this.#o.logCacheBytes,
        snapshotEveryBytes: this.#o.snapshotEveryBytes,
        // Members may differ in how they make snapshots, but must write the same bytes.
        smallStateWeight: createPrng(seed, `small ${id} ${boot}`).pick([-1, 100, 5_000]),
        interimSnapshotBytes: this.#o.snapshotEveryBytes / 2,
        snapshotPartBytes: this.#o.snapshotPartBytes,
      },
      knownVersion: this.#knownVersion,
      host: {
        monotonicMs: () => (this.#cpu?.nowMs() ?? scheduler.now) * clockRate,
        wallMs: () => this.#wallMs(),
        defer: (turn) => scheduler.after(0, () => this.#run(boot, turn)),
        send: (to, message) => {
          // Tally messages never trigger an injected crash. They do not affect correctness, and seeds that
          // predate tallies must still replay the same way.
          if (message.kind !== "tally") this.#burnFuse();
          recorder.sent(this, to, message);
          this.#o.send(this, to, message);
        },
        probe: (member) => this.#o.probe(this, member),
        peers: () => this.#o.peers(this),
        problems: () => [
          ...(this.#o.traits.hasWrongClock ? ["clock-offset" as const] : []),
          ...(this.#o.traits.hasIssuerKeys === false ? ["issuer-keys" as const] : []),
        ],
        trace: (event) => {
          if (event.kind === "snapshot-begun") this.snapshotSinceMs = scheduler.now;
          if (event.kind === "snapshot-made")
            [this.snapshotSinceMs, this.snapshotMadeAtMs] = [undefined, scheduler.now];
          journal?.traced(event);
          recorder.traced(this, event);
        },
        applied: (entry, outcome, changes, state) => {
          this.#cpu?.spendOnEntry();
          recorder.applied(this, entry, outcome);
          this.#o.changed(entry.index, changes);
          journal?.applied(appliedChangesOf(outcome, changes, state));
          this.#burnFuse();
        },
        installed: (last) => {
          recorder.installed(this, last);
          if (this.#driver !== undefined) journal?.installed(this.#driver.staleView().state);
          this.#burnFuse();
        },
        removed: () => this.#leave(),
        diverged: (index) => {
          throw new Violation(
            "I12-state-hash",
            `${this.name} reports that its state diverged at index ${index}`,
          );
        },
        storageFailed: (error) => this.#end(`exits 70: ${error.message}`),
      },
    });
    const tick = (): void => {
      if (this.#boot !== boot) return;
      if (this.#isPaused) this.#tickMissed = true;
      else this.#run(boot, () => this.#driver?.tick());
      scheduler.after(tickMs / clockRate, tick);
    };
    scheduler.after((tickMs * createPrng(seed, `phase ${id} ${boot}`).next()) / clockRate, tick);
  }

  #wallMs(): number {
    return 1_700_000_000_000 + this.#o.wallOffsetMs + this.#o.scheduler.now;
  }

  /** Wraps the storage with a crash point before and after each write is submitted, and counts reads. */
  #withCrashPoints(storage: RaftStorage): RaftStorage {
    const wrapped = withWrites(storage, (step, done) => {
      this.#burnFuse();
      storage.write(step, done);
      this.#burnFuse();
    });
    wrapped.read = (from, to, bytesMax, done) => {
      this.#o.recorder.count("evicted entries read");
      storage.read(from, to, bytesMax, done);
    };
    return wrapped;
  }

  /**
   * Processes an input in the given boot of the process. A busy process handles the input in its turn.
   */
  #run(boot: number, input: () => void): void {
    if (this.#boot !== boot) return;
    if (this.#cpu === undefined) this.#execute(boot, input);
    else this.#cpu.run(() => this.#execute(boot, input));
  }

  /** A paused process handles the input when the pause ends. Catches an injected crash. */
  #execute(boot: number, input: () => void): void {
    if (this.#boot !== boot) return;
    if (this.#isPaused) {
      this.#backlog.push(() => this.#run(boot, input));
      return;
    }
    try {
      input();
    } catch (error) {
      if (!(error instanceof CrashSignal)) throw error;
      this.#end("crashes in the middle of a turn");
    }
  }

  /** Delivers an input to the process. Inputs to a dead process are dropped. */
  receive(input: (driver: NodeDriver) => void): void {
    this.#run(this.#boot, () => {
      if (this.#driver !== undefined) input(this.#driver);
    });
  }

  #burnFuse(): void {
    if (this.#fuse === undefined) return;
    this.#fuse--;
    if (this.#fuse <= 0) throw new CrashSignal("injected crash");
  }

  /**
   * Crashes the process at its n-th side effect from now: a message, a response, a write or an applied entry.
   */
  armFuse(effects: number): void {
    this.#fuse = effects;
  }

  /** Cancels a pending injected crash. */
  disarm(): void {
    this.#fuse = undefined;
  }

  /** Handles removal from the cluster: the process exits and is never restarted under this ID. */
  #leave(): void {
    this.#isGone = true;
    this.crash("exits 72: it was removed");
    this.#o.recorder.count("removed member stopped");
    this.#o.ended(this, true);
  }

  get isGone(): boolean {
    return this.#isGone;
  }

  #end(how: string): void {
    this.crash(how);
    this.#o.ended(this, false);
  }

  crash(how: string): void {
    if (!this.isUp) return;
    this.#aliveUntil = this.#o.scheduler.now;
    this.#driver?.stop();
    this.#driver = undefined;
    this.#http = undefined;
    this.#redis = undefined;
    this.#cpu = undefined;
    this.#isOpening = false;
    this.#boot++;
    this.#fuse = undefined;
    this.#isPaused = false;
    this.#backlog = [];
    this.#tickMissed = false;
    const left = this.#o.disk.crash();
    this.#o.recorder.note(this.name, `${how} disk=${left}`);
    this.#o.recorder.crashed(this, left);
  }

  pause(): void {
    if (!this.isUp || this.#isPaused) return;
    this.#o.recorder.note(this.name, "pauses");
    this.#isPaused = true;
  }

  /** Processes the queued input in one burst, followed by one late tick. */
  resume(): void {
    if (!this.#isPaused) return;
    this.#o.recorder.note(this.name, `resumes backlog=${this.#backlog.length}`);
    this.#isPaused = false;
    const backlog = this.#backlog;
    this.#backlog = [];
    for (const input of backlog) input();
    if (this.#tickMissed) this.#run(this.#boot, () => this.#driver?.tick());
    this.#tickMissed = false;
  }

  // ---- HTTP -----------------------------------------------------------------------------------------------

  #httpContext(boot: number): HttpContext {
    const { scheduler, seed, id, allMembers } = this.#o;
    const random = createPrng(seed, `ids ${id} ${boot}`);
    const host: HttpHost = {
      after: (ms, run) => {
        let isCanceled = false;
        scheduler.after(ms / this.#o.clockRate, () => {
          this.#run(boot, () => {
            if (!isCanceled) run();
          });
        });
        return () => {
          isCanceled = true;
        };
      },
      randomHex: (bytes) =>
        Array.from({ length: bytes }, () => random.between(0, 255).toString(16).padStart(2, "0")).join(""),
    };
    const { jobsMax, noteBytesMax, hasIssuerKeys, requests = defaultLimits.requests } = this.#o.traits;
    const access = this.#o.access && {
      ...this.#o.access,
      ...(hasIssuerKeys !== undefined && { jwts: jwtVerifier(hasIssuerKeys) }),
    };
    const options: HttpServerOptions = {
      name: this.#o.name,
      node: () => this.#driver,
      starting: () => "starting",
      urlOf: (who) => allMembers.filter((one) => memberName(one) === memberName(who)).map(urlOf)[0],
      listen: { host: "", port: 0 },
      ...(jobsMax !== undefined && { jobsMax }),
      ...(noteBytesMax !== undefined && { noteBytesMax }),
      bodyBytes: 65_536,
      access: () => access,
      batchBytes: 1_048_576,
      connections: 10_000,
      internalError: (error) => {
        throw error;
      },
    };
    const limits = this.#o.isOverloaded
      ? { ...defaultLimits, requests: 30, pendingFrames: 20, queuedBytes: 40_000 }
      : { ...defaultLimits, requests };
    const cpu = new SimCpu({
      scheduler,
      random: createPrng(seed, `cpu ${id} ${boot}`),
      load: this.#o.cpu,
      after: host.after,
      queuedBytesMax: limits.queuedBytes,
      count: (event) => this.#o.recorder.count(event),
    });
    this.#cpu = cpu;
    const context = createContext(options, limits, host, cpu);
    return { ...context, scans: new SliceScheduler(() => cpu.nowMs(), host.after) };
  }

  /** Opens a WebSocket, and returns functions that send a frame and close it. */
  connect(onFrame: (text: string) => void): { send(text: string): void; close(): void } {
    const boot = this.#boot;
    const http = present(this.#http, "the HTTP context of a running member");
    const carrier = {
      nowMs: () => 0,
      afterTurn: (run: () => void) => run(),
      send: onFrame,
      unread: () => 0,
      close() {},
    };
    const from = { identify: () => identifyCaller(http.options, senderOf({})), address: "" };
    const frames = new Frames(http, carrier, `${this.name}-${boot}-${++this.#requests}`, from);
    return {
      send: (text) => this.#run(boot, () => frames.handleFrame(text)),
      close: () => this.#run(boot, () => frames.handleClose()),
    };
  }

  /**
   * Handles one request on its own connection. `respond` is called at most once, in a turn of this process.
   * Returns a function that closes the client's end, or undefined if the process is down.
   */
  request(sent: HttpRequestSent, respond: (response: SimHttpResponse) => void): (() => void) | undefined {
    const boot = this.#boot;
    if (!this.isUp) return undefined;
    let hangUp: (() => void) | undefined;
    this.#run(boot, () => {
      const onResponse = (response: SimHttpResponse): void => {
        this.#burnFuse();
        respond(response);
      };
      // With an odd seed, requests are sent as WebSocket frames instead of over HTTP. The requests and their
      // timing are the same.
      hangUp = this.#o.seed % 2 === 0 ? this.#handle(sent, onResponse) : this.#handleFrame(sent, onResponse);
    });
    return () => this.#run(boot, () => hangUp?.());
  }

  /**
   * Handles a GET from a passive observer. The response does not count as a side effect for crash injection.
   */
  passiveGet(target: string, token: string, respond: (response: SimHttpResponse) => void): void {
    const sent = { method: "GET", target, headers: { "holdfast-token": token }, body: undefined };
    this.#run(this.#boot, () => void this.#handle(sent, respond));
  }

  /** Handles a request as a WebSocket frame. */
  #handleFrame(
    sent: HttpRequestSent,
    respond: (response: SimHttpResponse) => void,
  ): (() => void) | undefined {
    const http = this.#http;
    if (this.#driver === undefined || http === undefined) return this.#handle(sent, respond);
    const id = `${this.name}-${this.#boot}-${++this.#requests}`;
    const { method, target: path, headers, body = {} } = sent;
    const carrier: FrameCarrier = {
      nowMs: () => 0,
      afterTurn: (run) => run(),
      send(text) {
        const { status, location, body } = JSON.parse(text) as SimHttpResponse & {
          readonly location?: string;
        };
        if (status === queuedStatus) return;
        // The recorder needs the headers that HTTP would send.
        const leader = location?.replace(path, "");
        const moved = leader === undefined ? {} : { "holdfast-leader": leader, location: String(location) };
        respond({ status, headers: { ...commonHeaders(http.options, id), ...moved }, body });
      },
      unread: () => 0,
      close: () => undefined,
    };
    const message = senderOf(headers);
    const frames = new Frames(http, carrier, id, {
      identify: () => identifyCaller(http.options, message),
      address: "",
    });
    const session = headers["holdfast-session"];
    frames.handleFrame(JSON.stringify({ n: 1, method, path, body, session }));
    return () => frames.handleClose();
  }

  #handle(sent: HttpRequestSent, respond: (response: SimHttpResponse) => void): (() => void) | undefined {
    const http = this.#http;
    if (this.#driver === undefined || http === undefined) {
      respond({ status: 503, headers: {}, body: { code: "no-leader" } });
      return undefined;
    }
    const id = `${this.name}-${this.#boot}-${++this.#requests}`;
    const identify = (): Identified => identifyCaller(http.options, senderOf(sent.headers));
    const onResponse: Respond = (status, headers, body) =>
      respond({ status, headers, body: JSON.parse(body as string) as SimHttpResponse["body"] });
    const found = routeOfTarget(sent.method, sent.target, Infinity);
    if ("problem" in found) throw new Error(`${sent.target}: ${found.problem.detail}`);
    let hangUp: (() => void) | undefined;
    let isClosed = false;
    // As in `http/app.ts`, a request is queued before its body is read.
    http.requestQueue.submit(
      classOf(found.match, { headers: sent.headers, body: undefined, caller: undefined }, this.#driver),
      {
        realm: () => realmOfCaller(callerOf(identify())),
        handle: () => {
          // Simulated clients send only well-formed requests. The HTTP tests cover schema validation.
          hangUp = dispatchLocal(http, { ...sent, id, identify }, onResponse);
          if (isClosed) hangUp();
        },
        reject: () => {
          const body = problemBody(tooManyRequests, id, http.options);
          onResponse(body.status, commonHeaders(http.options, id), JSON.stringify(body));
        },
      },
    );
    return () => {
      isClosed = true;
      hangUp?.();
    };
  }

  // ---- Redis ----------------------------------------------------------------------------------------------

  #redisSurroundings(boot: number): RedisConnectionHost {
    const { scheduler } = this.#o;
    const unknown = (what: string): never => {
      throw new Error(`a simulated Redis client sent an unsupported request: ${what}`);
    };
    return {
      keys: new Keys({
        node: () => this.#driver,
        wallMs: () => this.#wallMs(),
        bytesMax: Infinity,
        after: (ms, turn) => scheduler.after(ms, () => this.#run(boot, turn)),
        failed: (error) => {
          throw error;
        },
      }),
      scripts: new Scripts((_sha, why) => unknown(why)),
      identify: () => ({ caller: { grants: [{ role: "admin", names: "*" }] } }),
      hasTokens: () => false,
      host: this.name,
      port: 1,
      followers: () => 0,
      unread: () => 0,
      unreadMax: Infinity,
      others: () => [],
      onUnsupported: unknown,
      onDenied: unknown,
    };
  }

  /**
   * Opens a Redis connection. `onData` receives the server's output during the server's turns. It receives
   * undefined when the server closes the connection. Returns a function that sends bytes, or undefined if the
   * process is down. A non-leader closes the connection instead of proxying.
   */
  openRedis(onData: (text: string | undefined) => void): ((text: string) => void) | undefined {
    if (!this.isUp) return undefined;
    const boot = this.#boot;
    let connection: RedisConnection | undefined;
    const write = (text: string): void => {
      this.#burnFuse();
      this.#o.recorder.acknowledged(this.#driver?.staleView().revision ?? 0);
      onData(text);
    };
    return (text) =>
      this.#run(boot, () => {
        if (this.#redis === undefined || this.#driver?.isServing !== true) return onData(undefined);
        connection ??= new RedisConnection(this.#redis, write, () => onData(undefined));
        connection.take(Buffer.from(text, "latin1"));
      });
  }
}

/** Returns the request sender for a new connection with these headers. */
function senderOf(headers: HttpRequestSent["headers"]): Sender {
  return { headers, socket: {} as Sender["socket"] };
}

/** Returns a member's public URL, whose host is the member's name. */
export function urlOf(member: string): string {
  return `http://${member.split("@")[0]}`;
}

/** A restart would reject a snapshot without members, but one rarely happens before the next snapshot. */
function createCheckedMaker(files: SnapshotFiles): SnapshotMaker {
  const maker = createInlineMaker(files);
  return {
    ...maker,
    make(job, entries, done) {
      if (job.header.configuration.configuration.voters.length === 0)
        throw new Violation("restart-finds-all", `the snapshot at ${job.header.last.index} has no members`);
      maker.make(job, entries, done);
    },
  };
}

function jwtVerifier(hasKeys: boolean): AccessOptions["jwts"] {
  const valid = { kind: "accepted", subject: "", expiresWallMs: Infinity, untilWallMs: Infinity } as const;
  return {
    revision: 0,
    verify: (jwt) => (hasKeys ? { ...valid, tokenName: jwt.slice(2) } : { kind: "unknown-key", issuer: "" }),
  };
}
