/**
 * An admin machine under systemd-nspawn, with the hosts 10.0.0.1 to 10.0.0.3 nested in it. All run real systemd
 * and sshd, and none has a route to the outside. Needs root, and the tree of image.sh in `SYSTEMD_IMAGE`.
 */
import { type ChildProcess, execFile, execFileSync, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { until } from "../../support/wait.ts";

const image = process.env["SYSTEMD_IMAGE"] ?? "";
const boot = ["systemd-nspawn", "--quiet", "--boot", "--keep-unit", "--register=no", "--resolv-conf=off"];

export const canBoot = process.geteuid?.() === 0 && existsSync(`${image}/built-by`);
export const hostNumbers = [1, 2, 3] as const;

/** Each host's data disk is mounted before anything is installed. 133 is the exit code of a reboot. */
const hostUnit = `[Service]
ExecStart=${boot.join(" ")} --network-bridge=br0 --bind=/srv/disk%i:/var/lib/holdfast/n%i -D /var/lib/machines/h%i
Delegate=yes
KillMode=mixed
RestartForceExitStatus=133
`;

export class Machines {
  /** Root's home directory on the admin machine. */
  readonly home: string;
  readonly #process: ChildProcess;

  constructor(directory: string) {
    const admin = join(directory, "admin");
    this.home = join(admin, "root");
    execFileSync("cp", ["-a", image, admin]);
    for (const number of hostNumbers) {
      const host = join(admin, `var/lib/machines/h${number}`);
      execFileSync("cp", ["-a", image, host]);
      const network = `[Match]\nName=host0\n[Network]\nAddress=10.0.0.${number}/24\nLinkLocalAddressing=no\n`;
      writeFileSync(join(host, "etc/systemd/network/10-test.network"), network);
      writeFileSync(join(host, "etc/machine-id"), `${randomBytes(16).toString("hex")}\n`);
      mkdirSync(join(admin, `srv/disk${number}/lost+found`), { recursive: true });
    }
    writeFileSync(join(admin, "etc/systemd/system/host@.service"), hostUnit);
    writeFileSync(join(this.home, ".variables"), "");
    const options = ["--private-network", "--link-journal=no", "--console=pipe", "-D", admin];
    this.#process = spawn("unshare", ["--mount", ...boot, ...options], {
      stdio: ["ignore", "ignore", "inherit"],
    });
  }

  async start(): Promise<void> {
    await until(() => succeeds(this.admin("systemctl is-active multi-user.target")));
    await this.admin(
      "ip link add br0 up type bridge; ip address add 10.0.0.100/24 dev br0; systemctl start host@{1,2,3}",
    );
    for (const number of hostNumbers) await until(() => succeeds(this.on(number, "true")));
  }

  /** Runs a script as root and returns its stdout. Exported variables carry over, so calls must not overlap. */
  async admin(script: string, input = ""): Promise<string> {
    const { pid } = this.#process;
    const [init = ""] = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").split(" ");
    // Earlier children of systemd-nspawn still share this machine's namespaces.
    if (readFileSync(`/proc/${init}/comm`, "utf8") !== "systemd\n")
      throw new Error("the machine has not booted");
    const session = `set -o pipefail; cd; . ./.variables\n${script}\nexport -p > ~/.variables`;
    const options = { env: { HOME: "/root", PATH: "/usr/sbin:/usr/bin" }, timeout: 240_000 };
    const running = promisify(execFile)(
      "nsenter",
      ["--all", "--target", init, "bash", "-ec", session],
      options,
    );
    running.child.stdin?.on("error", () => {}).end(input);
    return (await running).stdout;
  }

  on(number: number, script: string): Promise<string> {
    return this.admin(`ssh 10.0.0.${number} 'bash -o pipefail -ec "$(cat)"'`, script);
  }

  async stop(): Promise<void> {
    if (this.#process.kill("SIGTERM")) await once(this.#process, "exit");
  }
}

export function succeeds(result: Promise<unknown>): Promise<boolean> {
  return result.then(
    () => true,
    () => false,
  );
}
