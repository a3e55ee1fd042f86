/**
 * The life of a cluster on real systemd, with a data disk per host, following the manual's code blocks. It starts
 * on the previous release. Each test continues where the previous one ended.
 */
import { execFileSync } from "node:child_process";
import { mkdirSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { checkOut, hasCommit } from "../../compat/checkout.ts";
import { lastRelease as previous } from "../../compat/released/breaks.ts";
import { releaseFolder } from "../../e2e/packed.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { until } from "../../support/wait.ts";
import { archiveName, blocksOf } from "../runbooks.ts";
import { canBoot, hostNumbers, Machines, succeeds } from "./machines.ts";

describe.skipIf(!canBoot || !hasCommit(previous))("a cluster under systemd", () => {
  const temporary = temporaryDirectory();
  let machines: Machines;
  let fence: number;
  const admin = (script: string) => machines.admin(script);
  const on = (number: number, script: string) => machines.on(number, script);
  const property = async (number: number, name: string) =>
    (await on(number, `systemctl show holdfast@n${number} -P ${name}`)).trim();
  const programOn = async (number: number) =>
    on(number, `readlink /proc/${await property(number, "MainPID")}/exe`);

  async function follow(blocks: readonly string[], hosts: readonly number[] = hostNumbers): Promise<void> {
    for (const block of blocks) {
      if (block.startsWith("# on the admin machine")) await admin(block);
      else
        for (const number of block.startsWith("# on the first host") ? [1] : hosts) await on(number, block);
    }
  }

  async function awaitReady(): Promise<void> {
    for (const number of hostNumbers)
      await until(() => succeeds(admin(`curl -fs --cacert tls/ca.crt https://10.0.0.${number}:7400/readyz`)));
  }

  /** Makes the timer fire, by restarting it as if its host had been down for two days. */
  async function expectTimerWorks(): Promise<void> {
    const latest = () => on(1, "ls /var/lib/holdfast-backup/*.backup | tail -n 1");
    const before = await latest();
    await on(
      1,
      `systemctl is-active holdfast-backup.timer; systemctl is-enabled holdfast-backup.timer
      systemctl stop holdfast-backup.timer
      touch -d '2 days ago' /var/lib/systemd/timers/stamp-holdfast-backup.timer
      systemctl start holdfast-backup.timer`,
    );
    await expect.poll(latest).not.toBe(before);
    await expect.poll(() => on(1, "systemctl show holdfast-backup -P ActiveState")).toBe("inactive\n");
  }

  async function expectServing(): Promise<void> {
    await awaitReady();
    expect(JSON.parse(await admin("holdfast show kept -o json")).holders).toMatchObject([{ fence }]);
    await expectTimerWorks();
  }

  /** Unpacks a release's archive on the admin machine, under the name that the manual uses. */
  function unpack(release: string, folder: string): void {
    const file = readdirSync(release).find((name) => name.includes("-linux-")) ?? "";
    const to = join(machines.home, folder, archiveName);
    mkdirSync(to, { recursive: true });
    execFileSync("tar", ["-xzf", join(release, file), "-C", to, "--strip-components=1"]);
  }

  beforeAll(async () => {
    machines = new Machines(temporary.path);
    const checkout = checkOut(previous);
    execFileSync(process.execPath, ["release.mjs", "--no-java"], { cwd: checkout, stdio: "pipe" });
    unpack(join(checkout, "release"), "old");
    rmSync(checkout, { recursive: true });
    unpack(releaseFolder(temporary.path), "new");
    await machines.start();
  }, 600_000);

  afterAll(async () => {
    await machines?.stop();
    temporary.remove();
  });

  it("is installed from the previous release", async () => {
    await admin(`tar -I 'gzip -1' -cf ${archiveName}.tar.gz -C old ${archiveName}`);
    await on(
      1,
      String.raw`printf '[Timer]\nRandomizedDelaySec=0\nAccuracySec=1\n' | install -D -m 644 /dev/stdin /run/systemd/system/timer.d/now.conf`,
    );

    await follow(blocksOf("deploy-three-hosts.md", "## 2.", "## 3."));
    await awaitReady();
    await follow(blocksOf("deploy-three-hosts.md", "## 4.", "## 5."));
    await follow(blocksOf("backup-and-recovery.md", "## Scheduled"));
    fence = JSON.parse(await admin("holdfast acquire kept --as test --ttl 1h -o json")).fence;

    expect(fence).toBeGreaterThan(0);
    await expectServing();
  });

  it("upgrades one host, and rolls it back", async () => {
    await admin(`rm -r ${archiveName}; mv new/${archiveName} .
      for n in 1 2 3; do tar -c ${archiveName} | ssh 10.0.0.$n 'rm -r ${archiveName}; tar -x'; done`);
    const old = await programOn(1);

    await follow(blocksOf("rolling-upgrade.md", "# Rolling"), [1]);
    expect(await programOn(1)).not.toBe(old);
    await expectServing();
    await follow(blocksOf("rolling-upgrade.md", "## Rollback"));

    expect(await programOn(1)).toBe(old);
    await expectServing();
  });

  it("upgrades all hosts, and then undoes a rollback", async () => {
    await follow(blocksOf("rolling-upgrade.md", "# Rolling"));
    await expectServing();
    const upgraded = await programOn(1);

    await expect(on(1, "holdfast install --rollback")).rejects.toMatchObject({
      code: 78,
      stderr: expect.stringContaining("only until all members have been upgraded"),
    });

    expect(await programOn(1)).toBe(upgraded);
    await on(1, "holdfast install");
    await expectServing();
  });

  it("listens when a restart returns, and survives an immediate reload", async () => {
    await on(3, "systemctl restart holdfast@n3; curl -fsk https://10.0.0.3:7400/livez");
    await on(3, "systemctl restart holdfast@n3; systemctl reload holdfast@n3");

    await expectServing();
    expect([await property(3, "ActiveState"), await property(3, "NRestarts")]).toEqual(["active", "0"]);
  });

  it("reloads renewed certificates, and snapshots in its sandbox", async () => {
    const pid = await property(1, "MainPID");

    await follow(blocksOf("security.md", "## Renew"));
    await admin("holdfast cluster snapshot --endpoint https://10.0.0.1:7400");

    expect(await on(1, `grep ^Seccomp: /proc/${pid}/status`)).toBe("Seccomp:\t2\n");
  });

  it("fails a start with an invalid file, logs why as an error, and does not retry", async () => {
    await expect(
      on(2, "echo 'typo: 1' >> /etc/holdfast/cluster.yaml; systemctl restart holdfast@n2"),
    ).rejects.toThrow("failed");

    expect([await property(2, "ActiveState"), await property(2, "ExecMainStatus")]).toEqual(["failed", "78"]);
    await expect.poll(() => on(2, "journalctl -t holdfast -p err -o cat")).toMatch(/^\{.*typo/m);
    await on(2, "holdfast install --config cluster.yaml");
  });

  it("comes back after a crash and a reboot", async () => {
    await on(2, `kill -KILL ${await property(2, "MainPID")}`);
    await expect.poll(() => property(2, "NRestarts")).toBe("1");
    await awaitReady();
    await succeeds(on(3, "touch /run/before; systemctl reboot"));
    await until(() => succeeds(on(3, "[ ! -e /run/before ]")));

    await expectServing();
  });

  it("restores a backup onto the data disks, also from a pipe, but not a truncated one", async () => {
    await follow(blocksOf("backup-and-recovery.md", "## Backup"));
    await expectServing();
    const [stop = "", copy = "", restore = ""] = blocksOf("backup-and-recovery.md", "## Restore");
    await follow([stop, copy]);
    const files = () => on(3, "find /var/lib/holdfast /etc/holdfast -printf '%p %T@\\n'");
    const before = await files();

    await expect(on(3, "head -c -1 saved.backup | holdfast install --restore -")).rejects.toMatchObject({
      code: 73,
    });
    expect(await files()).toBe(before);
    const options = "--tokens keep --holders-are-gone";
    await follow([restore.replace("--tokens expire", options)], [1, 2]);
    await on(3, `gzip saved.backup; gzip -dc saved.backup.gz | holdfast install --restore - ${options}`);

    await awaitReady();
    await on(3, "test -e /var/lib/holdfast/n3/before-restore-1/identity.json");
    const next = await admin("holdfast run billing/a --token-file billing.token -- printenv HOLDFAST_FENCE");
    expect(Number(next)).toBeGreaterThan(fence);
    await expectTimerWorks();
  });

  it("replaces a member on an empty disk that belongs to root", async () => {
    await on(3, "cp -a /etc/holdfast /opt/holdfast-keys-20300107");
    await on(3, "holdfast uninstall --delete-data; chown root: /var/lib/holdfast/n3");
    expect(await on(3, "ls /opt")).toBe("holdfast-keys-20300107\n");
    expect(await on(3, "ls /var/lib/holdfast/n3")).toBe("lost+found\n");

    await on(3, `${archiveName}/bin/holdfast install --join`);
    await until(() => succeeds(admin("holdfast cluster replace n3")));

    await awaitReady();
  });

  it("is uninstalled, and loses its data, keys and backups only on request", async () => {
    const remains = () =>
      on(
        1,
        "find /opt /usr/bin /etc /var/lib -name 'holdfast*' -prune -print -o -name '*holdfast*' -print | sort",
      );
    await on(1, "touch /var/lib/holdfast-backup/other-20300101T000000.000Z.backup");
    const kept =
      "ls /var/lib/holdfast/n1/identity.json /etc/holdfast/tls/n1/node.key /var/lib/holdfast-backup/*";
    const before = await on(1, kept);

    await follow(blocksOf("deploy-three-hosts.md", "## Uninstall"), [1]);

    expect(await remains()).toBe("/etc/holdfast\n/var/lib/holdfast\n/var/lib/holdfast-backup\n");
    expect(await on(1, "systemctl list-units --all --no-legend 'holdfast*'")).toBe("");
    expect(await on(1, kept)).toBe(before);
    await expect(on(2, "holdfast uninstall")).rejects.toMatchObject({ code: 69 });

    const purge = `${archiveName}/bin/holdfast uninstall --force --delete-data --delete-keys --delete-backups`;
    for (const number of hostNumbers) await on(number, purge);

    expect(await on(1, "find /var/lib/holdfast* -type f -printf %f")).toBe(
      "other-20300101T000000.000Z.backup",
    );
    expect(await succeeds(on(2, "id holdfast || ls /etc/holdfast"))).toBe(false);
  });
});
