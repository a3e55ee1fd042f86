/** Runs a real Kubernetes control plane on loopback, and Helm and kubectl against it. */
import { execFile, execFileSync, spawnSync } from "node:child_process";
import { generateKeyPairSync } from "node:crypto";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { startFile } from "../../cli/process.ts";
import { freePorts } from "../../support/ports.ts";
import { program, root } from "../../support/root.ts";
import { until } from "../../support/wait.ts";
import { find } from "../programs.ts";

export const chart = join(root, "docs/deploy/helm");

export const hasControlPlane = (
  ["helm", "etcd", "kube-apiserver", "kube-controller-manager", "kubectl"] as const
).every(find);

/** Release 0.3.0, the first with a chart. */
const releasedCommit = "0810776a";

export const hasReleasedChart =
  spawnSync("git", ["cat-file", "-e", `${releasedCommit}^{commit}`], { cwd: root }).status === 0;

/** Writes the chart of a release, by default 0.3.0, into a new directory. */
export function extractReleasedChart(to: string, commit = releasedCommit): void {
  mkdirSync(to, { recursive: true });
  const input = execFileSync("git", ["archive", `${commit}:docs/deploy/helm`], { cwd: root });
  execFileSync("tar", ["-x", "-C", to], { input });
}

/** Returns the shell examples under a heading of the manual's page, for use in any directory. */
export function commandsUnder(heading: string): readonly string[] {
  const page = readFileSync(join(root, "docs/operations/containers.md"), "utf8");
  const section = page.split(/^#+ /m).find((text) => text.startsWith(`${heading}\n`)) ?? "";
  const blocks = [...section.matchAll(/```sh\n([^]*?)```/g)];
  if (blocks.length === 0) throw new Error(`containers.md has no commands under "${heading}"`);
  return blocks.map(([, block = ""]) => block.replaceAll("docs/deploy/helm", chart));
}

export class ControlPlane {
  readonly directory: string;
  /** Comes first on the `PATH`. */
  readonly bin: string;
  readonly environment: Readonly<Record<string, string>>;

  constructor(directory: string) {
    this.directory = directory;
    this.bin = join(directory, "bin");
    this.environment = {
      PATH: `${this.bin}:${process.env["PATH"]}`,
      HOME: directory,
      KUBECONFIG: join(directory, "kubeconfig"),
    };
    mkdirSync(this.bin);
    const launcher = `#!/bin/sh\nexec '${process.execPath}' '${program}' "$@"\n`;
    writeFileSync(join(this.bin, "holdfast"), launcher, { mode: 0o755 });
  }

  /** Runs a script in `directory` and returns its stdout. Rejects with its stderr if a command fails. */
  shell(script: string, input = ""): Promise<string> {
    return new Promise((resolve, reject) => {
      const options = { cwd: this.directory, env: this.environment };
      const child = execFile("bash", ["-e", "-o", "pipefail", "-c", script], options, (error, out, err) => {
        if (error === null) resolve(out);
        else reject(new Error(`${err}${out}\nin: ${script}`));
      });
      child.stdin?.on("error", () => {}).end(input);
    });
  }

  async get<T>(what: string): Promise<T> {
    return JSON.parse(await this.shell(`kubectl get ${what} -o json`));
  }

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

  /** Starts the controllers that create and delete pods. `endAll` stops them, like the API server. */
  startControllers(): void {
    this.#start("kube-controller-manager", {
      kubeconfig: "kubeconfig",
      controllers: "statefulset,job,garbagecollector",
      "leader-elect": "false",
      "secure-port": "0",
    });
  }

  #start(name: string, flags: Readonly<Record<string, string>>): void {
    const words = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
    startFile(name, words, { cwd: this.directory, environment: this.environment });
  }
}
