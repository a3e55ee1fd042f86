/**
 * Follows one Helm release through its life under a real kubelet, with the manual's commands. Each test continues
 * from the one before, so the first failure ends the scenario. See "Kubernetes" in CONTRIBUTING.md.
 */
import { X509Certificate } from "node:crypto";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { parse, stringify } from "yaml";
import { present } from "../../../src/base/assert.ts";
import { buildRelease } from "../../compat/build-release.ts";
import { hasCommit } from "../../compat/checkout.ts";
import { lastRelease } from "../../compat/released/breaks.ts";
import { releaseFolder } from "../../e2e/packed.ts";
import { freePorts } from "../../support/ports.ts";
import { root } from "../../support/root.ts";
import { type TemporaryDirectory, temporaryDirectory } from "../../support/temporary-directory.ts";
import { pause } from "../../support/wait.ts";
import { chart, commandsUnder, extractReleasedChart } from "./control-plane.ts";
import type { DataObject, Pod } from "./objects.ts";
import { clusterSkipReason, isClusterGiven, namespace, RealCluster, registry } from "./real-cluster.ts";
import { cronJob, holderPods, languages } from "./workloads.ts";

const { version } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
const repository = `${registry}/owner/holdfast`;
const skipReason =
  isClusterGiven || hasCommit(lastRelease) ? clusterSkipReason() : "it needs the git history";

/** The members share one small machine. */
const values = {
  affinity: { podAntiAffinity: {} },
  resources: { requests: { cpu: "200m" } },
};

let temporary: TemporaryDirectory;
let cluster: RealCluster;

const at = (name: string): string => join(temporary.path, name);
const shell = (script: string): Promise<string> => cluster.shell(script);
const command = (heading: string, index = 0): string =>
  present(commandsUnder(heading)[index], heading).trim();
const createSecrets = (): Promise<string> => shell(command("Kubernetes", 1));
const create = (...items: readonly object[]): Promise<string> =>
  cluster.shell("kubectl create -f -", JSON.stringify({ apiVersion: "v1", kind: "List", items }));
const admin = (words: string): Promise<string> =>
  shell(command("Kubernetes", 2).replace("cluster status", words));
const podsWith = async (label: string) => (await cluster.get<{ items: Pod[] }>(`pods -l ${label}`)).items;
const uidOf = async (name: string): Promise<string> => (await cluster.get<Pod>(`pod ${name}`)).metadata.uid;
const poll = <T>(read: () => Promise<T>) => expect.poll(read, { interval: 2_000, timeout: 240_000 });
const evict = (name: string): Promise<string> =>
  cluster.shell(
    `kubectl create --raw /api/v1/namespaces/${namespace}/pods/${name}/eviction -f -`,
    JSON.stringify({ apiVersion: "policy/v1", kind: "Eviction", metadata: { name } }),
  );

/** Runs the manual's install command with another chart, and without its image. */
async function install(source: string): Promise<void> {
  writeFileSync(at("values.yaml"), stringify(values));
  await shell(
    command("Kubernetes")
      .replace(/--set image=\S+/, "-f values.yaml")
      .replace(chart, source),
  );
  await createSecrets();
  await expectMembers(3);
}

/** Waits for the rollout. No container may have restarted. */
async function expectMembers(count: number): Promise<void> {
  await poll(async () =>
    (await podsWith("app=holdfast")).map(({ metadata }) => metadata.deletionTimestamp),
  ).toEqual(Array(count).fill(undefined));
  await shell("kubectl rollout status statefulset holdfast");
  const restarts = (await podsWith("app=holdfast")).map(
    ({ status }) => status.containerStatuses?.[0]?.restartCount,
  );
  expect(restarts).toEqual(Array(count).fill(0));
  expect(JSON.parse(await admin("cluster status -o json")).members).toHaveLength(count);
}

async function expectUndisturbed(): Promise<void> {
  expect((await podsWith("holder")).map(({ status }) => status.phase)).toEqual(
    languages.map(() => "Running"),
  );
  expect(await shell("kubectl get pods -o name --field-selector status.phase=Failed")).toBe("");
  const locks: { lock: string; state: string }[] = JSON.parse(await admin("ls cron/ -o json")).items;
  expect(locks.filter(({ state }) => state === "held").map(({ lock }) => lock)).toEqual(
    expect.arrayContaining(languages.map((language) => `cron/${language}`)),
  );
}

