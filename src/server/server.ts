/**
 * The composition root: the only file that knows every component. Opens the data directory, bootstraps or
 * joins the cluster, runs the driver, serves HTTP, and stops the process when it can no longer keep its
 * guarantees.
 *
 *    open directory ─▶ listen for peers ─▶ serve HTTP ─▶ (new node: bootstrap or join) ─▶ load state ─▶ drive
 */

import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { InvariantError, present } from "../base/assert.ts";
import { errorMessageOf } from "../base/error-message.ts";
import { formatAddress } from "../base/host-port.ts";
import { identityMember, rosterMembers } from "../base/identity.ts";
import type { Logger } from "../base/logger.ts";
import { createPrng } from "../base/prng.ts";
import type { ClockReading, PeerMessage } from "../core/codec/message.ts";
import { NewerVersionError, newestVersion } from "../core/locks/machine.ts";
import { countSessions } from "../core/locks/records.ts";
import { grantedTtlMs } from "../core/locks/settings.ts";
import { addressOf, replicasOf } from "../core/raft/configuration.ts";
import type { ConfigurationAt } from "../core/raft/types.ts";
import { signSequencer } from "../fencing/signature.ts";
import { AddressBook } from "./addresses.ts";
import { firstToExpire } from "./certs/folder.ts";
import { type CertificateReloader, loadCertificates, type PortTls } from "./certs/reloader.ts";
import { cgroupQuotaMillicores, cgroupThrottledMs } from "./cgroup-limit.ts";
import { ClockOffsets, clockIntervalMs } from "./clock-offsets.ts";
import { bindAddressOf } from "./config/address.ts";
import { anonymousRole, type ClusterConfig, type MemberConfig } from "./config/types.ts";
import {
  bugFailure,
  diskFailure,
  divergedFailure,
  newerVersionFailure,
  type ServerFailure,
} from "./failures.ts";
import type { HttpServer, HttpServerOptions } from "./frontend/handlers/contract.ts";
import type { AccessOptions } from "./frontend/listener/authenticate.ts";
import { historyPeersOf, type NodeHistory, openHistory } from "./history/node-history.ts";
import { appliedChangesOf } from "./history/records.ts";
import { LazyIssuers } from "./identity/lazy-issuers.ts";
import { checkNotLoopback } from "./loopback-check.ts";
import { type MemoryBudgets, memoryBudgetsOf } from "./memory-budgets.ts";
import { LeaderLoad } from "./metrics/leader-load.ts";
import type { Gauges, Metrics } from "./metrics/metrics.ts";
import { createNode } from "./node/driver.ts";
import type { NodeDriver, NodeHost } from "./node/host.ts";
import { logMemory, memoryReportOf, warnOfSmallBudget } from "./node/memory-report.ts";
import { entriesBeforeSnapshot } from "./node/snapshot-loader.ts";
import { nodeLimitsOf, raftConfigOf } from "./node-options.ts";
import { PeerExpiries } from "./peer-expiries.ts";
import { redisOptions } from "./redis-options.ts";
import { BackupError } from "./snapshots/backup-file.ts";
import { StateLoader, type StateLoadResult } from "./state-loader.ts";
import { handOver } from "./step-down.ts";
import { StopCheck } from "./stop-check.ts";
import {
  type BootstrappedDirectory,
  type NewDirectory,
  openDataDirectory,
} from "./storage/data-directory.ts";
import { recordLate } from "./storage/rejoin.ts";
import { createAuditLog, createLimitSignals, Telemetry } from "./telemetry.ts";
import type { TransportRejection } from "./transport/contract.ts";
import { removedMemberMessage } from "./transport/rejection.ts";
import { createTcpTransport, type TcpTransport } from "./transport/tcp-transport.ts";

export type { ServerFailure };

export interface ServerOptions {
  readonly config: ClusterConfig;
  readonly id: string;
  readonly dataPath: string;
  /** The package version, shown in the status and the metrics. */
  readonly version: string;
  /** Writes one log line per event. */
  readonly log: Logger;
  /** Called at most once, on a fatal error. Must print the message and exit with the given code. */
  readonly fail: (failure: ServerFailure) => void;
  /** Called once the snapshot is loaded, which may be long after `startServer` has resolved. */
  readonly loaded?: () => void;
}

