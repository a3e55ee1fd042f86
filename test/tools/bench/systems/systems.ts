/** The systems that can be measured, and the check that their programs are installed. */
import type { Settings } from "../settings.ts";
import { isInstalled } from "../testbed/programs.ts";
import { etcd } from "./etcd.ts";
import { holdfast } from "./holdfast.ts";
import { redis } from "./redis.ts";
import type { System } from "./system.ts";
import { zookeeper } from "./zookeeper.ts";

type SystemName = Settings["system"];

export const systems: Readonly<Record<SystemName, System>> = {
  Holdfast: holdfast,
  etcd,
  ZooKeeper: zookeeper,
  Redis: redis,
};

/** Returns the command that installs everything the systems need on Debian 12. */
function installCommand(names: readonly SystemName[]): string {
  const packages = new Set(names.flatMap((name) => Object.keys(systems[name].requirements)));
  return `sudo apt-get install --no-install-recommends ${[...packages].join(" ")}`;
}

/** Throws one error that lists everything that is missing. */
export function checkInstalled(
  names: readonly SystemName[],
  exists: (programOrPath: string) => boolean = isInstalled,
): void {
  const missingFor = (name: SystemName): readonly string[] =>
    Object.values(systems[name].requirements).filter((each) => !exists(each));
  const incomplete = names.filter((name) => missingFor(name).length > 0);
  if (incomplete.length === 0) return;
  const missing = [...new Set(incomplete.flatMap(missingFor))].join(", ");
  throw new Error(`cannot find ${missing}. On Debian 12, run:\n  ${installCommand(incomplete)}`);
}
