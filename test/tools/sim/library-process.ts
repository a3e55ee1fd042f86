/**
 * A simulated process that runs the real client library. Also implements the faults that can hit the
 * process's machine. Subclasses supply the workload.
 */
import type { ClientOptions } from "./client.ts";
import { type HostOptions, type Observer, SimClientHost } from "./client-host.ts";
import type { SimMember } from "./member.ts";
import { ClientProcess } from "./process.ts";

export type LibraryProcessOptions = HostOptions & Pick<ClientOptions, "rates">;

export abstract class LibraryProcess {
  readonly #o: LibraryProcessOptions;
  protected readonly process: ClientProcess;
  protected readonly host: SimClientHost;
  protected isStopping = false;
  #isWorking = false;
  #setBackAt = -Infinity;

  constructor(options: LibraryProcessOptions) {
    this.#o = options;
    this.process = new ClientProcess(options.scheduler, options.rates);
    this.host = new SimClientHost(options, this.process, (sent) => this.observe(sent));
  }

  /** Runs each time the process starts, and returns once `isStopping` is set. */
  protected abstract main(): Promise<void>;

  protected abstract observe(...request: Parameters<Observer>): ReturnType<Observer>;

  protected abstract handleCrash(): void;

  get name(): string {
    return this.#o.name;
  }

  get isIdle(): boolean {
    return !this.#isWorking;
  }

  start(): void {
    this.process.after(this.#o.random.next() * 200, () => this.#run());
  }

  #run(): void {
    this.#isWorking = true;
    const { life } = this.process;
    this.main().then(
      () => {
        if (life === this.process.life) this.#isWorking = false;
      },
      (error: unknown) =>
        this.#o.scheduler.after(0, () => {
          throw error;
        }),
    );
  }

  stopSoon(): void {
    this.isStopping = true;
  }

  crash(): void {
    const { recorder, random } = this.#o;
    recorder.note(this.name, "crashes");
    this.handleCrash();
    this.host.crash();
    this.process.crash();
    this.#isWorking = false;
    if (!this.isStopping) this.process.after(random.next() * 3_000, () => this.#run());
  }

  pause(ms: number): boolean {
    if (!this.process.pause(ms)) return false;
    this.#o.recorder.note(this.name, `pauses for ${ms} ms`);
    return true;
  }

  /**
   * A suspension never occurs within one second of a backward wall clock jump, because neither clock would
   * then reveal the suspension. The library reads both clocks once per second.
   */
  suspend(ms: number): boolean {
    if (this.#setBackAt >= this.#o.scheduler.now - 1_000 || !this.process.suspend(ms)) return false;
    this.#o.recorder.note(this.name, `is suspended for ${ms} ms`);
    return true;
  }

  jumpWallClock(ms: number): boolean {
    if (ms < 0 && this.process.wasSuspendedSince(this.#o.scheduler.now - 1_000)) return false;
    if (ms < 0) this.#setBackAt = this.#o.scheduler.now;
    this.#o.recorder.note(this.name, `wall clock jumps by ${ms} ms`);
    this.process.jumpWallClock(ms);
    return true;
  }

  handleDeath(member: SimMember): void {
    this.host.handleDeath(member);
  }

  protected sleep(ms: number): Promise<void> {
    return new Promise((resolve) =>
      this.process.after(ms, () => {
        this.#o.scheduler.wake();
        resolve();
      }),
    );
  }
}
