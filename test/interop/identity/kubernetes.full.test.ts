/** Runs the clients on service account tokens from a real `kube-apiserver`, with the manual's configuration. */
import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { request } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, it, onTestFinished } from "vitest";
import { parse } from "yaml";
import { endAll, type RunningProcess, startFile } from "../../cli/process.ts";
import { authority, issued } from "../../support/certificates.ts";
import { readManual } from "../../support/manual.ts";
import { freePorts } from "../../support/ports.ts";
import { SecuredCluster } from "../../support/secured-cluster.ts";
import { until } from "../../support/wait.ts";
import { find } from "../programs.ts";
import { hasClients, rotateAndFailOver } from "./scenario.ts";

const canRun = hasClients && find("etcd") !== undefined && find("kube-apiserver") !== undefined;

class ApiServer {
  readonly url: string;
  readonly #cwd: string;
  readonly #etcdUrl: string;
  #process: RunningProcess | undefined;

  /** Starts etcd. */
  constructor(cwd: string, [api, etcd, peer]: readonly number[]) {
    this.#cwd = cwd;
    this.url = `https://127.0.0.1:${api}`;
    this.#etcdUrl = `http://127.0.0.1:${etcd}`;
    const { certificate, key } = issued("api");
    const files = { "api.crt": certificate, "api.key": key, "api-ca.crt": authority.certificate };
    for (const [name, content] of Object.entries(files)) writeFileSync(join(cwd, name), content);
    writeFileSync(join(cwd, "users.csv"), "secret,test,1,system:masters\n");
    this.#spawn("etcd", {
      "data-dir": "etcd",
      "listen-client-urls": this.#etcdUrl,
      "advertise-client-urls": this.#etcdUrl,
      "listen-peer-urls": `http://127.0.0.1:${peer}`,
    });
  }

  /** Restarts the API server with a new signing key. */
  async restart(): Promise<void> {
    await this.stop();
    const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2_048 });
    writeFileSync(join(this.#cwd, "accounts.key"), privateKey.export({ type: "pkcs1", format: "pem" }));
    const running = this.#spawn("kube-apiserver", {
      "etcd-servers": this.#etcdUrl,
      "bind-address": "127.0.0.1",
      "advertise-address": "127.0.0.1",
      "endpoint-reconciler-type": "none",
      "secure-port": new URL(this.url).port,
      "tls-cert-file": "api.crt",
      "tls-private-key-file": "api.key",
      "token-auth-file": "users.csv",
      "authorization-mode": "RBAC",
      "service-account-issuer": this.url,
      "service-account-key-file": "accounts.key",
      "service-account-signing-key-file": "accounts.key",
    });
    this.#process = running;
    await until(() => {
      expect(running.child.exitCode, running.stderr()).toBeNull();
      return this.#send("/readyz").then(Boolean, () => false);
    });
  }

  async stop(): Promise<void> {
    this.#process?.child.kill("SIGKILL");
    await this.#process?.ended;
  }

  async createAccount(namespace: string, name: string): Promise<void> {
    await this.#send("/api/v1/namespaces", { metadata: { name: namespace } });
    await this.#send(`/api/v1/namespaces/${namespace}/serviceaccounts`, { metadata: { name } });
  }

  async tokenOf(namespace: string, name: string, audiences: readonly string[]): Promise<string> {
    const path = `/api/v1/namespaces/${namespace}/serviceaccounts/${name}/token`;
    return JSON.parse(await this.#send(path, { spec: { audiences } })).status.token;
  }

  async #send(path: string, body?: object): Promise<string> {
    const headers = { authorization: "Bearer secret", "content-type": "application/json" };
    const options = { method: body ? "POST" : "GET", headers, ca: authority.certificate, agent: false };
    const sent = request(this.url + path, options).end(body && JSON.stringify(body));
    const [response] = (await once(sent, "response")) as [IncomingMessage];
    const received = await text(response);
    if ((response.statusCode ?? 500) >= 300) throw new Error(received);
    return received;
  }

  #spawn(name: "etcd" | "kube-apiserver", flags: Readonly<Record<string, string>>): RunningProcess {
    const args = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
    return startFile(find(name) ?? name, args, { cwd: this.#cwd });
  }
}

it.skipIf(!canRun)(
  "service account tokens work in every client, through a key rotation and a failover",
  async () => {
    const secured = await SecuredCluster.create();
    const { directory } = secured.cluster;
    const api = new ApiServer(directory, await freePorts(3));
    onTestFinished(async () => {
      await api.stop();
      await endAll();
      await secured.cluster.destroy();
    });
    const [, yaml = ""] = /```yaml\n([^]*?)```/.exec(readManual("operations/workload-identity.md")) ?? [];
    const [documented] = parse(yaml).security.issuers;
    const renewOwnToken = async (): Promise<void> =>
      writeFileSync(join(directory, "own.token"), await api.tokenOf("locks", "holdfast", []));
    await api.restart();
    await api.createAccount("locks", "holdfast");
    await api.createAccount("billing", "api");
    await renewOwnToken();

    await rotateAndFailOver(secured, {
      config: { ...documented, url: api.url, keys: { ca: "api-ca.crt", tokenFile: "own.token" } },
      tokenName: "k8s.billing.api",
      issue: () => api.tokenOf("billing", "api", [documented.audience]),
      rotateKey: () => api.restart().then(renewOwnToken),
      stop: () => api.stop(),
    });
  },
);
