/** kazoo behind the ZooKeeper bridge. It has none of Holdfast's own API, so only loss and failover apply. */
import { join } from "node:path";
import { find } from "../interop/programs.ts";
import { program, root } from "../support/root.ts";
import type { DriverCommand } from "./driver.ts";
import { cluster } from "./scenarios/cluster.ts";
import { loss } from "./scenarios/loss.ts";

const python = find("python3");
const skipReason = python === undefined ? "/usr/bin/python3 cannot import kazoo, redis and tooz" : undefined;

function prepare(): DriverCommand {
  const driver = join(root, "test/conformance/drivers/zookeeper.py");
  const bridge = `"${process.execPath}" "${program}" bridge zookeeper`;
  return { command: `${python} -B "${driver}" ${bridge}` };
}

export const kazoo = { name: "kazoo", skipReason, prepare, only: [...loss, ...cluster] };
