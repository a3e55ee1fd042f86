/**
 * Runs a pod's container as a process on a simulated host, with the pod's own command, environment, volumes,
 * readiness probe and preStop hook. It ignores the security context, resources and liveness probe.
 */
import { randomUUID } from "node:crypto";
import { mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { totalmem } from "node:os";
import { dirname, join } from "node:path";
import { type RunningProcess, startFile } from "../../cli/process.ts";
import type { Host } from "../hosts.ts";
import type { ControlPlane } from "./control-plane.ts";
import { type Container, type DataObject, filesOf, type Pod, type Variable } from "./objects.ts";

/** From the Dockerfile. */
const imageVariables = {
  HOLDFAST_CONFIG: "/etc/holdfast/cluster.yaml",
  HOLDFAST_DATA: "/var/lib/holdfast/node",
};

const quote = (word: string): string => `'${word.replaceAll("'", "'\\''")}'`;

export class LocalPod {
  readonly pod: Pod;
  /** The container's latest process. */
  process: RunningProcess | undefined;
  /** The preStop hook, once it has started. */
  hook: RunningProcess | undefined;
  readonly #plane: ControlPlane;
  readonly #host: Host;
  readonly #container: Container;
  readonly #folder: string;
  /** On the host. Each start has its own, so that a signal never goes to an earlier process's ID. */
  #pidFile = "";

  constructor(pod: Pod, host: Host, plane: ControlPlane) {
    this.pod = pod;
    this.#plane = plane;
    this.#host = host;
    this.#container = pod.spec.containers[0];
    this.#folder = join(plane.directory, "pods", pod.metadata.name);
    rmSync(this.#folder, { recursive: true, force: true });
    mkdirSync(this.#folder, { recursive: true });
    writeFileSync(join(this.#folder, "exec"), this.#execScript(), { mode: 0o755 });
  }

  get isRunning(): boolean {
    return isRunning(this.process);
  }

  /** Brings the volumes up to date. Returns false if a ConfigMap or secret is missing. */
  writeVolumes(objects: readonly DataObject[]): boolean {
    return this.pod.spec.volumes.every((volume) => {
      const files = filesOf(volume, objects);
      mkdirSync(this.#pathOf(volume.name), { recursive: true });
      for (const [name, text] of files ?? []) {
        const path = join(this.#pathOf(volume.name), name);
        mkdirSync(dirname(path), { recursive: true });
        writeFileSync(`${path}.new`, text, { mode: 0o440 });
        renameSync(`${path}.new`, path);
      }
      return files !== undefined;
    });
  }

  start(): void {
    this.#pidFile = `/etc/${randomUUID()}.pid`;
    const recordPid = ["sh", "-c", `echo $$ > ${this.#pidFile}; exec "$@"`, "sh"];
    this.process = this.#exec([...recordPid, ...this.#container.command]);
  }

  async signal(name: "TERM" | "KILL"): Promise<void> {
    const script = `until [ -s ${this.#pidFile} ]; do sleep 0.1; done; kill -${name} $(cat ${this.#pidFile})`;
    if (this.isRunning) await this.#exec(["sh", "-c", script]).ended;
  }

  async isReady(): Promise<boolean> {
    const probe = this.#container.readinessProbe?.httpGet;
    if (!this.isRunning || probe === undefined) return this.isRunning;
    const url = `${probe.scheme.toLowerCase()}://127.0.0.1:7400${probe.path}`;
    return (await this.#exec(["curl", "-fsk", "--max-time", "5", url]).ended).code === 0;
  }

  /** Advances a graceful termination by one step: the hook, then SIGTERM. */
  async terminate(isOverdue: boolean): Promise<void> {
    const command = this.#container.lifecycle?.preStop.exec.command;
    if (isOverdue) await this.signal("KILL");
    else if (command !== undefined && this.hook === undefined) this.hook = this.#exec(command);
    else if (!isRunning(this.hook)) {
      await this.signal("TERM");
      await this.process?.ended;
    }
  }

  #exec(command: readonly string[]): RunningProcess {
    return startFile(join(this.#folder, "exec"), command);
  }

  #pathOf(volumeName: string): string {
    const claim = this.pod.spec.volumes.find(({ name }) => name === volumeName)?.persistentVolumeClaim;
    return claim === undefined
      ? join(this.#folder, volumeName)
      : join(this.#plane.directory, "claims", claim.claimName);
  }

  #valueOf({ name, value, valueFrom }: Variable): string {
    if (valueFrom === undefined) return value ?? "";
    if (valueFrom.fieldRef?.fieldPath === "metadata.name") return this.pod.metadata.name;
    // Without a limit, the kubelet reports the machine's allocatable memory.
    if (valueFrom.resourceFieldRef?.resource === "limits.memory") return String(totalmem());
    throw new Error(`cannot resolve ${name} from ${JSON.stringify(valueFrom)}`);
  }

  /**
   * Returns a script that runs its arguments in the container. The hosts share `/` and `/tmp` with this
   * machine, so for volumes there it rewrites the paths in the arguments instead of mounting.
   */
  #execScript(): string {
    const variables: Record<string, string> = {
      PATH: this.#plane.environment["PATH"] ?? "",
      ...imageVariables,
    };
    const expand = (text: string): string => text.replace(/\$\((\w+)\)/g, (_, name) => variables[name] ?? "");
    for (const variable of this.#container.env ?? [])
      variables[variable.name] = expand(this.#valueOf(variable));
    const rewrites: string[] = [];
    const mounts: string[] = [];
    for (const { name, mountPath, subPathExpr = "" } of this.#container.volumeMounts) {
      const source = join(this.#pathOf(name), expand(subPathExpr));
      if (/^\/(etc|var\/lib)\//.test(mountPath)) mounts.push(`mount --mkdir --bind ${source} ${mountPath}`);
      else {
        const pattern = mountPath.replaceAll("/", "\\/");
        // At the start of an argument, and after a space inside one.
        rewrites.push(`set -- "\${@/#${pattern}/${source}}"`, `set -- "\${@// ${pattern}/ ${source}}"`);
      }
    }
    const enter = ["nsenter", ...this.#host.namespaceFlags, "unshare", "--mount"];
    const assignments = Object.entries(variables).map(([name, value]) => `${name}=${value}`);
    const mount = ["sh", "-ec", [...mounts, 'exec "$@"'].join("\n"), "sh"];
    const words = [...enter, "env", "-i", ...assignments, ...mount];
    return ["#!/bin/bash", ...rewrites, `exec ${words.map(quote).join(" ")} "$@"\n`].join("\n");
  }
}

function isRunning(running: RunningProcess | undefined): boolean {
  return running !== undefined && running.child.exitCode === null && running.child.signalCode === null;
}