export interface Server {
  /** Resolves once the stored state is loaded, or after `fail` has been called instead. */
  readonly started: Promise<void>;
  readonly httpPort: number;
  readonly peerPort: number;
  /** Applies the settings that can change at runtime: the `security` keys and new certificates. */
  reload(config: ClusterConfig): Promise<void>;
  /** Notifies the peers, finishes in-flight work and releases the data directory. Idempotent. */
  close(): Promise<void>;
}

/** The interval between checks for new certificate files. */
const certificateReloadMs = 10_000;

/**
 * The modules for the client-facing servers and the metrics. They are imported while the data directory is
 * being opened, which is slow.
 */
async function loadFrontendModules() {
  const [http, redis, metrics] = await Promise.all([
    import("./frontend/http/server.ts"),
    import("./frontend/redis/server.ts"),
    import("./metrics/metrics.ts"),
  ]);
  return { ...http, ...redis, ...metrics };
}

type FrontendModules = Awaited<ReturnType<typeof loadFrontendModules>>;

function directoryOptionsOf({
  dataPath,
  config,
  id,
}: ServerOptions): Parameters<typeof openDataDirectory>[0] {
  return { path: dataPath, expect: { clusterName: config.clusterName, name: id }, isStreamed: true };
}

/**
 * Starts a node. Rejects with DataDirectoryError (which has its own exit code), ListenError or
 * HttpListenError (exit code 71), or a plain Error.
 */
export async function startServer(options: ServerOptions): Promise<Server> {
  const { config, id, log } = options;
  const self = config.members.find((member) => member.id === id);
  if (self === undefined) throw new Error(`${id} is not listed under members in the cluster file`);
  const certificates = await certificatesOf(options, self.http.host);
  // Opening the directory runs mostly on other threads, so load the modules concurrently.
  const [directory, modules] = await Promise.all([
    openDataDirectory({ ...directoryOptionsOf(options), entriesBefore: entriesBeforeSnapshot }),
    loadFrontendModules(),
  ]);
  const server = new RunningServer(options, self, modules, certificates);
  try {
    await server.start(directory);
  } catch (error) {
    await server.close();
    if (directory.kind === "new") await directory.close();
    else await directory.storage.close();
    throw error;
  }
  const ports = { http: server.httpPort, peer: server.peerPort };
  const timeZoneRules = process.versions["tz"];
  log("info", "listening", { ...ports, ...server.boundAddresses, data: directory.path, timeZoneRules });
  return server;
}

/**
 * Loads the node's certificates, or returns undefined if `security.tls` is not set. Throws CertificateError
 * if they are invalid.
 */
async function certificatesOf(
  { config, id, log }: ServerOptions,
  host: string,
): Promise<CertificateReloader | undefined> {
  const { clusterName, security } = config;
  if (security.tls === undefined) return undefined;
  const self = { clusterName, id, memberIdentity: security.memberIdentity };
  return loadCertificates({ folder: join(security.tls, id), self, host, hosts: security.hosts, log });
}

