/** Runs a real Kubernetes API server on loopback, and Helm and kubectl against it. */
import { execFileSync } from "node:child_process";
import { generateKeyPairSync } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { startFile } from "../../cli/process.ts";
import { hasCommit } from "../../compat/checkout.ts";
import { lastRelease } from "../../compat/released/breaks.ts";
import { blocksIn, readManual } from "../../support/manual.ts";
import { freePorts } from "../../support/ports.ts";
import { root } from "../../support/root.ts";
import { until } from "../../support/wait.ts";
import { find } from "../programs.ts";
import { Workstation } from "./workstation.ts";

export const chart = join(root, "docs/deploy/helm");

export const hasControlPlane = (["helm", "etcd", "kube-apiserver", "kubectl"] as const).every(find);

export const hasReleasedChart = hasCommit(lastRelease);

/** Writes the chart of the last release into a new directory. */
export function extractReleasedChart(to: string): void {
  mkdirSync(to, { recursive: true });
  const input = execFileSync("git", ["archive", `${lastRelease}:docs/deploy/helm`], { cwd: root });
  execFileSync("tar", ["-x", "-C", to], { input });
}

/** Returns the examples under a heading of the manual's page, for use in any directory. */
export function commandsUnder(heading: string, language = "sh"): readonly string[] {
  const sections = readManual("operations/containers.md").split(/^#+ /m);
  const blocks = blocksIn(sections.find((text) => text.startsWith(`${heading}\n`)) ?? "", language);
  if (blocks.length === 0) throw new Error(`containers.md has no ${language} under "${heading}"`);
  return blocks.map((block) => block.replaceAll("docs/deploy/helm", chart));
}

export class ControlPlane extends Workstation {
  /** Starts etcd and the API server, which enforces the restricted Pod Security Standard. */
  async startApiServer(): Promise<void> {
    const [client, peer, api] = await freePorts(3);
    const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
    writeFileSync(join(this.directory, "accounts.key"), privateKey.export({ type: "sec1", format: "pem" }));
    writeFileSync(join(this.directory, "tokens.csv"), "secret,test,1,system:masters\n");
    const etcd = `http://127.0.0.1:${client}`;
    this.#start("etcd", {
      "data-dir": "etcd-data",
      "listen-client-urls": etcd,
      "advertise-client-urls": etcd,
      "listen-peer-urls": `http://127.0.0.1:${peer}`,
    });
    this.#start("kube-apiserver", {
      "etcd-servers": etcd,
      "bind-address": "127.0.0.1",
      "advertise-address": "127.0.0.1",
      "endpoint-reconciler-type": "none",
      "secure-port": `${api}`,
      "cert-dir": "api-certs",
      "token-auth-file": "tokens.csv",
      "service-account-issuer": "test",
      "service-account-key-file": "accounts.key",
      "service-account-signing-key-file": "accounts.key",
    });
    await this.shell(`
      kubectl config set-cluster test --server https://127.0.0.1:${api} --insecure-skip-tls-verify
      kubectl config set-credentials test --token secret
      kubectl config set-context test --cluster test --user test
      kubectl config use-context test`);
    const restrict = `
      kubectl get --raw /readyz
      kubectl label --overwrite namespace default pod-security.kubernetes.io/enforce=restricted`;
    await until(() => this.shell(restrict).then(Boolean, () => false));
    await this.shell("kubectl create serviceaccount default");
  }

  #start(name: string, flags: Readonly<Record<string, string>>): void {
    const words = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
    startFile(name, words, { cwd: this.directory, environment: this.environment });
  }
}
