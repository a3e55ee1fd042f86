/** One replica of an application: a process that deploys and crashes replace, and that is sent tasks. */
import { present } from "../../../../src/base/assert.ts";
import { find } from "../../../interop/programs.ts";
import { onOwnHost } from "./cpu-shares.ts";
import { isCampaign, type Task, type TaskSpec } from "./ledger.ts";
import type { LedgerFile } from "./ledger-file.ts";
import { applications, type Installation, type Language, languages } from "./releases.ts";
import { credentials, type Site } from "./site.ts";
import { type Started, within } from "./workspace.ts";

export interface ReplicaOptions {
  readonly client: Language | "crowd" | "pollers" | "redis" | "zookeeper";
  /** An external replica trusts only nginx's CA, so it can follow no redirect. */
  readonly isExternal: boolean;
  /** After the upgrade, no event restarts it. */
  readonly isLongLived: boolean;
  /** For a replica that lives only during one event (temporary-replicas.ts). Its environment overrides the crowd's. */
  readonly temporary?: { readonly name: string; readonly environment: Readonly<Record<string, string>> };
}

interface Context {
  readonly site: Site;
  readonly file: LedgerFile;
  readonly report: (violation: string) => void;
}

/** Longer than an outage and a shutdown's deadline together. */
const stopLimitMs = 90_000;

export class Replica {
  readonly name: string;
  readonly options: ReplicaOptions;
  readonly #context: Context;
  #process: (Started & { readonly id: string; readonly tasks: Task[] }) | undefined;
  #isPrevious = false;
  #starts = 0;

  constructor(options: ReplicaOptions, context: Context) {
    this.name = options.temporary?.name ?? `${options.client}${options.isExternal ? "-external" : ""}`;
    this.options = options;
    this.#context = context;
  }

  /** False for the crowd, and for Redis and ZooKeeper clients, which take one exclusive lock at a time. */
  get isApplication(): boolean {
    return languages.some((language) => language === this.options.client);
  }

  /** True if its process uses the release that the run upgrades from. */
  get isPrevious(): boolean {
    return this.#isPrevious;
  }

  get pid(): number | undefined {
    return this.#process?.child.pid;
  }

  start(installation: Installation): void {
    const { site, file, report } = this.#context;
    const id = `${this.name}-${++this.#starts}`;
    this.#isPrevious = installation === site.previous;
    const { command, environment, token } = this.#setUp(installation);
    file.write({ kind: "started", id, replica: this.name, token });
    // A crowd stands for many hosts, so it gets a whole share.
    const isCrowd = this.options.client === "crowd" || this.options.client === "pollers";
    const hosted = isCrowd ? ["setsid", ...command] : onOwnHost(command);
    const started = site.workspace.start(this.name, hosted, {
      cwd: installation.directory,
      environment,
      stdout: file.descriptor,
    });
    this.#process = { ...started, id, tasks: [] };
    void started.exit.then((exit) => {
      file.write({ kind: "exited", id });
      if (this.#process?.id !== id) return;
      this.#process = undefined;
      report(`${id} exited with ${exit}; see ${this.name}.log`);
    });
  }

  #setUp({ commands }: Installation) {
    const { site } = this.#context;
    const { client, isExternal, temporary } = this.options;
    if (client === "redis" || client === "zookeeper") {
      const addresses = client === "redis" ? site.addresses : site.bridges.keys();
      const command = [
        present(find("python3"), "Python"),
        `${applications}/migrated.py`,
        client,
        ...addresses,
      ];
      return {
        command,
        environment: credentials(site, "redis.token"),
        token: client === "redis" ? undefined : client,
      };
    }
    if (client === "crowd" || temporary !== undefined) {
      const environment = { ...credentials(site, "crowd.token"), ...temporary?.environment };
      return { command: commands[client], environment, token: "crowd" };
    }
    const hasTokenFunction = !isExternal && client !== "cli";
    const environment = {
      HOLDFAST_ENDPOINTS: site.nginxUrl,
      HOLDFAST_CA: site.workspace.path(isExternal ? "public-ca.crt" : "both-ca.crt"),
      [hasTokenFunction ? "TOKEN_SOURCE" : "HOLDFAST_TOKEN_FILE"]: site.workspace.path(`${client}.jwt`),
    };
    return { command: commands[client], environment, token: `app.${client}` };
  }

  /** Resolves when the task has a result or its process has exited. Does nothing while no process runs. */
  async perform(spec: TaskSpec): Promise<void> {
    const task = this.send(spec);
    if (task !== undefined) await within(Infinity, () => task.result ?? task.instance.exited);
  }

  /** Returns undefined while no process runs. */
  send(spec: TaskSpec): Task | undefined {
    if (this.#process === undefined) return undefined;
    const { file } = this.#context;
    const id = file.ledger.tasks.size + 1;
    file.write({ kind: "task", id, instance: this.#process.id, spec });
    const task = present(file.ledger.tasks.get(id), "the task");
    this.#process.tasks.push(task);
    const { name, key = "-", workMs, ending = "succeed" } = spec;
    const form = spec.isScheduled ? "scheduled" : spec.form;
    const maxHoldMs = ending === "hang" ? 2_000 : 600_000;
    this.#process.child.stdin?.write(`${id} ${form} ${name} ${key} ${workMs} ${maxHoldMs} ${ending}\n`);
    return task;
  }

  /** Sends SIGTERM. With `isDrained`, first waits for all tasks but campaigns. */
  async stop({ isDrained }: { readonly isDrained: boolean }): Promise<void> {
    const { file, report } = this.#context;
    if (this.#process === undefined) return;
    const { id, tasks, child, kill } = this.#process;
    this.#process = undefined;
    if (
      isDrained &&
      !(await within(stopLimitMs, () => tasks.every((task) => task.result || isCampaign(task))))
    )
      report(`a call of ${id} hangs`);
    file.write({ kind: "stopping", id });
    child.kill("SIGTERM");
    if (!(await within(stopLimitMs, () => file.ledger.instances.get(id)?.exited)))
      report(`${id} did not exit within ${stopLimitMs} ms of SIGTERM`);
    else if (![0, 143, "SIGTERM"].includes(child.exitCode ?? child.signalCode ?? 0))
      report(`${id} exited with ${child.exitCode ?? child.signalCode} after SIGTERM; see ${this.name}.log`);
    await kill();
  }

  async kill(): Promise<void> {
    if (this.#process === undefined) return;
    const { id, kill } = this.#process;
    this.#process = undefined;
    this.#context.file.write({ kind: "killed", id });
    await kill();
  }
}
