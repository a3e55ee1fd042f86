/**
 * Tests the files in docs/deploy/containers. The embedded cluster files must be valid and match their
 * manifests. The image's command must start a node.
 */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { parse, parseAllDocuments } from "yaml";
import { parseClusterFile } from "../../src/server/config/cluster-file.ts";
import { freeBase } from "../support/ports.ts";
import { root } from "../support/root.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { endAll, type RunningProcess, run, startFile, writeClusterFile } from "./process.ts";

const readExample = (name: string): string =>
  readFileSync(new URL(`../../docs/deploy/containers/${name}`, import.meta.url), "utf8");

const temporary = temporaryDirectory();
afterAll(async () => {
  await endAll();
  temporary.remove();
});

/** Parses a cluster file. If it is invalid, throws an error that lists all validation errors. */
const clusterOf = (text: string) =>
  parseClusterFile({ file: "cluster.yaml", text, environment: {}, flags: new Map() });

test("each service in compose.yaml is a cluster member addressed by its service name", () => {
  const file = parse(readExample("compose.yaml"), { merge: true }) as {
    readonly services: Readonly<Record<string, { readonly environment: { readonly HOLDFAST_ID: string } }>>;
    readonly configs: { readonly cluster: { readonly content: string } };
  };
  const { members } = clusterOf(file.configs.cluster.content).config;

  expect(
    Object.entries(file.services).map(([name, { environment }]) => [name, environment.HOLDFAST_ID]),
  ).toEqual(members.map(({ id }) => [id, id]));
  for (const { id, peer, http } of members)
    expect([peer, http]).toEqual([
      { host: id, port: 7410 },
      { host: id, port: 7400 },
    ]);
});

const manifestObject = (kind: string) =>
  parseAllDocuments(readExample("kubernetes.yaml"))
    .map((each) => each.toJS())
    .find((object) => object.kind === kind);

test("kubernetes.yaml requires TLS, and never schedules two members on one machine", () => {
  const { metadata, spec } = manifestObject("StatefulSet").spec.template;
  const { security } = clusterOf(manifestObject("ConfigMap").data["cluster.yaml"]).config;

  expect(security).toMatchObject({ tls: "/etc/holdfast-tls", plain: false });
  expect(spec.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution).toEqual([
    { topologyKey: "kubernetes.io/hostname", labelSelector: { matchLabels: { app: metadata.labels.app } } },
  ]);
});

test("each pod in kubernetes.yaml is a cluster member addressed by its DNS name under the Service", () => {
  const [config, service, set] = ["ConfigMap", "Service", "StatefulSet"].map(manifestObject);
  const { members } = clusterOf(config.data["cluster.yaml"]).config;
  const pods = Array.from({ length: set.spec.replicas }, (_, i) => `${set.metadata.name}-${i}`);

  expect(members.map(({ id }) => id)).toEqual(pods);
  expect(set.spec.serviceName).toBe(service.metadata.name);
  for (const { id, peer, http } of members)
    expect([peer.host, http.host]).toEqual(Array(2).fill(`${id}.${service.metadata.name}`));
});

test("the example clusters are reachable only from localhost, members and labeled clients", () => {
  const compose = parse(readExample("compose.yaml"), { merge: true });
  const policy = manifestObject("NetworkPolicy");
  const { template } = manifestObject("StatefulSet").spec;
  const [container] = template.spec.containers;
  const members = { app: template.metadata.labels.app };
  const from = (labels: object): object => ({ from: [{ podSelector: { matchLabels: labels } }] });

  for (const { ports = [] } of Object.values<{ readonly ports?: readonly string[] }>(compose.services))
    for (const port of ports) expect(port).toMatch(/^127\.0\.0\.1:/);
  expect(policy.spec.podSelector.matchLabels).toEqual(members);
  expect(policy.spec.ingress).toEqual([
    from(members),
    { ...from({ "holdfast-client": "true" }), ports: [{ port: container.ports[0].name }] },
  ]);
});

describe("the container image", () => {
  const [, command = "[]"] = /^CMD (\[.*\])$/m.exec(readExample("Dockerfile")) ?? [];
  const [file = "", ...args] = JSON.parse(command.replace("/opt/holdfast", root)) as readonly string[];

  /** A new cluster waits one TTL before it bootstraps. The TTL is raised to eight election timeouts. */
  const shortTtl = "timing: { electionTimeoutMs: 400 }\nsettings: { defaultTtlMs: 1 }\n";

  const startContainer = (id: string, config: string, data: string): RunningProcess =>
    startFile(file, args, {
      environment: {
        PATH: `${temporary.path}:${process.env["PATH"]}`,
        HOLDFAST_CONFIG: config,
        HOLDFAST_ID: id,
        HOLDFAST_DATA: data,
      },
    });

  beforeAll(() => {
    const program = new URL("../../bin/holdfast.js", import.meta.url).pathname;
    const script = `#!/bin/sh\nexec '${process.execPath}' '${program}' "$@"\n`;
    writeFileSync(join(temporary.path, "holdfast"), script, { mode: 0o700 });
  });

  test("initializes its data directory on an empty ext4 volume and reuses it on the next start", async () => {
    const base = await freeBase();
    const config = writeClusterFile(temporary.path, base, shortTtl);
    const data = join(temporary.path, "volume");
    mkdirSync(join(data, "lost+found"), { recursive: true });
    for (const message of [`Initialized ${data} for node n1`, `${data} is already initialized`]) {
      const node = startContainer("n1", config, data);
      await node.waitForOutput("stderr", /role=leader/);
      node.child.kill("SIGTERM");
      expect(await node.ended).toMatchObject({ code: 0, stdout: expect.stringContaining(message) });
    }
  });

  test("rejoins via `cluster replace` after a volume loss, and joins as a new node via `cluster add`", async () => {
    const base = await freeBase();
    const ids = ["n1", "n2", "n3", "n4"];
    const entries = ids.map(
      (id, i) => `  - { id: ${id}, peer: 127.0.0.1:${base + 10 + i}, http: 127.0.0.1:${base + i} }\n`,
    );
    const configOf = (count: number): string => {
      const path = join(temporary.path, `cluster-of-${count}.yaml`);
      writeFileSync(path, `clusterName: volumes\nmembers:\n${entries.slice(0, count).join("")}${shortTtl}`);
      return path;
    };
    const volumeOf = (id: string): string => join(temporary.path, `volume-of-${id}`);
    const environment = { HOLDFAST_ENDPOINTS: `http://127.0.0.1:${base}` };
    const config = configOf(3);
    const initialMembers = ids.slice(0, 3).map((id) => startContainer(id, config, volumeOf(id)));
    await Promise.all(initialMembers.map((node) => node.waitForOutput("stderr", /role=/)));
    initialMembers[2]?.child.kill("SIGTERM");
    await initialMembers[2]?.ended;
    rmSync(volumeOf("n3"), { recursive: true });

    // The containers pause before they join, so they start together.
    for (const [id, verb, node] of [
      ["n3", "replace", startContainer("n3", config, volumeOf("n3"))],
      ["n4", "add", startContainer("n4", configOf(4), volumeOf("n4"))],
    ] as const) {
      await node.waitForOutput("stdout", new RegExp(`holdfast cluster ${verb} ${id} `));
      await node.waitForOutput("stderr", /waiting to be added/);
      expect(await run(["cluster", verb, id], { environment })).toMatchObject({ code: 0 });
      await node.waitForOutput("stderr", /leader=/);
    }
  });
});
