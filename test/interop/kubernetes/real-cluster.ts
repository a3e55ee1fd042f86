/**
 * A namespace in a Kubernetes cluster with a real kubelet, and a registry that it can pull from. They are those of
 * `TEST_KUBECONFIG` and `TEST_REGISTRY`, or else of a private node (node/up.sh).
 */
import { execFileSync } from "node:child_process";
import { existsSync, symlinkSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { expect } from "vitest";
import { present } from "../../../src/base/assert.ts";
import { shellQuote } from "../../../src/base/shell-quote.ts";
import { type RunningProcess, startFile } from "../../cli/process.ts";
import { root } from "../../support/root.ts";
import { canCreateHosts } from "../hosts.ts";
import { find } from "../programs.ts";
import { Workstation } from "./workstation.ts";

const scripts = join(root, "test/interop/kubernetes");
const givenConfig = process.env["TEST_KUBECONFIG"] || undefined;

export const namespace = "holdfast-test";
export const isClusterGiven = givenConfig !== undefined;
export const registry = isClusterGiven
  ? present(process.env["TEST_REGISTRY"], "TEST_REGISTRY")
  : "10.244.0.1:5000";

export function clusterSkipReason(): string | undefined {
  if (isClusterGiven) return undefined;
  if (!existsSync("/sys/fs/cgroup/memory")) return "it needs cgroup v1";
  if (!canCreateHosts) return "it needs namespaces";
  const missing = (["buildah", "containerd", "docker-registry", "helm", "kubelet"] as const).find(
    (name) => !find(name),
  );
  return missing && `it needs ${missing}`;
}

export class RealCluster extends Workstation {
  #node: RunningProcess | undefined;
  #hasNamespace = false;

  async start(): Promise<void> {
    const source = givenConfig === undefined ? await this.#startNode() : resolve(givenConfig);
    await this.shell(`umask 077
      kubectl --kubeconfig ${shellQuote(source)} config view --minify --flatten > kubeconfig
      kubectl config set-context --current --namespace ${namespace}
      kubectl create namespace ${namespace}`);
    this.#hasNamespace = true;
    await this.shell(`kubectl label namespace ${namespace} pod-security.kubernetes.io/enforce=restricted`);
  }

  /** See images/build.sh. Its mounts end with their namespace. */
  async pushImages(release: string, previous: string): Promise<void> {
    // The private home has no build cache.
    const cache = execFileSync("go", ["env", "GOCACHE"], { encoding: "utf8" }).trim();
    const words = ["env", `GOCACHE=${cache}`, join(scripts, "images/build.sh"), registry, release, previous];
    await this.shell(`mkdir images; cd images; unshare --mount ${words.map(shellQuote).join(" ")}`);
  }

  /** Returns what helps to explain a failure. */
  diagnose(): Promise<string> {
    return this.shell(`kubectl get pods; kubectl events --types Warning | tail -n 20
      for pod in $(kubectl get pods -o name --field-selector status.phase!=Succeeded); do
        kubectl logs --prefix --tail 15 $pod || true
      done`);
  }

  async stop(): Promise<void> {
    if (this.#node !== undefined) {
      this.#node.child.kill("SIGTERM");
      expect((await this.#node.ended).stdout).toContain("the host's kernel settings are unchanged");
    } else if (this.#hasNamespace) await this.shell(`kubectl delete namespace ${namespace} --wait=false`);
  }

  /** Returns the path of its kubeconfig. */
  async #startNode(): Promise<string> {
    // Other versions may come first on the PATH.
    for (const name of ["etcd", "kubectl"]) {
      const path = join(dirname(present(find("kubelet"), "the kubelet")), name);
      if (existsSync(path)) symlinkSync(path, join(this.bin, name));
    }
    const state = join(this.directory, "node");
    this.#node = startFile(join(scripts, "node/up.sh"), [state], { environment: this.environment });
    await this.#node.waitForOutput("stdout", /ready after/);
    this.wrapper = [join(scripts, "node/enter.sh"), state, `KUBECONFIG=${this.environment["KUBECONFIG"]}`];
    return join(state, "kubeconfig");
  }
}
