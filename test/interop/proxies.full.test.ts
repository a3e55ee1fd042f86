/**
 * Tests the nodes behind reverse proxies in common configurations, and validates the metrics with promtool.
 */
import { execFile, execFileSync } from "node:child_process";
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { Redis } from "ioredis";
import { afterAll, afterEach, beforeAll, expect, it } from "vitest";
import { createHoldfast } from "../../src/index.ts";
import { endAll, startFile } from "../cli/process.ts";
import { Cluster, type ClusterNode, eventually, statusOf } from "../support/cluster.ts";
import { freePorts } from "../support/ports.ts";
import { root } from "../support/root.ts";
import { find } from "./programs.ts";

const runFile = promisify(execFile);
const [haproxy, nginx, promtool] = [find("haproxy"), find("nginx"), find("promtool")];
const [python, traefik] = [find("python3"), find("traefik")];
let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.start();
});

afterEach(() => endAll());

afterAll(() => cluster.destroy());

const hostOf = (url: string): string => new URL(url).host;

/** Starts nginx on a free port. `serverBlock` returns the contents of its `server` block. */
async function startNginx(serverBlock: (upstream: string) => string): Promise<string> {
  const [port = 0] = await freePorts(1);
  const directory = join(cluster.directory, `nginx-${port}`);
  mkdirSync(directory);
  const config = join(directory, "nginx.conf");
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
    .map((name) => `${name}_temp_path ${directory};`)
    .join(" ");
  writeFileSync(
    config,
    `daemon off; pid ${directory}/pid; error_log ${directory}/error.log; events {}
     http { access_log off; ${paths} server { listen 127.0.0.1:${port}; ${serverBlock(cluster.urls[0] as string)} } }`,
  );
  startFile(nginx as string, ["-c", config, "-p", directory]);
  const url = `http://127.0.0.1:${port}`;
  await eventually(
    async () => (await statusOf(url)) !== undefined,
    () => "nginx is not responding",
  );
  return url;
}

it.skipIf(nginx === undefined)(
  "the client library and the status page work behind nginx with a bare proxy_pass",
  async () => {
    const url = await startNginx((upstream) => `location / { proxy_pass ${upstream}; }`);
    const holdfast = createHoldfast({ endpoints: url });

    expect(await holdfast.withLock("clients/nginx", ({ fence }) => fence > 0)).toBe(true);
    expect(await (await fetch(url)).text()).toContain("page/main.js");
    await holdfast.close();
  },
);

it.skipIf(nginx === undefined)(
  "the status page and its assets load behind nginx with a path prefix and basic auth",
  async () => {
    const auth = `Basic ${Buffer.from("me:secret").toString("base64")}`;
    const url = await startNginx(
      (upstream) =>
        `location /locks/ { if ($http_authorization != "${auth}") { return 401 "log in"; } proxy_pass ${upstream}/; }`,
    );
    const headers = { authorization: auth, "sec-fetch-site": "same-origin" };
    const page = await (await fetch(`${url}/locks/`, { headers })).text();

    for (const path of [...page.matchAll(/(?:href|src)="(page\/[^"]+)"/g)].map(([, path]) => path))
      expect([path, (await fetch(`${url}/locks/${path}`, { headers })).status]).toEqual([path, 200]);
    expect((await fetch(`${url}/locks/v1/whoami`, { headers })).status).toBe(200);
  },
);

/** Acquires a lock, then acquires it again after reading a line from stdin. */
const twice = `
from holdfast import Holdfast
with Holdfast(ttl=60, timeout=60) as holdfast:
    for _ in range(2):
        with holdfast.lock("clients/python") as lock:
            print(lock.fence, flush=True)
        input()
`;

it.skipIf(traefik === undefined || python === undefined)(
  "the TypeScript and Python clients work behind Traefik with default settings, even across a node restart",
  async () => {
    // With a single node, no request can bypass the proxy.
    const single = await Cluster.start({ size: 1 });
    const [node] = single.nodes as readonly [ClusterNode];
    const [port] = await freePorts(1);
    const url = `http://127.0.0.1:${port}`;
    const config = join(cluster.directory, "traefik.yaml");
    writeFileSync(
      config,
      `http:
  routers: { holdfast: { rule: "PathPrefix(\`/\`)", service: holdfast } }
  services: { holdfast: { loadBalancer: { servers: [{ url: "${node.url}" }] } } }
`,
    );
    const proxy = startFile(traefik as string, [
      `--entrypoints.web.address=127.0.0.1:${port}`,
      `--providers.file.filename=${config}`,
      "--accesslog",
      "--accesslog.fields.headers.names.User-Agent=keep",
      "--global.checknewversion=false",
    ]);
    await eventually(
      async () => (await statusOf(`${url}/readyz`)) === 200,
      () => `Traefik is not responding: ${proxy.stdout()}`,
    );
    const holdfast = createHoldfast({ endpoints: url, timeoutMs: 60_000 });
    const environment = { HOLDFAST_ENDPOINTS: url, PYTHONPATH: join(root, "src/clients/python") };
    const program = startFile(python as string, ["-c", twice], { environment });
    const fence = await holdfast.withLock("clients/library", (lock) => lock.fence);
    await program.waitForOutput("stdout", /^\d+\n/);

    await node.stop();
    const again = holdfast.withLock("clients/library", (lock) => lock.fence);
    program.child.stdin?.end("\n\n");
    // The TypeScript client sends no User-Agent header.
    await proxy.waitForOutput("stdout", /" 502 \d+ "-" "Python/);
    await proxy.waitForOutput("stdout", /" 502 \d+ "-" "-"/);
    node.start();

    expect(await again).toBeGreaterThan(fence);
    expect(await program.ended).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/^\d+\n\d+\n$/),
      stderr: "",
    });
    await holdfast.close();
    await single.destroy();
  },
);

