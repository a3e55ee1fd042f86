/** `holdfast run` and `elect` in virtual time, with a simulated command. There is no watchdog. */
import { EventEmitter } from "node:events";
import { Writable } from "node:stream";
import { elect, run } from "../../../src/cli/commands/run.ts";
import { createOutput } from "../../../src/cli/output.ts";
import { createProgram } from "../../../src/cli/program.ts";
import type { RunHost } from "../../../src/cli/run/host.ts";
import type { ChildEnd, Launch, RunningCommand } from "../../../src/cli/run/process/child.ts";
import type { Termination } from "../../../src/cli/run/process/watchdog-orders.ts";
import { type Faults, VirtualProcess, type WorkSpan, type World } from "./world.ts";

export interface VirtualRunOptions {
  /** How long the command works. Default: until it is signaled, or the test calls `exit`. */
  readonly workMs?: number;
  readonly exitCode?: number;
  /** If set, the command handles stop signals, and exits with 0 after this time. */
  readonly stopMs?: number;
  /** How long a background process outlives the command. Only KILL ends it sooner. */
  readonly leftoverMs?: number;
  /** The command ignores every signal, as another user's process does. */
  readonly isUnsignalable?: boolean;
  readonly onStart?: (command: VirtualCommand) => void;
  readonly faults?: Faults | undefined;
  readonly environment?: Launch["environment"];
  readonly isOnTerminal?: boolean;
  /** How far the host's wall clock is ahead. */
  readonly wallAheadMs?: number;
  /** The operating system's rules for the schedule's zone. Default: it has none. */
  readonly systemZoneRules?: Awaited<ReturnType<RunHost["readZoneRules"]>>;
}

type RunEvent = Readonly<Record<string, unknown>>;

const parsed = new Map<string, Parameters<typeof run>[0]>();

/** Uses the real parser. Building it takes longer than most runs. */
function parse(line: string) {
  const argv = `${line} -- true`.match(/'[^']*'|\S+/g)?.map((word) => word.replaceAll("'", "")) ?? [];
  if (!parsed.has(line)) {
    const program = createProgram({ argv, ended: () => undefined }, "0");
    const command = program.commands.find((one) => one.name() === argv[0]);
    command?.action(() => {
      const options = { ...command.opts<object>(), hasExplicitTimeout: argv.includes("--timeout") } as never;
      parsed.set(line, { argv, operands: command.args, options, output: createOutput("text") });
    });
    program.parse(argv, { from: "user" });
  }
  return parsed.get(line) as Parameters<typeof run>[0];
}

export class VirtualRun extends VirtualProcess {
  readonly ended: Promise<number>;
  /** An election starts one per term. */
  readonly commands: VirtualCommand[] = [];
  exitCode: number | undefined;
  stderr = "";
  readonly stderrStream = new Writable({
    write: (chunk, _encoding, done) => {
      this.stderr += chunk;
      done();
    },
  });
  readonly #signals = new EventEmitter();

  /** `line` is the command line between `holdfast` and `--`. */
  constructor(world: World, line: string, options: VirtualRunOptions = {}) {
    super(world, options.faults);
    const { isOnTerminal = false } = options;
    const startMs = world.nowMs;
    this.machine.wallAheadMs = options.wallAheadMs ?? 0;
    const process = Object.assign(this.#signals, {
      pid: 100,
      getActiveResourcesInfo: () => [],
      env: options.environment ?? {},
      stderr: Object.assign(this.stderrStream, { isTTY: isOnTerminal }),
      uptime: () => (world.nowMs - startMs) / 1_000,
      kill: (_pid: number, signal: NodeJS.Signals) => this.signal(signal),
      exit: (code: number) => this.#signals.emit("exit", code),
    });
    const host: RunHost = {
      ...this.host,
      process: process as never,
      isOnTerminal: () => isOnTerminal,
      readZoneRules: async () => options.systemZoneRules,
      startChild: async (launch) => {
        const command = new VirtualCommand(world, this, launch, options);
        this.commands.push(command);
        options.onStart?.(command);
        return command;
      },
    };
    const invocation = parse(`${line} --endpoint ${world.endpoints.join()}`);
    this.ended = new Promise<number>((resolve, reject) => {
      this.#signals.once("exit", resolve);
      (line.startsWith("elect") ? elect : run)(invocation, host).then(resolve, reject);
    }).then((code) => {
      this.exit();
      this.exitCode = code;
      return code;
    });
  }

  get command(): VirtualCommand {
    const command = this.commands.at(-1);
    if (command === undefined) throw new Error(`the command has not started: ${this.stderr}`);
    return command;
  }

  /** The lines of `--json`. */
  get events(): readonly RunEvent[] {
    return this.stderr.match(/^\{.*/gm)?.map((line) => JSON.parse(line)) ?? [];
  }

  get eventNames(): readonly unknown[] {
    return this.events.map(({ event }) => event);
  }

  event(name: string): RunEvent | undefined {
    return this.events.find(({ event }) => event === name);
  }

  signal(signal: NodeJS.Signals): void {
    if (this.exitCode !== undefined) return;
    if (signal === "SIGKILL") this.#signals.emit("exit", 137);
    this.#signals.emit(signal);
    if (signal === "SIGSTOP") this.machine.pause();
    if (signal === "SIGCONT") this.machine.resume();
  }
}

