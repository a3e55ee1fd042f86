/**
 * Runs the commands from the deployment guide and its follow-up pages on several simulated hosts. The tests share
 * one cluster, and each continues where the previous one ended.
 */
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { releaseFolder } from "../e2e/packed.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { canCreateHosts, Host } from "./hosts.ts";
import { archiveName as archive, blocksOf } from "./runbooks.ts";

const canRun = canCreateHosts && Reflect.get(process.config.variables, "node_shared") !== true;
if (!canRun) console.warn("The deployment guide is tested only as root, with a Node.js from nodejs.org.");

/** Counts the commands that an operator types for three hosts. Chained commands and loops are not allowed. */
function countCommands(blocks: readonly string[]): number {
  return blocks.reduce((count, block) => {
    const [place, ...lines] = block
      .replace(/<<'END'[^]*?^END$/m, "")
      .replace(/'.*'/g, "")
      .trim()
      .split("\n");
    expect(lines.filter((line) => /[;&|]/.test(line))).toEqual([]);
    return count + lines.length * (place === "# on each host" ? 3 : 1);
  }, 0);
}

describe.skipIf(!canRun)("a cluster deployed by following the manual", { timeout: 180_000 }, () => {
  const temporary = temporaryDirectory();
  const hosts = new Map<number, Host>();
  const install = `${archive}/bin/holdfast install`;
  let admin: Host;

  function host(number: number): Host {
    const found = hosts.get(number);
    if (found === undefined) throw new Error(`there is no host ${number}`);
    return found;
  }

  /** Runs each code block on the hosts that its first line names. Returns stdout and stderr. */
  async function follow(blocks: readonly string[], members: readonly number[] = [1, 2, 3]): Promise<string> {
    const places: Readonly<Record<string, readonly Host[]>> = {
      "# on the admin machine": [admin],
      "# on each host": members.map(host),
      "# on the first host": [host(1)],
      "# on the new host": [host(4)],
    };
    let printed = "";
    for (const block of blocks) {
      const place = places[block.slice(0, block.indexOf("\n"))];
      if (place === undefined) throw new Error(`the block names no host:\n${block}`);
      // The node that responds may learn of the first leader later than the node that was installed last.
      if (block.includes("holdfast cluster status")) for (const number of members) await awaitReady(number);
      for (const one of place) printed += await one.run(`exec 2>&1\n${block}`);
    }
    return printed;
  }

  const fence = async (): Promise<number> =>
    Number(await admin.run("holdfast run billing/a --token-file billing.token -- printenv HOLDFAST_FENCE"));
  /** Waits for a leader, because the command exits with 69 during an election. */
  const status = async () =>
    JSON.parse(
      await admin.run(
        'until json=$(holdfast cluster status -o json); do [ $? = 69 ] || exit 1; done; printf %s "$json"',
      ),
    );
  const awaitReady = (number: number): Promise<string> =>
    admin.run(`until curl -fs --cacert tls/ca.crt https://10.0.0.${number}:7400/readyz; do sleep 0.1; done`);
  const pidOn = (number: number): Promise<string> => host(number).run("cat /var/lib/systemctl/*.pid");
  /** Lists everything that the installer may touch, except the data of a running node. */
  const filesOn = (number: number): Promise<string> =>
    host(number).run(
      "find ~ /opt/holdfast* /etc/holdfast /etc/systemd/system /etc/passwd /usr/bin/holdfast /var/lib/holdfast -path '/var/lib/holdfast/*' -prune -print -o -printf '%p %T@\\n' 2> /dev/null | sort",
    );

  /** Expects the command to fail without changing any file. */
  async function expectRejected(
    number: number,
    command: string,
    code: number,
    message: string,
  ): Promise<void> {
    const before = await filesOn(number);
    await expect(host(number).run(command)).rejects.toMatchObject({
      code,
      stderr: expect.stringContaining(message),
    });
    expect(await filesOn(number)).toBe(before);
  }

  beforeAll(async () => {
    admin = await Host.start(temporary.path, "10.0.0.100");
    for (const number of [1, 2, 3, 4, 5, 6, 7])
      hosts.set(number, await Host.start(temporary.path, `10.0.0.${number}`, admin));
    const file = `${archive}.tar.gz`;
    copyFileSync(join(releaseFolder(temporary.path), file), join(admin.home, file));
  }, 180_000);

  afterAll(async () => {
    await Promise.all([admin, ...hosts.values()].map((one) => one.powerOff()));
    temporary.remove();
  }, 60_000);

  it("runs on three secured hosts after at most 15 commands, and serves a restricted user", async () => {
    const blocks = blocksOf("deploy-three-hosts.md", "## 2.", "## 3.", "## 4.");

    const deployed = await follow(blocks);
    const used = await follow(blocksOf("deploy-three-hosts.md", "## 5."));

    expect(countCommands(blocks)).toBeLessThanOrEqual(15);
    expect(deployed).toContain("The cluster bootstraps once n2, n3 are installed");
    expect(deployed).toContain("n3 is ready.");
    expect(used).toContain("holding billing/close\n");
    await expect(admin.run("holdfast run other --token-file billing.token -- true")).rejects.toMatchObject({
      code: 77,
    });
  });

  it("runs each node as the service user, with only that node's key and with JSON logs", async () => {
    for (const number of [1, 2, 3]) {
      const pid = Number(await pidOn(number));
      const found = await host(number).run(
        `stat -c %U /proc/${pid}; find /etc/holdfast ~ -name '*.key' | sort`,
      );
      const log = await host(number).run("cat /var/lib/systemctl/*.log");

      expect(found).toBe(
        `holdfast\n/etc/holdfast/tls/n${number}/node.key\n/etc/holdfast/tls/n${number}/sequencer.key\n`,
      );
      for (const line of log.trim().split("\n"))
        expect(JSON.parse(line)).toMatchObject({ node: `n${number}`, message: expect.any(String) });
    }
  });

  it("is not changed by a second installation", async () => {
    const before = [await filesOn(1), await pidOn(1)];

    const printed = await host(1).run(`${install} --config cluster.yaml`);

    expect(printed).toContain("nothing was changed");
    expect([await filesOn(1), await pidOn(1)]).toEqual(before);
  });

  it("keeps a lock held throughout a rolling upgrade", async () => {
    await admin.run(`holdfast acquire kept --as test --ttl 10m; echo new build >> ${archive}/README.md`);
    for (const number of [1, 2, 3]) await admin.run(`scp -r ${archive} root@10.0.0.${number}:`);

    const printed = await follow(blocksOf("rolling-upgrade.md", "# Rolling"));

    expect(printed.match(/n\d is ready/g)).toHaveLength(3);
    expect(JSON.parse(await admin.run("holdfast show kept -o json"))).toMatchObject({ state: "held" });
    const running = `$(dirname $(readlink /proc/${Number(await pidOn(1))}/exe))`;
    expect(await host(1).run(`tail -n 1 ${running}/../README.md`)).toBe("new build\n");
  });

  it("restarts a node whose reconfiguration was interrupted", async () => {
    const before = await pidOn(1);
    // A directory in place of the unit's temporary file makes the step after the cluster file fail.
    const unit = "/etc/systemd/system/holdfast@.service";
    await host(1).run(`echo '# edited' | tee -a cluster.yaml ${unit}; mkdir ${unit}.tmp`);
    await expect(host(1).run("holdfast install --config cluster.yaml")).rejects.toMatchObject({ code: 73 });
    await host(1).run(`rmdir ${unit}.tmp; cp ${archive}/docs/deploy/systemd/holdfast@.service ${unit}`);

    const { steps } = JSON.parse(await host(1).run("holdfast install --config cluster.yaml -o json"));

    expect(steps).toEqual(["restart holdfast@n1"]);
    expect(await pidOn(1)).not.toBe(before);
    await admin.run("scp cluster.yaml root@10.0.0.1:");
    await host(1).run("holdfast install --config cluster.yaml");
  });

  it("rotates its CA without a restart", async () => {
    const before = await Promise.all([1, 2, 3].map(pidOn));
    await admin.run("cp tls/ca.crt old-ca.crt");
    const round = blocksOf("security.md", "## Renew").map((block) =>
      block.replace("holdfast cert", "$& --rotate"),
    );

    for (const step of [1, 2, 3]) {
      expect(await follow(round)).toContain(`Step ${step} of 3`);
      expect(await fence()).toBeGreaterThan(0);
    }

    expect(await Promise.all([1, 2, 3].map(pidOn))).toEqual(before);
    await expect(admin.run("holdfast cluster status --ca old-ca.crt --timeout 5s")).rejects.toMatchObject({
      stderr: expect.stringContaining("certificate"),
    });
  });

  it("is backed up by the timer's service, which keeps the configured number of files", async () => {
    const { clusterId } = await status();
    await expectRejected(1, "holdfast install --backups", 64, "need a token");
    await expectRejected(1, "holdfast install --backups /etc", 64, "/etc does not contain a token");

    await follow(blocksOf("backup-and-recovery.md", "## Backup", "## Scheduled"));
    await host(1).run(`echo KEEP=2 > /etc/holdfast/backup.local.env
      systemctl is-enabled holdfast-backup.timer
      systemctl start holdfast-backup.service
      systemctl start holdfast-backup.service`);

    expect(await host(1).run("stat -c %U:%a /var/lib/holdfast-backup/*")).toBe("holdfast:600\n".repeat(2));
    expect(await host(1).run("cat /var/lib/systemctl/holdfast-backup.service.log")).toContain(clusterId);
    expect(await host(1).run("holdfast install --backups backup.token")).toContain("nothing was changed");
  });

  it("reports a backup token that lacks the role, on every attempt", async () => {
    await admin.run("scp billing.token root@10.0.0.1:");
    const attempt = (): Promise<string> => host(1).run("holdfast install --backups billing.token");
    const failure = {
      code: 73,
      stderr: expect.stringContaining("could not run systemctl start holdfast-backup"),
    };

    await expect(attempt()).rejects.toMatchObject(failure);
    await expect(attempt()).rejects.toMatchObject(failure);
  });

  it("is backed up through a follower by a host that cannot reach the leader", async () => {
    const leader = Number((await status()).leader.slice(1));
    const follower = leader === 1 ? 2 : 1;
    await awaitReady(follower);
    await admin.run(`ip route add unreachable 10.0.0.${leader}`);

    const printed = await admin
      .run(`holdfast cluster backup follower.backup --endpoint https://10.0.0.${follower}:7400 2>&1`)
      .finally(() => admin.run(`ip route delete unreachable 10.0.0.${leader}`));

    expect(printed).not.toContain("may lack the latest writes");
    expect(printed).toContain("wrote and verified follower.backup");
  });

  it("rejects a restore while any old node is running", async () => {
    await host(1).run('cp "$(ls /var/lib/holdfast-backup/* | tail -n 1)" saved.backup');

    await expectRejected(
      1,
      "holdfast install --restore saved.backup --tokens keep",
      78,
      "still running on n1, n2, n3",
    );
  });

  it("restores the timer's backup, revives no secret unasked, and issues higher fencing tokens", async () => {
    await admin.run("scp root@10.0.0.1:saved.backup .");
    const before = await fence();
    await admin.run("holdfast token set billing --new-secret --now --to rotated.token");

    const [stop = "", copy = "", restore = "", ...afterward] = blocksOf(
      "backup-and-recovery.md",
      "## Restore",
    );

    const printed = await follow([stop, copy, restore]);
    for (const number of [1, 2, 3]) await awaitReady(number);
    await follow(afterward);

    expect(printed).toContain("These tokens are restored as expired: billing, daily-backup.");
    await expect(fence()).rejects.toMatchObject({ code: 77 });
    await admin.run("holdfast token set billing --expires 0");
    expect(await fence()).toBeGreaterThan(before);
    await expect(admin.run("holdfast whoami --token-file rotated.token")).rejects.toMatchObject({ code: 77 });
    expect(await host(2).run("holdfast install --restore saved.backup --tokens expire")).toContain(
      "nothing was changed",
    );
  }, 300_000);

  it("rejects a restart that would interrupt the quorum", async () => {
    await host(3).powerOff();
    await fence();
    await host(2).run("echo '# edited' >> cluster.yaml");

    await expectRejected(
      2,
      "holdfast install --config cluster.yaml",
      69,
      "would interrupt the quorum (not ready: n3)",
    );
  });

  it("replaces a failed host, after a dry run that changes nothing", async () => {
    const [prepare = "", ...rest] = blocksOf("membership.md", "## Replace");
    await follow([prepare]);
    await expectRejected(4, `${install} --config cluster.yaml`, 78, "Pass --join");
    const before = await filesOn(4);

    const planned = await host(4).run(`${install} --config cluster.yaml --join --dry-run`);
    expect(await filesOn(4)).toBe(before);
    // A strict umask must not lock the service user out.
    const printed = await follow(rest.map((block) => block.replace("\n", "\numask 077\n")));

    expect(planned).toContain("would create user holdfast\n");
    expect(printed).toContain(planned.replaceAll("would ", ""));
    expect(printed).toContain("holdfast cluster replace OLD --by n4");
    expect((await status()).members.map(({ id }: { id: string }) => id)).toEqual(["n1", "n2", "n4"]);
  });

  it("recovers from a lost quorum in at most 15 commands, and keeps the old data", async () => {
    await admin.run("holdfast semaphore set latest --capacity 7");
    const before = await fence();
    await Promise.all([host(2).powerOff(), host(4).powerOff()]);
    // The previous test replaced n3 with n4. An earlier one has covered the wait and expired tokens.
    const blocks = blocksOf("backup-and-recovery.md", "## Permanent").map((block) =>
      block
        .replace("10.0.0.3", "10.0.0.4")
        .replace("tls/n3", "tls/n4")
        .replace("--tokens expire", "--tokens keep --holders-are-gone"),
    );

    await follow(blocks, [1, 5, 6]);

    expect(countCommands(blocks)).toBeLessThanOrEqual(15);
    expect(await fence()).toBeGreaterThan(before);
    expect(JSON.parse(await admin.run("holdfast semaphore show latest -o json"))).toMatchObject({
      capacity: 7,
    });
    expect(await host(1).run("cd /var/lib/holdfast; dirname */identity.json | sort")).toBe(
      "n1\nn1.before-restore-1\nn1.before-restore-2\n",
    );
    expect(await host(1).run("cat /etc/holdfast/backup.env")).toContain("https://10.0.0.6:7400");
  });

  it("can be set up by the manual steps, and then be taken over by the installer", async () => {
    await admin.run(`mkdir single; cd single
      echo '{ clusterName: single, members: [{ id: n1, http: 10.0.0.7:7400, peer: 10.0.0.7:7410 }], security: { tls: tls } }' > cluster.yaml
      holdfast cert --config cluster.yaml
      scp -r ../${archive} cluster.yaml tls/n1 root@10.0.0.7:`);
    const single =
      "--endpoint https://10.0.0.7:7400 --ca single/tls/ca.crt --token-file single/tls/admin.token --timeout 50s";

    const printed = await follow(blocksOf("deploy-three-hosts.md", "## Manual"), [7]);
    await admin.run(`holdfast semaphore set manual --capacity 2 ${single}`);
    await host(7).run(install);

    expect(printed).toContain("Start it with:\n  systemctl enable --now holdfast@n1");
    expect(JSON.parse(await admin.run(`holdfast semaphore show manual -o json ${single}`))).toMatchObject({
      capacity: 2,
    });
  });

  it("rejects data of another cluster, and reports a node that does not start", async () => {
    await host(7).run("sed 's/single/other/; s/tls: tls/open: true/' cluster.yaml > other.yaml");
    await expectRejected(7, "holdfast install --config other.yaml", 73, "belongs to n1 of cluster single");
    await host(7).run("systemctl stop holdfast@n1; rm /var/lib/holdfast/n1/anchor");

    await expect(host(7).run("holdfast install")).rejects.toMatchObject({
      code: 69,
      stderr: expect.stringContaining("holdfast@n1 exited during startup"),
    });
  });
});