class RunningServer implements Server {
  started: Promise<void> = Promise.resolve();
  readonly #options: ServerOptions;
  readonly #self: MemberConfig;
  readonly #modules: FrontendModules;
  readonly #addresses: AddressBook;
  readonly #loader: StateLoader;
  readonly #issuers: LazyIssuers;
  #transport: TcpTransport | undefined;
  #http: HttpServer | undefined;
  #driver: NodeDriver | undefined;
  #stopCheck: StopCheck | undefined;
  #history: NodeHistory | undefined;
  readonly #metrics: Metrics;
  readonly #load = new LeaderLoad(() => ({
    quotaMillicores: cgroupQuotaMillicores(),
    throttledMs: cgroupThrottledMs(),
  }));
  #telemetry: Telemetry | undefined;
  readonly #budgets: MemoryBudgets;
  #ticker: NodeJS.Timeout | undefined;
  readonly #clockOffsets = new ClockOffsets({
    wallMs: () => Date.now(),
    monotonicMs: () => performance.now(),
  });
  readonly #peerExpiries = new PeerExpiries();
  #clockTimer: NodeJS.Timeout | undefined;
  readonly #certificates: CertificateReloader | undefined;
  /** The timer that checks for new certificates. */
  readonly #reloadTimer: NodeJS.Timeout | undefined;
  /** The security settings from the most recent read of the cluster file. */
  #security: ClusterConfig["security"];
  #waitingFor = "waiting for the other initial members";
  #isFailed = false;
  #closing: Promise<void> | undefined;

  constructor(
    options: ServerOptions,
    self: MemberConfig,
    modules: FrontendModules,
    certificates?: CertificateReloader,
  ) {
    this.#options = options;
    this.#self = self;
    this.#modules = modules;
    this.#security = options.config.security;
    this.#certificates = certificates;
    if (certificates !== undefined)
      this.#reloadTimer = setInterval(() => void certificates.reload(), certificateReloadMs).unref();
    this.#addresses = new AddressBook(options.config);
    this.#budgets = memoryBudgetsOf(options.config.node.memoryBytes);
    this.#loader = new StateLoader(directoryOptionsOf(options), options.log, this.#budgets.totalBytes);
    this.#issuers = new LazyIssuers(options.dataPath, options.log, (message, to) => {
      for (const { member } of this.#transport?.peers() ?? [])
        if (member !== undefined && member === (to ?? member)) this.#transport?.send(member, message);
    });
    this.#metrics = new modules.Metrics({ version: options.version, readGauges: () => this.#readGauges() });
    certificates?.follow((loaded) => this.#metrics.recordCertificates(loaded));
  }

  get httpPort(): number {
    return this.#http?.port ?? 0;
  }

  get peerPort(): number {
    return this.#transport?.port ?? 0;
  }

  get boundAddresses(): { readonly httpAddress: string; readonly peerAddress: string } {
    return {
      httpAddress: formatAddress(present(this.#http, "the HTTP server")),
      peerAddress: formatAddress(present(this.#transport, "the transport")),
    };
  }

  get #isStopped(): boolean {
    return this.#isFailed || this.#closing !== undefined;
  }

  /** The TLS settings for both ports. */
  get #tls(): PortTls | undefined {
    const certificates = this.#certificates;
    return certificates && { certificates, isPlainAllowed: () => this.#security.plain };
  }

  /** Undefined if access control is disabled, in which case every caller has all permissions. */
  get #access(): AccessOptions | undefined {
    const { tls, anonymous } = this.#security;
    if (tls === undefined && anonymous === undefined) return undefined;
    return {
      adminHash: () => this.#certificates?.current.adminHash,
      anonymous: () => anonymousRole(this.#security),
      jwts: this.#issuers.loaded,
    };
  }

  async reload(config: ClusterConfig): Promise<void> {
    const { tls } = this.#security;
    this.#security = { ...config.security, tls };
    this.#addresses.reload(config);
    this.#issuers.reload(config.security.issuers);
    const isLoaded = await this.#certificates?.reload(config.security);
    this.#options.log("info", "reloaded", {
      text: `reloaded ${isLoaded ? "the certificates and " : ""}the cluster file's security settings`,
    });
    if (config.security.tls !== tls) {
      const text = "security.tls changed in the cluster file: restart the node to apply it";
      this.#options.log("warn", "restart-needed", { text });
    }
  }

  async start(directory: Awaited<ReturnType<typeof openDataDirectory>>): Promise<void> {
    const { config, log } = this.#options;
    await this.#issuers.configure(config.security.issuers);
    this.#transport = await this.#createTransport(directory);
    const clients = this.#clientOptions();
    const { listener } = this.#budgets;
    const { createHttpServer, RedisServer } = this.#modules;
    const others = new RedisServer(redisOptions(clients, log), listener);
    this.#http = await createHttpServer({ ...clients, others }, listener);
    await checkNotLoopback(config, this.#self, { port: "peer", boundHost: this.#transport.host });
    await checkNotLoopback(config, this.#self, { port: "http", boundHost: this.#http.host });
    const driving = this.#openThenDrive(directory);
    // A new node has nothing to load, and may wait for its cluster indefinitely.
    if (directory.kind === "founded") this.started = driving;
  }

  #createTransport(directory: NewDirectory | BootstrappedDirectory): Promise<TcpTransport> {
    const { config, id, log } = this.#options;
    // Report the store's durable write count (its step) to peers even before the state is loaded. Otherwise a
    // peer that saw a higher step before the restart would conclude that this directory was rolled back.
    const founded = directory.kind === "founded" ? directory : undefined;
    return createTcpTransport({
      clusterName: config.clusterName,
      name: id,
      members: config.members.map((member) => ({ id: member.id, ...member.peer })),
      listen: bindAddressOf(config.listen.peer ?? this.#self.peer),
      http: formatAddress(this.#self.http),
      identity: directory.identity,
      leaseMs: grantedTtlMs(config.settings, config.settings.defaultTtlMs) + config.settings.lockDelayMs,
      bootId: randomBytes(12).toString("hex"),
      step: () => (this.#loader.directory ?? founded)?.storage.step ?? 0,
      knowsLeader: () => this.#driver?.status().leader !== undefined,
      versions: { known: newestVersion, current: () => this.#driver?.staleView().state.version ?? 1 },
      release: this.#options.version,
      revision: () => this.#driver?.staleView().revision ?? 0,
      random: Math.random,
      tls: this.#tls,
      // The handshake timeout must exceed the election timeout. If a new connection claims the identity of a
      // member that is already connected, the handshake waits up to one election timeout for that member to
      // prove that it is alive.
      timing: {
        aliveWithinMs: config.timing.electionTimeoutMs,
        handshakeTimeoutMs: Math.max(3_000, 2 * config.timing.electionTimeoutMs),
      },
      events: {
        message: (from, message) => this.#guard(() => this.#handleMessage(from, message)),
        dialed: () => this.#issuers.loaded?.handleConnected(),
        // The reading precedes any vote, so a new leader has those of a quorum.
        connected: (member) => this.#guard(() => this.#sendClock(member)),
        leaderLost: (member) => this.#guard(() => this.#driver?.leaderLost(member)),
        clients: (from, text) => this.#guard(() => this.#http?.handlePeerMessage(from, text)),
        cut: (member) => this.#http?.handlePeerDisconnect(member),
        refused: (rejection) => this.#handleRejection(rejection),
        notice: (level, text) => {
          if (this.#driver === undefined) this.#waitingFor = text;
          log(level, "peers", { text });
        },
      },
    });
  }

  #handleMessage(from: string, message: PeerMessage): void {
    if (message.kind === "keys-request" || message.kind === "keys")
      this.#issuers.loaded?.handleMessage(from, message);
    else if (message.kind === "clock") this.#handleClock(from, message);
    else this.#driver?.message(from, message);
  }

  #handleClock(from: string, { wallMs, certificateEndMs }: ClockReading): void {
    this.#clockOffsets.handleReading(from, wallMs);
    this.#peerExpiries.record(from, certificateEndMs);
  }

  /** Sends a reading to one member, or to all. */
  #sendClock(to?: string): void {
    const certificateEndMs =
      this.#certificates && firstToExpire(this.#certificates.current).expiresAt.getTime();
    for (const { member, connected } of this.#transport?.peers() ?? [])
      if (member !== undefined && connected && member === (to ?? member))
        this.#transport?.send(member, { kind: "clock", wallMs: Date.now(), certificateEndMs });
  }

  #clientOptions(): HttpServerOptions {
    const { config, id, log } = this.#options;
    return {
      name: id,
      clusterName: config.clusterName,
      noteBytesMax: this.#budgets.noteBytes,
      memoryBudgets: this.#budgets,
      jobsMax: config.node.jobs,
      node: () => this.#driver,
      history: () => this.#history?.journal,
      starting: () => this.#waitingFor,
      isStopping: () => this.#closing !== undefined,
      reasonsNotToStop: () => this.#stopCheck?.reasons(),
      metrics: this.#metrics,
      onRequest: (token) => this.#load.recordRequest(token),
      load: () => this.#load.report,
      onResponse: (route, status, ms) => this.#metrics.recordResponse(route, status, ms),
      onRejection: (code) => this.#metrics.recordProblem(code),
      onLimit: createLimitSignals(log, (code, limit) => this.#metrics.recordLimit(code, limit)),
      urlOf: (name) => this.#urlOf(name),
      release: this.#options.version,
      tls: this.#tls,
      access: () => this.#access,
      audit: createAuditLog(log),
      sign: (sequencer) => {
        const key = this.#certificates?.current.sequencerKey;
        return key && signSequencer(sequencer, key);
      },
      isKnownHost: (name) => this.#addresses.isKnownHost(name),
      otherMembers: {
        redirectedClients: config.node.redirectedClients,
        leader: () => this.#otherLeader(),
        send: (member, text) => this.#transport?.sendProxied(member, text) === true,
        historyPeers: () => historyPeersOf(this.#transport?.peers() ?? []),
      },
      listen: bindAddressOf(config.listen.http ?? this.#self.http),
      bodyBytes: config.node.bodyBytes,
      batchBytes: config.node.batchBytes,
      connections: config.node.connections,
      internalError: (error, requestId) => {
        if (error instanceof InvariantError) this.#fail(bugFailure(error));
        else
          log("error", "internal", {
            requestId,
            error: error instanceof Error ? error.stack : String(error),
          });
      },
    };
  }

  /**
   * Loads the state and starts the driver. While a large state is loading, the node responds to peers and
   * clients only to report that it is starting.
   */
  async #openThenDrive(directory: NewDirectory | BootstrappedDirectory): Promise<void> {
    const { dataPath, config, log } = this.#options;
    try {
      const founded = directory.kind === "founded" ? directory : await this.#enterCluster(directory);
      this.#waitingFor = "its snapshot is loading";
      const opened = await this.#loader.load(founded);
      if (opened.kind === "closed" || this.#isFailed) return;
      if (opened.kind === "failed") return this.#fail(opened.failure);
      const { clusterId } = opened;
      const history = await openHistory({ dataPath, clusterId, bytesMax: config.node.historyBytes, log });
      if (this.#isStopped) return;
      this.#history = history;
      this.#drive(opened);
      this.#options.loaded?.();
      if (directory.kind === "new") this.#transport?.enterCluster(founded.identity);
    } catch (error) {
      if (error instanceof BackupError && error.kind === "newer")
        return this.#fail(newerVersionFailure(dataPath, error));
      this.#fail({ exitCode: 70, text: `the node failed to start: ${errorMessageOf(error)}` });
    }
  }

  /** Waits until a new node has bootstrapped or joined a cluster, and records that cluster on disk. */
  async #enterCluster(directory: NewDirectory): Promise<BootstrappedDirectory> {
    const foundation = await present(this.#transport, "the transport").foundation();
    const founded = await this.#loader.bind(directory, foundation);
    const { clusterId, roster, since } = foundation;
    const fields = since === 0 ? { members: rosterMembers(roster) } : { since };
    this.#options.log("info", since === 0 ? "founded" : "joined", { clusterId, ...fields });
    return founded;
  }

  #drive({ directory, clusterId, files, maker, start }: Extract<StateLoadResult, { kind: "opened" }>): void {
    const { identity, storage } = directory;
    const { config, id, log } = this.#options;
    const { timing } = config;
    const { boundary, headers } = storage.restored;
    this.#metrics.recordStart(
      headers?.last ?? boundary,
      countSessions(start.state),
      start.snapshot?.index ?? 0,
    );
    const telemetry = new Telemetry({
      log,
      metrics: this.#metrics,
      load: this.#load,
      timing,
      driver: () => this.#driver,
    });
    this.#telemetry = telemetry;
    this.#history?.start(start.state);
    const driver = createNode({
      name: id,
      raft: raftConfigOf(config, identity),
      initialMembers: identity.state === "founded" ? rosterMembers(identity.founders ?? {}) : [],
      prng: createPrng(randomBytes(6).readUIntBE(0, 6)),
      storage: telemetry.timeWrites(storage),
      snapshotFiles: files,
      snapshotMaker: this.#history?.flushingBefore(maker) ?? maker,
      start,
      tickMs: timing.tickMs,
      clusterId,
      settings: config.settings,
      limits: nodeLimitsOf(config, this.#budgets),
      host: this.#hostOf(identityMember(identity), telemetry),
    });
    this.#driver = driver;
    this.#stopCheck = new StopCheck({
      self: identityMember(identity),
      configuration: () => this.#addresses.configuration,
      status: () => driver.status(),
      urlOf: (member) => this.#urlOf(member),
      log,
    });
    warnOfSmallBudget(log, this.#budgets.totalBytes);
    this.#sendClock();
    this.#clockTimer = setInterval(() => this.#guard(() => this.#sendClock()), clockIntervalMs).unref();
    let isMemoryLogged = false;
    const deliverTick = (): void =>
      this.#guard(() => {
        driver.tick();
        // Until the node has caught up, its state is only that of its snapshot.
        if (isMemoryLogged || driver.status().stalenessMs === undefined) return;
        isMemoryLogged = true;
        logMemory(log, memoryReportOf(driver.staleView().state, this.#budgets));
      });
    this.#ticker = setInterval(() => {
      // After a stall, drain the socket backlog first. Then deliver a single tick, regardless of how many
      // were missed.
      if (telemetry.recordTick(driver) < timing.tickMs / 2) deliverTick();
      else setImmediate(deliverTick);
    }, timing.tickMs);
  }

  #hostOf(self: string, telemetry: Telemetry): NodeHost {
    const transport = present(this.#transport, "the transport");
    const journal = this.#history?.journal;
    return {
      monotonicMs: () => performance.now(),
      wallMs: () => Date.now(),
      wallMsOf: (member) => this.#clockOffsets.wallMsOf(member),
      defer: (turn) => setImmediate(() => this.#guard(turn)),
      send: (to, message) => transport.send(to, message),
      probe: (member) => transport.probe(member),
      peers: () => transport.peers().map((peer) => this.#peerExpiries.apply(peer)),
      joiners: () => transport.joiners(),
      problems: () => [
        ...(this.#certificates?.problems() ?? []),
        ...this.#issuers.problems(),
        ...this.#clockOffsets.problems(),
        ...this.#load.problems(),
      ],
      timings: this.#metrics,
      trace: telemetry.recordEvent,
      applied: (entry, outcome, changes, state) => {
        telemetry.recordApplied(entry, outcome, changes, state);
        journal?.recordApplied(appliedChangesOf(outcome, changes, state));
      },
      installed: () => {
        const { state } = present(this.#driver, "the driver").staleView();
        this.#metrics.applied.recordInstalled(countSessions(state));
        journal?.recordSnapshot(state);
      },
      guard: (input) => this.#guard(input),
      reconfigured: (committed, newest) => this.#reconfigured(committed, newest),
      removed: () => {
        const members = replicasOf(this.#addresses.configuration);
        void this.#leave(removedMemberMessage(self, members), this.#redirectMs());
      },
      diverged: (index) => this.#fail(divergedFailure(this.#options.id, index)),
      storageFailed: (error) => this.#fail(diskFailure(error)),
    };
  }

  /**
   * Passes the members and their addresses to the transport. For each member, the transport tries the address
   * from the cluster file first.
   */
  #reconfigured(committed: ConfigurationAt | undefined, newest: ConfigurationAt): void {
    this.#addresses.configuration = newest.configuration;
    const ids = committed === undefined ? [] : replicasOf(committed.configuration);
    const all = new Set([...replicasOf(newest.configuration), ...ids]);
    const members = [...all].map((id) => {
      const address = addressOf(newest.configuration, id) ?? addressOf(committed?.configuration ?? {}, id);
      return { id, addresses: address === undefined ? [] : [address.peer] };
    });
    this.#transport?.setMembers({ members, committed: committed && { index: committed.index, ids } });
  }

  #otherLeader(): string | undefined {
    const member = this.#driver?.leader;
    // Check the connection too, because Raft may still report a member that has just crashed as the leader.
    return member !== undefined && this.#transport?.isConnected(member) === true ? member : undefined;
  }

  #urlOf(idOrName: string): string | undefined {
    const { directory } = this.#loader;
    const id = directory && identityMember(directory.identity);
    return this.#addresses.urlOf(
      idOrName,
      { name: this.#self.id, id },
      { leader: this.#driver?.leader, httpOf: (member) => this.#transport?.httpOf(member) },
    );
  }

  /**
   * Shuts this node down after a committed configuration has removed it. First records the removal, so that a
   * restart cannot make the node rejoin. Then waits for Raft's last messages to be sent, because one of them
   * may transfer leadership. Finally, redirects all clients to another member for `redirectMs`.
   */
  async #leave(text: string, redirectMs = 0): Promise<void> {
    this.#driver?.stop();
    try {
      this.#loader.directory?.markRemoved();
    } catch (error) {
      return this.#fail(diskFailure(error as Error));
    }
    clearInterval(this.#ticker);
    const closing = this.#transport?.close();
    await Promise.race([closing, new Promise((resolve) => setTimeout(resolve, leaveMsMax))]);
    if (redirectMs > 0) {
      this.#options.log("info", "leaving", {
        text: "removed from the cluster; redirecting clients to the remaining members",
        ms: redirectMs,
      });
      await new Promise((resolve) => setTimeout(resolve, redirectMs));
    }
    this.#fail({ exitCode: 72, text });
  }

  /**
   * Returns how long to keep redirecting clients. The period must cover one renewal of every session, because
   * a client may not know any other node.
   */
  #redirectMs(): number {
    const ttls = this.#driver?.staleView().state.ttlCounts.keys() ?? [];
    return Math.min(Math.ceil(Math.max(0, ...ttls) / 3) + 1_000, redirectMsMax);
  }

  async #readGauges(): Promise<Gauges | undefined> {
    if (this.#driver === undefined) return undefined;
    return this.#telemetry?.readGauges(this.#driver, {
      noteBytesMax: this.#budgets.noteBytes,
      memory: memoryReportOf(this.#driver.staleView().state, this.#budgets),
      connections: this.#http?.connections ?? 0,
      connectionsMax: this.#options.config.node.connections,
      watchers: this.#http?.watchers ?? 0,
      issuers: this.#issuers.loaded?.statuses() ?? [],
    });
  }

  /** Passes one input to the driver. An invariant violation stops the process. */
  #guard(input: () => void): void {
    if (this.#isFailed) return;
    try {
      input();
    } catch (error) {
      const isNewerVersion = error instanceof NewerVersionError;
      this.#fail(isNewerVersion ? newerVersionFailure(this.#options.dataPath, error) : bugFailure(error));
    }
  }

  #handleRejection(rejection: TransportRejection): void {
    if (rejection.code === "removed") return void this.#leave(rejection.text);
    // These codes are sent only to a node that is trying to bootstrap a cluster.
    if (rejection.code === "reinitialised" || rejection.code === "not-a-member")
      recordLate(this.#options.dataPath, Date.now());
    this.#fail(rejection);
  }

  #fail({ exitCode, text }: ServerFailure): void {
    if (this.#isStopped) return;
    this.#isFailed = true;
    this.#driver?.stop();
    clearInterval(this.#ticker);
    this.#options.fail({ exitCode, text });
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    const driver = this.#driver;
    if (driver !== undefined && driver.notLeading() === undefined && !this.#isFailed) {
      const { config, log } = this.#options;
      const { electionTimeoutMs } = config.timing;
      await handOver(driver, { self: this.#self.id, electionTimeoutMs, log, isFailed: () => this.#isFailed });
    }
    clearInterval(this.#reloadTimer);
    clearInterval(this.#clockTimer);
    await this.#http?.close();
    clearInterval(this.#ticker);
    this.#driver?.stop();
    await this.#transport?.close();
    await this.#issuers.close();
    await this.#history?.close();
    await this.#loader.close();
    this.#metrics.close();
  }
}

/** The time allowed for a removed member to send its last messages. */
const leaveMsMax = 500;

/** The maximum time that a removed node keeps redirecting its clients. */
const redirectMsMax = 30_000;