export class VirtualCommand implements RunningCommand {
  /** No real process has this ID. */
  readonly pid = 2 ** 30;
  readonly ended: Promise<ChildEnd>;
  readonly wasBroadcast = async () => false;
  hasWatchdogExpired = () => false;
  endWatch = async () => false;
  isWatched = true;
  readonly launch: Launch;
  readonly span: WorkSpan;
  /** When each signal first arrived. */
  readonly signaledAtMs: Partial<Record<NodeJS.Signals, number>> = {};
  termination: Termination;
  readonly #world: World;
  readonly #options: VirtualRunOptions;
  readonly #nested: VirtualRun[] = [];
  #notify: ((end: ChildEnd) => void) | undefined;

  constructor(world: World, parent: VirtualRun, launch: Launch, options: VirtualRunOptions) {
    const { HOLDFAST_LOCK = "", HOLDFAST_FENCE } = launch.environment;
    this.#world = world;
    this.#options = options;
    this.launch = launch;
    this.termination = launch.termination;
    this.span = world.beginWork(HOLDFAST_LOCK, Number(HOLDFAST_FENCE));
    this.ended = new Promise((resolve) => {
      this.#notify = (end) => parent.host.after(0, () => resolve(end));
    });
    if (options.workMs !== undefined) world.host.after(options.workMs, () => this.exit(options.exitCode));
  }

  /** Starts a nested run as one of this command's processes. */
  nest(line: string, options: VirtualRunOptions = {}): VirtualRun {
    const nested = this.detach(line, options);
    this.#nested.push(nested);
    return nested;
  }

  /** Starts a nested run that the enclosing run neither signals nor waits for. */
  detach(line: string, options: VirtualRunOptions = {}): VirtualRun {
    return new VirtualRun(this.#world, line, { environment: this.launch.environment, ...options });
  }

  exit(code = 0): void {
    if (this.#notify !== undefined) this.span.isFinished = code === 0;
    this.#end({ code, signal: null });
  }

  #end(end: ChildEnd): void {
    if (this.#notify === undefined) return;
    this.span.endMs = this.#world.nowMs + (this.#options.leftoverMs ?? 0);
    this.#notify(end);
    this.#notify = undefined;
  }

  signal(signal: NodeJS.Signals): void {
    if (this.#options.isUnsignalable) return;
    this.signalCommand(signal);
    if (signal === "SIGKILL") this.span.endMs = Math.min(this.span.endMs, this.#world.nowMs);
    for (const nested of this.#nested) {
      nested.signal(signal);
      nested.commands.at(-1)?.signal(signal);
    }
  }

  signalCommand(signal: NodeJS.Signals): void {
    const { stopMs } = this.#options;
    this.signaledAtMs[signal] ??= this.#world.nowMs;
    if (signal === "SIGSTOP" || signal === "SIGCONT") return;
    if (signal === "SIGKILL" || stopMs === undefined) this.#end({ code: null, signal });
    else this.#world.host.after(stopMs, () => this.#end({ code: 0, signal: null }));
  }

  signalBackground(): void {}

  isGone(): boolean {
    return (
      this.span.endMs <= this.#world.nowMs && this.#nested.every(({ exitCode }) => exitCode !== undefined)
    );
  }

  members(): readonly number[] {
    return this.isGone() ? [] : [this.pid];
  }

  unsignalable(): readonly number[] {
    return this.#options.isUnsignalable ? this.members() : [];
  }

  refresh(termination: Termination): boolean {
    this.termination = termination;
    return this.isWatched;
  }
}

/** Starts a run with `--json`, and waits until its command has started. */
export async function startRun(world: World, line: string, options?: VirtualRunOptions): Promise<VirtualRun> {
  const started = new VirtualRun(world, `${line} --json`, options);
  await world.waitFor(() => started.commands.length > 0);
  return started;
}

/** Runs a brief command with `--json`, and waits until the run has exited. */
export async function runToEnd(world: World, line: string, options?: VirtualRunOptions): Promise<VirtualRun> {
  const started = new VirtualRun(world, `${line} --json`, { workMs: 100, ...options });
  await world.until(started.ended);
  return started;
}
