/**
 * Simulates Linux hosts on a private network (10.0.0.0/24) using namespaces. Each host has its own processes,
 * users, /etc, /opt, /usr/bin and /var/lib, so installation commands run unchanged and never touch this
 * machine. Needs root. `scp` and `systemctl` are stand-ins, because the hosts run neither sshd nor systemd.
 */
import { type ChildProcess, execFile, execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { find } from "./programs.ts";

const namespaces = ["--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"];

export const canCreateHosts =
  find("ip") !== undefined && spawnSync("unshare", [...namespaces, "true"]).status === 0;

const systemctl = readFileSync(new URL("./systemctl.sh", import.meta.url), "utf8");

/** `scp`, for paths relative to root's home directory. */
const scp = String.raw`#!/bin/bash
words=()
for word; do words+=("$(echo "$word" | sed -E "s#^root@([^:]+):#$HOME/../../\1/home/#")"); done
exec cp "${"$"}{words[@]}"
`;

/** A host's init process (PID 1). It reaps orphans, and exits when the test closes its stdin. */
const init = `
  for folder in /etc /opt /usr/bin /var/lib; do
    mkdir -p "upper$folder" "work$folder"
    mount -t overlay overlay -o "lowerdir=$folder,upperdir=$PWD/upper$folder,workdir=$PWD/work$folder" $folder
  done
  ip link set lo up
  echo ready
  cat <&0 & wait`;

export class Host {
  readonly home: string;
  readonly #folder: string;
  readonly #process: ChildProcess;

  private constructor(folder: string) {
    this.#folder = folder;
    this.home = join(folder, "home");
    mkdirSync(this.home, { recursive: true, mode: 0o700 });
    mkdirSync(join(folder, "bin"));
    for (const [name, script] of Object.entries({ scp, systemctl }))
      writeFileSync(join(folder, "bin", name), script, { mode: 0o755 });
    writeFileSync(join(folder, "variables"), "");
    this.#process = spawn("unshare", [...namespaces, "bash", "-ec", init], {
      cwd: folder,
      stdio: ["pipe", "pipe", "inherit"],
    });
  }

  /** The network bridge is created on the first host. Pass that host as `first` when starting the others. */
  static async start(directory: string, address: string, first?: Host): Promise<Host> {
    const host = new Host(join(directory, address));
    const { stdout } = host.#process;
    if (stdout !== null) await once(stdout, "data");
    if (first === undefined) host.#ip("link add eth0 type bridge");
    else {
      const port = `port${address.split(".").at(-1)}`;
      first.#ip(`link add ${port} type veth peer name eth0 netns ${host.#process.pid}`);
      first.#ip(`link set ${port} master eth0 up`);
    }
    host.#ip(`address add ${address}/24 dev eth0`);
    host.#ip("link set eth0 up");
    return host;
  }

  /** The flags that make `nsenter` run a program on this host. */
  get namespaceFlags(): readonly string[] {
    const own = `/proc/${this.#process.pid}/ns`;
    return [`--mount=${own}/mnt`, `--net=${own}/net`, `--pid=${own}/pid_for_children`];
  }

  /** Runs a script as root and returns its stdout. Variables carry over to the next call, as in one shell. */
  async run(script: string): Promise<string> {
    const variables = join(this.#folder, "variables");
    const session = `cd; . ${variables}; set -a\n${script}\nexport -p > ${variables}`;
    const env = { HOME: this.home, PATH: `${join(this.#folder, "bin")}:/usr/sbin:/usr/bin:/sbin:/bin` };
    const words = [...this.namespaceFlags, "bash", "-ec", session];
    try {
      return (await promisify(execFile)("nsenter", words, { env, timeout: 150_000 })).stdout;
    } catch (error) {
      const failure = error as Error & { readonly stdout: string };
      throw Object.assign(failure, { message: failure.message + failure.stdout });
    }
  }

  /** Kills all of the host's processes. */
  async powerOff(): Promise<void> {
    if (this.#process.kill("SIGKILL")) await once(this.#process, "exit");
  }

  #ip(command: string): void {
    const network = `--net=/proc/${this.#process.pid}/ns/net`;
    execFileSync("nsenter", [network, find("ip") ?? "ip", ...command.split(" ")]);
  }
}
