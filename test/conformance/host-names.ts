/** Gives a driver its own `/etc/hosts`, in a mount namespace, so that names can move or stop resolving. */
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { DriverCommand } from "./driver.ts";
import { hostNameOf } from "./proxy.ts";

const files = ["hosts", "nsswitch.conf"];

export const canReplaceHosts =
  spawnSync("unshare", ["--mount", "mount", "--bind", "/etc/hosts", "/etc/nsswitch.conf"]).status === 0;

export class HostNames {
  readonly #folder = mkdtempSync(join(tmpdir(), "holdfast-hosts-"));

  constructor(addresses: readonly string[]) {
    // Without `dns`, no lookup leaves the machine.
    writeFileSync(join(this.#folder, "nsswitch.conf"), "passwd: files\nhosts: files\n");
    this.resolveTo(addresses);
  }

  /** Makes the names of all nodes resolve to these addresses. */
  resolveTo(addresses: readonly string[]): void {
    const names = [0, 1, 2].flatMap((index) => [hostNameOf(index), `${hostNameOf(index)}.`]).join(" ");
    this.define(addresses.map((address) => [address, names]));
  }

  /** Replaces all entries. A name with several addresses resolves to them in this order. */
  define(entries: readonly (readonly [address: string, names: string])[]): void {
    const lines = ["127.0.0.1 localhost", ...entries.map((entry) => entry.join(" "))];
    writeFileSync(join(this.#folder, "hosts"), `${lines.join("\n")}\n`);
  }

  wrap({ command, environment }: DriverCommand): DriverCommand {
    const mounts = files.map((file) => `mount --bind "$HOSTS_FOLDER/${file}" /etc/${file}`).join(" && ");
    return {
      command: `unshare --mount sh -c '${mounts} && eval "exec $DRIVER"'`,
      environment: { ...environment, HOSTS_FOLDER: this.#folder, DRIVER: command, RESOLV_MULTI: "on" },
    };
  }

  remove(): void {
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
