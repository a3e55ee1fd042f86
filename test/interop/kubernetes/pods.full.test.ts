/**
 * Follows one release through its life under Kubernetes' real controllers, with the manual's commands. Local
 * processes are the pods. Each test continues from the one before.
 */
import { X509Certificate } from "node:crypto";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { endAll, type RunningProcess, startFile } from "../../cli/process.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { until } from "../../support/wait.ts";
import { canCreateHosts } from "../hosts.ts";
import {
  ControlPlane,
  chart,
  commandsUnder,
  extractReleasedChart,
  hasControlPlane,
  hasReleasedChart,
} from "./control-plane.ts";
import { Kubelet, members } from "./kubelet.ts";
import type { DataObject, Pod } from "./objects.ts";

describe.skipIf(!hasControlPlane || !canCreateHosts || !hasReleasedChart)("a release of chart 0.3.0", () => {
  const temporary = temporaryDirectory();
  const at = (name: string): string => join(temporary.path, name);
  let plane: ControlPlane;
  let kubelet: Kubelet;
  let holder: RunningProcess;

  const upgrade = (settings: string): Promise<string> =>
    plane.shell(`helm upgrade holdfast ${chart} --reuse-values --set ${settings}`);
  const rollout = (): Promise<string> => plane.shell("kubectl rollout status statefulset holdfast");
  const uids = (): readonly (string | undefined)[] =>
    members.map((id) => kubelet.pods.get(id)?.pod.metadata.uid);
  const readyPods = (count: number): Promise<string> =>
    plane.shell(
      `kubectl wait statefulset holdfast --for=jsonpath={.status.readyReplicas}=${count} --timeout=5m`,
    );

  function startClient(script: string): RunningProcess {
    return startFile("nsenter", [...kubelet.clientHost.namespaceFlags, "sh", "-c", script], {
      environment: {
        ...plane.environment,
        HOLDFAST_ENDPOINTS: members.map((id) => `https://${id}.holdfast:7400`).join(","),
        HOLDFAST_CA: at("tls/ca.crt"),
        HOLDFAST_TOKEN_FILE: at("tls/admin.token"),
      },
    });
  }

  async function client(script: string): Promise<string> {
    const result = await startClient(script).ended;
    expect(result).toMatchObject({ code: 0 });
    return result.stdout;
  }

  async function breakPod(id: string): Promise<void> {
    kubelet.broken.add(id);
    await kubelet.pods.get(id)?.signal("KILL");
    await readyPods(2);
  }

  async function expectHeld(): Promise<void> {
    expect(JSON.parse(await client("holdfast show kept -o json --timeout 1m"))).toMatchObject({
      state: "held",
    });
    expect(holder.child.exitCode, holder.stderr()).toBeNull();
  }

  beforeAll(async () => {
    plane = new ControlPlane(temporary.path);
    await plane.startApiServer();
    plane.startControllers();
    kubelet = await Kubelet.start(plane);
    extractReleasedChart(at("released"));
    await plane.shell("helm install holdfast ./released");
    await plane.shell(commandsUnder("Kubernetes")[1] ?? "false");
    await rollout();
    holder = startClient("exec holdfast run kept --ttl 1m --timeout 1m -- sh -c 'echo held; exec cat'");
    await holder.waitForOutput("stdout", /held/);
  }, 600_000);

  afterAll(async () => {
    await kubelet?.stop();
    await endAll();
    temporary.remove();
  });

  it("rejects the upgrade while a pod is down", async () => {
    await breakPod("holdfast-0");

    await expect(upgrade("minReadySeconds=0")).rejects.toThrow("Only 2 of 3 pods are ready");

    kubelet.broken.clear();
    await readyPods(3);
  });

  it("upgrades in place, and the holder keeps its lock", async () => {
    const before = uids();

    await upgrade("minReadySeconds=0");
    await rollout();

    expect(uids().filter((uid) => before.includes(uid))).toEqual([]);
    await expectHeld();
  });

  it.skipIf(!existsSync("/proc/net/if_inet6"))("listens on IPv6 too", async () => {
    const probe = "kubectl exec holdfast-0 -- curl -fsk 'https://[::1]:7400/livez'";

    expect(JSON.parse(await plane.shell(probe))).toEqual({ status: "ok" });
  });

  it("waits with a rollout while a pod is down, and resumes when it is back", async () => {
    await breakPod("holdfast-0");
    const before = uids();
    const highest = kubelet.pods.get("holdfast-2");

    await upgrade("config.node.connections=5000");
    await until(() => highest?.hook !== undefined);
    // This needs a quorum throughout, and lasts longer than the hook would wait for an unready node.
    await client("holdfast run other --ttl 15s --timeout 1m -- sleep 30");

    expect((await plane.get<Pod>("pod holdfast-2")).metadata.deletionTimestamp).toBeDefined();
    expect([highest?.isRunning, highest?.hook?.child.exitCode, uids()]).toEqual([true, null, before]);
    await expectHeld();

    kubelet.broken.clear();
    await rollout();

    expect(await highest?.hook?.ended).toMatchObject({ code: 0, stderr: "" });
    expect(uids().filter((uid) => before.includes(uid))).toEqual([]);
    await expectHeld();
  });

  it("serves renewed certificates without a restart", async () => {
    const processes = (): readonly unknown[] => members.map((id) => kubelet.pods.get(id)?.process?.pid);
    const before = processes();

    await plane.shell(
      `holdfast cert --config cluster.yaml --to tls --renew\n${commandsUnder("Kubernetes")[1]}`,
    );

    for (const id of members) {
      const { serialNumber } = new X509Certificate(readFileSync(at(`tls/${id}/node.crt`)));
      const served = `openssl s_client -connect ${id}.holdfast:7400 < /dev/null | openssl x509 -noout -serial`;
      await until(async () => (await client(served)).includes(serialNumber));
    }
    expect(processes()).toEqual(before);
  });

  it("creates the secret that accompanies cert-manager's", async () => {
    await plane.shell(commandsUnder("cert-manager").join(""));

    const { data } = await plane.get<DataObject>("secret holdfast-keys");
    expect(Object.keys(data)).toEqual(["admin.hash", "sequencer.key"]);
  });

  it("restores the backup that the CronJob took", async () => {
    holder.child.stdin?.end();
    expect(await holder.ended).toMatchObject({ code: 0 });
    const runJob = (key: string): Promise<string> =>
      client(`holdfast run job --once ${key} --timeout 1m -- echo ran`);
    await runJob("before");
    await plane.shell(commandsUnder("Scheduled backups").join(""));
    await plane.shell(`
      kubectl create job first --from=cronjob/holdfast-backup
      kubectl wait job first --for=condition=Complete --timeout=5m`);
    expect(readdirSync(at("claims/backups"))).toHaveLength(1);
    await runJob("after");

    await plane.shell(commandsUnder("Restore a backup").join(""));

    expect([await runJob("before"), await runJob("after")]).toEqual(["", "ran\n"]);
  });

  it("stops the last pod when no quorum is left to protect", async () => {
    await breakPod("holdfast-0");
    kubelet.broken.add("holdfast-1");
    await kubelet.pods.get("holdfast-1")?.signal("KILL");
    const last = kubelet.pods.get("holdfast-2");

    await plane.shell("helm uninstall holdfast");
    await until(() => kubelet.pods.get("holdfast-2") === undefined);

    expect(await last?.hook?.ended).toMatchObject({ code: 0 });
    expect(await last?.process?.ended).toMatchObject({ code: 0 });
  });
});
