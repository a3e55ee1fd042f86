/** A secured node with low limits, and the means to reach them. It is destroyed when the test ends. */
import { readFileSync, writeFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished } from "vitest";
import { run } from "../cli/process.ts";
import { openFrames } from "../server/frontend/frame-client.ts";
import { Cluster } from "../support/cluster.ts";
import { argumentsOf } from "../support/manual.ts";
import { until } from "../support/wait.ts";

export type Config = Readonly<Record<string, number>>;
export type Body = Readonly<Record<string, unknown>>;

export class LimitedNode {
  /** The secret that requests use. Commands always use the admin's. */
  token = "";
  readonly #cluster: Cluster;
  readonly #closers: (() => void)[] = [];
  #admin = "";

  private constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  static async start(config: Config): Promise<LimitedNode> {
    const cluster = await Cluster.create({ size: 1, inProcess: true });
    const node = new LimitedNode(cluster);
    onTestFinished(() => {
      node.disconnect();
      return cluster.destroy();
    });
    writeFileSync(cluster.configPath, "\nsecurity: { tls: tls, plain: true }\n", { flag: "a" });
    await run(["cert", "--config", cluster.configPath], { inProcess: true });
    node.#admin = readFileSync(join(cluster.directory, "tls/admin.token"), "utf8").trim();
    node.token = node.#admin;
    await node.restart({ defaultTtlMs: 600_000, heartbeatMs: 50, electionTimeoutMs: 200, ...config });
    await until(async () => (await node.send("DELETE /v1/jobs/none"))["removed"] === false);
    return node;
  }

  get log(): string {
    return this.#cluster.node("n1").stderr;
  }

  get #url(): string {
    return this.#cluster.node("n1").url;
  }

  async restart(config: Config): Promise<void> {
    const { configPath } = this.#cluster;
    const node = this.#cluster.node("n1");
    this.disconnect();
    await node.stop();
    const yaml = readFileSync(configPath, "utf8");
    writeFileSync(
      configPath,
      yaml.replace(/^ {2}(\w+): (\d+)/gm, (_, key, old) => `  ${key}: ${config[key] ?? old}`),
    );
    node.start();
    await this.#cluster.ready(node);
  }

  /** Runs a command line, which must succeed, and returns its output. */
  async cli(line: string): Promise<string> {
    const environment = { HOLDFAST_ENDPOINTS: this.#url, HOLDFAST_TOKEN: this.#admin };
    const { code, stdout, stderr } = await run(argumentsOf(line), { environment, inProcess: true });
    expect(code, `${line}: ${stderr}`).toBe(0);
    return stdout.trim();
  }

  /** Sends further requests with a new access token, `app`. */
  async becomeApp(options = ""): Promise<void> {
    this.token = await this.cli(`holdfast token set app 'acquire:*' ${options}`);
    this.disconnect();
  }

  /** Sends a request, such as `GET /v1/locks`, over HTTP. Requests in sequence share a connection. */
  async send(line: string, body?: object): Promise<Body> {
    const [method = "", path] = line.split(" ");
    const headers = { "holdfast-token": this.token, ...(body && { "content-type": "application/json" }) };
    const response = await fetch(this.#url + path, {
      method,
      headers,
      body: body ? JSON.stringify(body) : null,
    });
    return (await response.json()) as Body;
  }

  /** Sends requests over a WebSocket without awaiting their responses. Returns the first rejection, if any. */
  async flood(count: number, line: string): Promise<Body> {
    const [method, path] = line.split(" ");
    const client = await openFrames(this.#url, { "holdfast-token": this.token });
    this.#closers.push(() => client.socket.terminate());
    for (let sent = 0; sent < count; sent += 50) {
      client.send(Array.from({ length: 50 }, (_, i) => ({ n: sent + i, method, path })));
      // Requests are admitted in order.
      await client.request("GET", "/v1/locks/none");
    }
    return client.frames.flat().find(({ status }) => status >= 400)?.body ?? {};
  }

  /** Writes to a new connection, which stays open. */
  write(text: string): Socket {
    const socket = connect(Number(new URL(this.#url).port), "127.0.0.1").on("error", () => {});
    this.#closers.push(() => socket.destroy());
    socket.write(text);
    return socket;
  }

  head(line: string, ...headers: readonly string[]): string {
    return [`${line} HTTP/1.1`, "host: localhost", `holdfast-token: ${this.token}`, ...headers, "\r\n"].join(
      "\r\n",
    );
  }

  /** Closes the connections of `flood` and `write`. */
  disconnect(): void {
    for (const close of this.#closers.splice(0)) close();
  }

  async metrics(): Promise<string> {
    return (await fetch(`${this.#url}/metrics`, { headers: { "holdfast-token": this.#admin } })).text();
  }
}