it.skipIf(haproxy === undefined)(
  "nodes pass HAProxy's Redis health checks and serve Redis clients through HAProxy",
  async () => {
    const ports = await freePorts(3);
    const config = join(cluster.directory, "haproxy.cfg");
    const servers = cluster.urls
      .map((url, i) => `server n${i + 1} ${hostOf(url)} check inter 200 rise 1`)
      .join("\n  ");
    const lines = ["PING", "+PONG", "info\\ replication", "role:master", "QUIT", "+OK"];
    const checks = lines.map((text, i) =>
      i % 2 === 0 ? `tcp-check send ${text}\\r\\n` : `tcp-check expect string ${text}`,
    );
    writeFileSync(
      config,
      `defaults
  mode tcp
  timeout connect 5s
  timeout client 1m
  timeout server 1m
listen builtin
  bind 127.0.0.1:${ports[0]}
  option redis-check
  ${servers}
listen lines
  bind 127.0.0.1:${ports[1]}
  option tcp-check
  ${checks.join("\n  ")}
  ${servers}
listen stats
  bind 127.0.0.1:${ports[2]}
  mode http
  stats enable
  stats uri /
`,
    );
    startFile(haproxy as string, ["-db", "-f", config]);
    const stateOf = async (): Promise<readonly string[]> => {
      const text = await fetch(`http://127.0.0.1:${ports[2]}/;csv`).then(
        (response) => response.text(),
        () => "",
      );
      return text
        .split("\n")
        .filter((line) => /^(builtin|lines),n\d/.test(line))
        .map((line) => line.split(",")[17] ?? "");
    };

    await eventually(
      async () => {
        const states = await stateOf();
        return states.length === 6 && states.every((state) => state === "UP");
      },
      () => "HAProxy reports nodes as down",
    );
    const client = new Redis(ports[1] as number, "127.0.0.1");

    expect(await client.set("clients/haproxy", "me", "PX", 10_000, "NX")).toBe("OK");
    client.disconnect();
  },
);

it.skipIf(promtool === undefined)("promtool accepts the metrics and the alerting rules", async () => {
  const alerts = join(root, "docs/deploy/monitoring/alerts.yaml");
  const { stdout } = await runFile(promtool as string, ["check", "rules", alerts]);
  const metrics = await (await fetch(`${cluster.urls[0]}/metrics`)).text();
  const check = (): string => {
    try {
      return execFileSync(promtool as string, ["check", "metrics"], {
        input: metrics,
        encoding: "utf8",
        stdio: "pipe",
      });
    } catch (error) {
      return String((error as { readonly stderr?: unknown }).stderr);
    }
  };

  expect(stdout).toContain("SUCCESS");
  expect(check()).toBe("");
});

it.skipIf(promtool === undefined)(
  "promtool accepts the Prometheus configuration in docs/operations/monitoring.md, including the TLS settings",
  async () => {
    const page = readFileSync(join(root, "docs/operations/monitoring.md"), "utf8");
    const config = join(cluster.directory, "prometheus.yml");
    writeFileSync(config, [...page.matchAll(/```yaml\n([^]*?)```/g)].map(([, lines]) => lines).join(""));
    copyFileSync(join(root, "docs/deploy/monitoring/alerts.yaml"), join(cluster.directory, "alerts.yaml"));
    for (const file of ["ca.crt", "monitor.token"]) writeFileSync(join(cluster.directory, file), "");

    const { stdout } = await runFile(promtool as string, ["check", "config", "--syntax-only", config]);

    expect(stdout).toContain("SUCCESS");
  },
);
