/** Starts bridges as processes, for the tests here and in test/interop. `endAll` stops them. */
import { join } from "node:path";
import { type RunningProcess, startFile } from "../../cli/process.ts";
import { program, root } from "../../support/root.ts";

export interface Bridge extends RunningProcess {
  readonly address: string;
}

export interface BridgeOptions {
  /** Default: a free port. */
  readonly address?: string;
  /** The arguments for Node.js before the address. Default: the built command. */
  readonly command?: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
}

/** The traces of real ZooKeeper for the seeds 1, 2 and so on, separated by blank lines. */
export const recordingPath = join(root, "test/bridges/zookeeper/recorded.txt");

export async function startBridge(urls: readonly string[], options: BridgeOptions = {}): Promise<Bridge> {
  const { address = "127.0.0.1:0", command = [program, "bridge", "zookeeper"] } = options;
  const environment = { HOLDFAST_ENDPOINTS: urls.join(), ...options.environment };
  const bridge = startFile(process.execPath, [...command, address], { environment });
  const line = await bridge.waitForOutput("stdout", /^clients of ZooKeeper can connect to .*\n/);
  return { ...bridge, address: line.trim().split(" ").at(-1) ?? "" };
}
