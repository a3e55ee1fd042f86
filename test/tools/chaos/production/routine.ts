/** Routine events, each done as the manual says. None may cost a lock. */
import { rm } from "node:fs/promises";
import { present } from "../../../../src/base/assert.ts";
import { pause } from "../../../support/wait.ts";
import { type Build, type Member, startLimitMs } from "../members.ts";
import { shuffled } from "../schedule.ts";
import type { ScheduledEvent } from "./events.ts";
import { jwtLifetimeMs } from "./issuer.ts";
import { deployBridge, publishCa, type Site } from "./site.ts";
import { within } from "./workspace.ts";

export async function checkReady({ members }: Site): Promise<void> {
  const unready = await members.unready(startLimitMs);
  if (unready.length > 0) throw new Error(`not ready: ${unready.map(({ id }) => id).join(", ")}`);
}

export async function restartWith(site: Site, member: Member, build: Build): Promise<void> {
  if (!(await member.terminate())) throw new Error(`${member.id} ignored SIGTERM`);
  member.build = build;
  member.start();
  await checkReady(site);
}

export const upgradeNodes: ScheduledEvent = {
  name: "upgrade-nodes",
  impact: "none",
  async run({ site }, random) {
    for (const member of shuffled(site.members.all, random)) {
      await restartWith(site, member, site.candidate.server);
      await pause(random.between(2_000, 4_000));
    }
  },
};

/** The other replicas keep the previous release until a deploy. */
export const upgradeClients: ScheduledEvent = {
  name: "upgrade-clients",
  impact: "none",
  async run({ site, replicas }) {
    const upgrades = replicas
      .filter(({ isApplication, options }) => isApplication && options.isLongLived)
      .map(async (replica) => {
        await replica.stop({ isDrained: false });
        replica.start(site.candidate);
      });
    for (const address of site.bridges.keys()) {
      await deployBridge(site, address, site.candidate);
      await pause(1_000);
    }
    await Promise.all(upgrades);
  },
};

export const deploy: ScheduledEvent = {
  name: "deploy",
  impact: "none",
  async run({ site, replicas }, random) {
    const deploys = replicas
      .filter(({ options }) => !options.isLongLived)
      .map(async (replica) => {
        await pause(random.between(0, 3_000));
        const stopped = replica.stop({ isDrained: false });
        // The new process starts while the old one drains. Some deploys are rollbacks.
        replica.start(random.pick([site.candidate, site.previous]));
        await stopped;
      });
    await Promise.all(deploys);
  },
};

export const restartBridge: ScheduledEvent = {
  name: "restart-bridge",
  impact: "none",
  async run({ site, ledger }) {
    const address = present([...site.bridges.keys()][0], "a bridge");
    // A bridge that starts during an outage exits, and its service manager starts it again.
    while (!(await deployBridge(site, address, site.candidate)))
      if (!ledger.allows("outages", Date.now())) throw new Error("the bridge did not start; see bridges.log");
  },
};

export const reloadNginx: ScheduledEvent = {
  name: "reload-nginx",
  impact: "none",
  run: async ({ site }) => void site.nginx.child.kill("SIGHUP"),
};

export const backUp: ScheduledEvent = {
  name: "backup",
  impact: "none",
  async run({ site: { admin, workspace } }) {
    await admin(
      "cluster",
      "backup",
      workspace.directory,
      "--keep",
      "2",
      "--token-file",
      workspace.path("backup.token"),
    );
  },
};

export const renewCertificates: ScheduledEvent = {
  name: "renew-certificates",
  impact: "none",
  run: ({ site }) => site.longLived.command("cert", "--renew"),
};

export const rotateCa: ScheduledEvent = {
  name: "rotate-ca",
  impact: "none",
  async run({ site }) {
    for (let round = 0; round < 3; round++) {
      await site.longLived.command("cert", "--rotate");
      publishCa(site.workspace);
      // Nodes reread their folder every ten seconds.
      if (round < 2) await pause(12_000);
    }
  },
};

export const rotateIssuerKey: ScheduledEvent = {
  name: "rotate-issuer-key",
  // A new process has no earlier JWT, and nodes fetch keys at most every ten seconds.
  impact: "timeouts",
  async run({ site }) {
    site.issuer.rotate();
    // The next rotation withdraws the old key.
    await pause(jwtLifetimeMs);
  },
};

export const replaceMember: ScheduledEvent = {
  name: "replace-member",
  impact: "timeouts",
  async run({ site: { members, longLived, admin } }, random) {
    const member = random.pick(members.all.filter((one) => one !== longLived));
    await member.kill();
    await rm(member.node.dataPath, { recursive: true });
    await member.init("--join");
    member.start();
    await within(30_000, async () => (await (await members.currentLeader())?.view())?.joining?.length);
    await admin("cluster", "replace", member.id);
    return member.id;
  },
};
