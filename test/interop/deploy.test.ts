/** Runs the commands from the deployment guide and its follow-up pages on several simulated hosts. */
import { execFileSync } from "node:child_process";
import { copyFileSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { copyClone } from "../e2e/packed.ts";
import { root } from "../support/root.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { canCreateHosts, Host } from "./hosts.ts";

const canRun = canCreateHosts && Reflect.get(process.config.variables, "node_shared") !== true;
if (!canRun) console.warn("The deployment guide is tested only as root, with a Node.js from nodejs.org.");

function blocksOf(page: string): readonly string[] {
  const text = readFileSync(join(root, "docs/operations", page), "utf8");
  return [...text.matchAll(/^```sh\n([^]*?)^```/gm)].map(([, block = ""]) =>
    block.replaceAll("linux-x64", `linux-${process.arch}`),
  );
}

describe.skipIf(!canRun)("a cluster deployed by following the manual", { timeout: 120_000 }, () => {
  const temporary = temporaryDirectory();
  const hosts = new Map<number, Host>();
  let admin: Host;

  function host(number: number): Host {
    const found = hosts.get(number);
    if (found === undefined) throw new Error(`there is no host ${number}`);
    return found;
  }

  /** Runs a code block on a host, with the ID and address that the page instructs the reader to set. */
  const runOn = (number: number, block: string): Promise<string> =>
    host(number).run(
      block.replace("ID=n1", `ID=n${number}`).replace("HOST=10.0.0.1", `HOST=10.0.0.${number}`),
    );

  /** Runs each code block on the host named in its first line. Returns the admin machine's output. */
  async function follow(blocks: readonly string[], members: readonly number[]): Promise<string> {
    let printed = "";
    for (const block of blocks) {
      if (block.startsWith("# on each host\n")) for (const number of members) await runOn(number, block);
      else printed += await admin.run(block);
    }
    return printed;
  }

  const fence = async (): Promise<number> =>
    Number(await admin.run("holdfast run billing/a --token-file billing.token -- printenv HOLDFAST_FENCE"));

  beforeAll(async () => {
    admin = await Host.start(temporary.path, "10.0.0.100");
    for (const number of [1, 2, 3, 4])
      hosts.set(number, await Host.start(temporary.path, `10.0.0.${number}`, admin));
    const clone = join(temporary.path, "clone");
    copyClone(clone);
    execFileSync("npm", ["run", "--silent", "release"], { cwd: clone, stdio: "pipe" });
    for (const name of readdirSync(join(clone, "release")))
      if (name.endsWith(".tar.gz")) copyFileSync(join(clone, "release", name), join(admin.home, name));
  }, 180_000);

  afterAll(async () => {
    await Promise.all([admin, ...hosts.values()].map((one) => one.powerOff()));
    temporary.remove();
  });

  it("serves a restricted user over TLS, and can be backed up without the admin token", async () => {
    const printed = await follow(blocksOf("deploy-three-hosts.md"), [1, 2, 3]);

    expect(printed).toContain("holding billing/close\n");
    expect(readdirSync(admin.home).filter((name) => name.endsWith(".backup"))).toHaveLength(1);
    for (const token of ["billing", "backup"])
      await expect(admin.run(`holdfast run other --token-file ${token}.token -- true`)).rejects.toMatchObject(
        {
          code: 77,
        },
      );
  });

  it("runs each node as the service user, with only that node's key and with JSON logs", async () => {
    for (const number of [1, 2, 3]) {
      expect(
        await runOn(number, "stat -c %U /proc/$(cat node.pid); find /etc/holdfast ~ -name '*.key' | sort"),
      ).toBe(`holdfast\n/etc/holdfast/tls/n${number}/node.key\n/etc/holdfast/tls/n${number}/sequencer.key\n`);
      for (const line of (await runOn(number, "cat journal")).trim().split("\n"))
        expect(JSON.parse(line)).toMatchObject({ node: `n${number}`, message: expect.any(String) });
    }
  });

  it("replaces a failed host", async () => {
    const [prepare = "", join4 = "", replace = ""] = blocksOf("membership.md");
    const [, install = ""] = blocksOf("deploy-three-hosts.md");
    await host(3).powerOff();

    await admin.run(prepare);
    await runOn(4, install + join4);
    await admin.run(replace);

    const { members } = JSON.parse(await admin.run("holdfast cluster status -o json"));
    expect(members.map(({ id }: { id: string }) => id)).toEqual(["n1", "n2", "n4"]);
  });

  it("keeps a lock held throughout a rolling upgrade", async () => {
    await admin.run("holdfast acquire kept --as test --ttl 10m");

    await follow(blocksOf("rolling-upgrade.md"), [1, 2, 4]);

    expect(JSON.parse(await admin.run("holdfast show kept -o json"))).toMatchObject({ state: "held" });
  });

  it("restores a backup with its access tokens, and then issues higher fencing tokens", async () => {
    const [backUp = "", restore = ""] = blocksOf("backup-and-recovery.md");
    await admin.run(backUp);
    const before = await fence();
    for (const number of [1, 2, 4]) {
      await admin.run(`scp -r cluster.yaml monday.backup root@10.0.0.${number}:`);
      await runOn(number, "systemctl stop holdfast@$ID");
    }

    await follow([restore], [1, 2, 4]);

    expect(await fence()).toBeGreaterThan(before + 2 ** 31);
  });
});
