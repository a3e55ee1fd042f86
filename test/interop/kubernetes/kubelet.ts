/**
 * A stand-in for the scheduler, the kubelet and cluster DNS. It polls the API server, runs each pod as a
 * `LocalPod`, and reports its status. Each member has its own simulated host, and all other pods share one.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { pause } from "../../support/wait.ts";
import { Host } from "../hosts.ts";
import { find } from "../programs.ts";
import type { ControlPlane } from "./control-plane.ts";
import { LocalPod } from "./local-pod.ts";
import type { DataObject, Pod } from "./objects.ts";

export const members = ["holdfast-0", "holdfast-1", "holdfast-2"] as const;

const addressOf = (index: number): string => `10.0.0.${index + 1}`;

export class Kubelet {
  /** The pods that exist, by name. */
  readonly pods = new Map<string, LocalPod>();
  /** The names of the pods whose containers must not start. */
  readonly broken = new Set<string>();
  /** For clients, and for pods that are not members. */
  readonly clientHost: Host;
  readonly #plane: ControlPlane;
  readonly #memberHosts: ReadonlyMap<string, Host>;
  /** The last status sent, by pod UID. */
  readonly #reported = new Map<string, string>();
  readonly #loop: Promise<void>;
  #isStopped = false;

  private constructor(plane: ControlPlane, clientHost: Host, memberHosts: ReadonlyMap<string, Host>) {
    this.#plane = plane;
    this.clientHost = clientHost;
    this.#memberHosts = memberHosts;
    this.#loop = this.#run();
  }

  static async start(plane: ControlPlane): Promise<Kubelet> {
    const clientHost = await Host.start(plane.directory, addressOf(members.length));
    const hosts = new Map<string, Host>();
    for (const [i, id] of members.entries())
      hosts.set(id, await Host.start(plane.directory, addressOf(i), clientHost));
    const names = ["127.0.0.1 localhost", ...members.map((id, i) => `${addressOf(i)} ${id}.holdfast`)];
    for (const host of [clientHost, ...hosts.values()])
      await host.run(`echo '${names.join("\n")}' > /etc/hosts; echo 'hosts: files' > /etc/nsswitch.conf`);
    // `kubectl exec [-i] POD -- COMMAND` would need a real kubelet.
    const kubectl = `#!/bin/sh
      [ "$1" = exec ] || exec '${find("kubectl")}' "$@"
      [ "$2" = -i ] && shift || exec < /dev/null
      pod=$2 && shift 3 && exec "${plane.directory}/pods/$pod/exec" "$@"\n`;
    writeFileSync(join(plane.bin, "kubectl"), kubectl, { mode: 0o755 });
    return new Kubelet(plane, clientHost, hosts);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all([this.clientHost, ...this.#memberHosts.values()].map((host) => host.powerOff()));
    await this.#loop;
  }

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      const { items } = await this.#plane.get<{ items: (Pod | DataObject)[] }>("pods,configmaps,secrets");
      const objects = items.filter((item) => item.kind !== "Pod");
      for (const pod of items) if (pod.kind === "Pod" && !this.#isStopped) await this.#sync(pod, objects);
      await pause(500);
    }
  }

  async #sync(pod: Pod, objects: readonly DataObject[]): Promise<void> {
    const { name, uid, deletionTimestamp } = pod.metadata;
    // The API server deletes an unscheduled pod without a grace period.
    if (pod.spec.nodeName === undefined) return this.#bind(name);
    let local = this.pods.get(name);
    if (local?.pod.metadata.uid !== uid) {
      local = new LocalPod(pod, this.#memberHosts.get(name) ?? this.clientHost, this.#plane);
      this.pods.set(name, local);
    }
    const canStart = local.writeVolumes(objects) && !this.broken.has(name);
    if (deletionTimestamp === undefined) {
      const shouldRun = local.process === undefined || pod.spec.restartPolicy === "Always";
      if (canStart && shouldRun && !local.isRunning) local.start();
      await this.#report(local);
    } else if (local.isRunning) await local.terminate(Date.now() > Date.parse(deletionTimestamp));
    else {
      this.pods.delete(name);
      await this.#plane.shell(`kubectl delete pod ${name} --force --wait=false --ignore-not-found`);
    }
  }

  async #bind(name: string): Promise<void> {
    const binding = { apiVersion: "v1", kind: "Binding", metadata: { name }, target: { name: "local" } };
    await this.#plane.shell("kubectl create -f -", JSON.stringify(binding)).catch((error: Error) => {
      // The pod may have been deleted since it was listed.
      if (!/NotFound|being deleted/.test(error.message)) throw error;
    });
  }

  async #report(local: LocalPod): Promise<void> {
    const { metadata, spec } = local.pod;
    const exitCode =
      spec.restartPolicy === "Never" ? (local.process?.child.exitCode ?? undefined) : undefined;
    const phase = exitCode === undefined ? "Running" : exitCode === 0 ? "Succeeded" : "Failed";
    const status = (await local.isReady()) ? "True" : "False";
    if (this.#reported.get(metadata.uid) === phase + status) return;
    this.#reported.set(metadata.uid, phase + status);
    const conditions = [{ type: "Ready", status, lastTransitionTime: new Date().toISOString() }];
    const patch = JSON.stringify({ status: { phase, conditions } });
    await this.#plane.shell(`kubectl patch pod ${metadata.name} --subresource=status -p '${patch}'`);
  }
}