/** Deletes a CronJob, after checking that it ran its command in every minute. */
async function finishCronJob(name: string): Promise<void> {
  await poll(() => podsWith(`cron=${name}`)).not.toEqual([]);
  await shell(`kubectl patch cronjob ${name} -p '{"spec":{"suspend":true}}'`);
  // A job's name ends with its scheduled minute.
  const pods = (await podsWith(`cron=${name}`)).map(({ metadata }) => metadata.name);
  const minutes = pods.map((pod) => Number(pod.split("-")[1]));
  expect(minutes).toEqual(minutes.map((_, index) => Math.min(...minutes) + index));
  for (const pod of pods) {
    await shell(`kubectl wait pod ${pod} --for=jsonpath={.status.phase}=Succeeded --timeout 2m`);
    expect(await shell(`kubectl logs ${pod}`)).toContain("reported");
  }
  await shell(`kubectl delete cronjob ${name}`);
}

async function scaleUp(): Promise<void> {
  await shell(command("Scale up", 0));
  await createSecrets();
  await shell(command("Scale up", 1));
  await expectMembers(5);
}

describe.skipIf(skipReason)(`the chart under a real kubelet${skipReason ? ` (${skipReason})` : ""}`, () => {
  let hasFailed = false;

  beforeAll(async () => {
    temporary = temporaryDirectory();
    cluster = new RealCluster(temporary.path);
    const [release, previous] = [releaseFolder(temporary.path), buildRelease(lastRelease)];
    await cluster.start();
    await cluster.pushImages(release, previous);
  }, 1_800_000);

  beforeEach(({ skip, onTestFailed }) => {
    skip(hasFailed, "an earlier step failed");
    onTestFailed(async () => {
      hasFailed = true;
      console.error(await cluster.diagnose());
    });
  });

  afterAll(async () => {
    await cluster.stop();
    temporary.remove();
  });

  it("installs the last release", async () => {
    extractReleasedChart(at("released"));

    await install(`./released --set image=${registry}/previous`);
  });

  describe("without disturbing four libraries' holders or a CronJob,", () => {
    afterEach(() => (hasFailed ? undefined : expectUndisturbed()));

    it("admits those clients", async () => {
      await shell(command("Run a CronJob"));

      await create(
        ...holderPods(),
        cronJob("once", 'holdfast run cron/once --once "$HOSTNAME" -- /opt/jobs/report'),
      );

      for (const language of languages)
        await poll(() => shell(`kubectl logs ${language}`)).toContain("holding");
    });

    it("upgrades the chart and the image", async () => {
      await shell(`helm upgrade holdfast ${chart} --reuse-values --set image=${repository}:${version}`);
      await expectMembers(3);

      await finishCronJob("once");
      await create(cronJob("report"));
    });

    it("evicts the leader, but no second pod", async () => {
      const { leader } = JSON.parse(await admin("cluster status -o json"));

      await evict(leader);

      await expect(evict(leader === "holdfast-0" ? "holdfast-1" : "holdfast-0")).rejects.toThrow(
        "disruption budget",
      );
      await expectMembers(3);
    });

    it("keeps a deleted pod running until another's lost volume is replaced", async () => {
      const uid = await uidOf("holdfast-2");
      await shell(command("Replace a volume", 0));
      await shell("kubectl delete pod holdfast-2 --wait=false");

      // The second line comes later than the hook would wait for an unready node.
      await poll(() => shell("kubectl logs holdfast-2")).toMatch(/(stop-waiting.*holdfast-0[^]*){2}/);
      await poll(() => shell("kubectl logs holdfast-0")).toContain("waiting to be added");
      // New clients work although the first endpoint is not a member, even in that pod.
      await shell(`kubectl create job manual --from cronjob/report --dry-run=client -o yaml |
          sed 's|cron/report|cron/manual|; s|cron: report|cron: manual|' | kubectl create -f -
        kubectl wait job manual --for=condition=Complete --timeout 2m`);
      await expectUndisturbed();
      expect(await uidOf("holdfast-2")).toBe(uid);

      await shell(command("Replace a volume", 1));
      await expectMembers(3);
    });

    it("stops a pod within a minute at ten moments of its startup", async () => {
      const deletePod = "kubectl delete pod holdfast-2 --timeout 60s";
      await shell(deletePod);
      for (let round = 0; round < 10; round++) {
        await shell("until kubectl get pod holdfast-2; do sleep 0.1; done");
        await pause(250 * round);
        await shell(deletePod);
      }
      await expectMembers(3);
    });

    it("scales to five members", scaleUp);

    it("scales down to three", async () => {
      await shell(command("Scale down"));
      await expectMembers(3);
    });

    it("scales to five again", scaleUp);

    it("serves a renewed certificate without a restart, on IPv6 too", async () => {
      await shell("holdfast cert --config cluster.yaml --to tls --renew");
      await createSecrets();
      // Any change to a pod makes the kubelet update its volumes now, rather than within a minute or two.
      await shell("kubectl annotate pod holdfast-0 renewed=yes");

      const host = existsSync("/proc/net/if_inet6") ? "::1" : "127.0.0.1";
      const script = `const socket = tls.connect(7400, "${host}", { rejectUnauthorized: false }, () => {
        console.log(socket.getPeerCertificate().serialNumber); socket.destroy(); })`;
      const { serialNumber } = new X509Certificate(readFileSync(at("tls/holdfast-0/node.crt")));
      await poll(() =>
        shell(`kubectl exec holdfast-0 -- /opt/holdfast/runtime/node -e '${script}'`),
      ).toContain(serialNumber);
      await expectMembers(5);
    });

    it("is scraped at an address that no certificate covers", async () => {
      const [forwarded, web] = await freePorts(2);
      await admin("token set prometheus monitor --to /tmp/monitor.token");
      // Prometheus runs outside the cluster here, so a static target replaces the discovery.
      const { kubernetes_sd_configs: _, ...job } = parse(commandsUnder("Prometheus", "yaml").join(""))
        .scrape_configs[0];
      const labels = {
        __meta_kubernetes_pod_label_app: "holdfast",
        __meta_kubernetes_pod_container_port_name: "http",
        __meta_kubernetes_pod_name: "holdfast-0",
      };
      job.static_configs = [{ targets: [`127.0.0.1:${forwarded}`], labels }];
      writeFileSync(
        at("tls/prometheus.yaml"),
        stringify({ global: { scrape_interval: "5s" }, scrape_configs: [job] }),
      );

      const targets = await shell(`trap 'kill $(jobs -p)' EXIT
        kubectl exec holdfast-0 -- cat /tmp/monitor.token > tls/monitor.token
        kubectl port-forward holdfast-0 ${forwarded}:7400 > forward.log &
        until [ -s forward.log ]; do sleep 0.1; done
        prometheus --config.file tls/prometheus.yaml --storage.tsdb.path tsdb --web.listen-address 127.0.0.1:${web} &
        until curl -s 127.0.0.1:${web}/api/v1/targets | grep -E '"health":"(up|down)"'; do sleep 1; done`);

      expect(JSON.parse(targets).data.activeTargets).toMatchObject([
        { health: "up", lastError: "", labels: { instance: "holdfast-0" } },
      ]);
    });

    it("has run the manual's CronJob in every minute", () => finishCronJob("report"));
  });

  it("creates the secret that accompanies cert-manager's", async () => {
    await shell(command("cert-manager"));

    const { data } = await cluster.get<DataObject>("secret holdfast-keys");
    expect(Object.keys(data)).toEqual(["admin.hash", "sequencer.key"]);
  });

  it("restores the backup that the chart's CronJob took", async () => {
    const runJob = (key: string): Promise<string> => admin(`run job --once ${key} --timeout 3m -- echo ran`);
    await shell("kubectl delete pod -l holder --wait=false");
    await runJob("before");
    const spec = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } };
    await create({ apiVersion: "v1", kind: "PersistentVolumeClaim", metadata: { name: "backups" }, spec });
    await shell(`${command("Scheduled backups")}
      kubectl create job first --from=cronjob/holdfast-backup
      kubectl wait job first --for=condition=Complete --timeout=5m`);
    await runJob("after");

    await shell(commandsUnder("Restore a backup").join(""));

    expect([await runJob("before"), await runJob("after")]).toEqual(["", "ran\n"]);
  });

  it("stops all pods when it is uninstalled", async () => {
    await shell("helm uninstall holdfast");

    await poll(() => podsWith("app=holdfast")).toEqual([]);
  });

  it("installs from the registry without an image value", async () => {
    await shell("kubectl delete pvc -l app=holdfast --wait=false");
    await poll(() => shell("kubectl get pvc -l app=holdfast -o name")).toBe("");

    await install(`oci://${repository}/charts/holdfast --version ${version} --plain-http`);

    expect(await admin("run hello --timeout 2m -- printenv HOLDFAST_NODE_MEMORY_BYTES")).toBe(`${2 ** 30}\n`);
  });
});
