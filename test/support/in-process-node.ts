/**
 * Runs a node from the built code inside the test process. Equivalent to `holdfast server`, but starts no
 * process. Resources are therefore not freed automatically on exit.
 */
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { Server, ServerFailure } from "../../src/server/server.ts";
import type { Exit, RunningServer } from "./cluster.ts";
import { root } from "./root.ts";

interface Node {
  readonly config: string;
  readonly id: string;
  readonly data: string;
}

async function load<Module>(path: string): Promise<Module> {
  return (await import(pathToFileURL(join(root, "dist", path)).href)) as Module;
}

export function startInProcessNode(node: Node, onText: (text: string) => void): RunningServer {
  let stop = (): void => {};
  const stopped = new Promise<undefined>((resolve) => {
    stop = () => resolve(undefined);
  });
  return { pid: undefined, exit: runNode(node, stopped, onText), signal: () => stop() };
}

/** Resolves when the node has stopped, either on request or because it failed. */
async function runNode(
  node: Node,
  stopped: Promise<undefined>,
  onText: (text: string) => void,
): Promise<Exit> {
  const { startServer } = await load<typeof import("../../src/server/server.ts")>("server/server.js");
  const { createServerLog } = await load<typeof import("../../src/cli/server-log.ts")>("cli/server-log.js");
  const { loadClusterFile } = await load<typeof import("../../src/server/config/cluster-file.ts")>(
    "server/config/cluster-file.js",
  );
  const { asFailure } = await load<typeof import("../../src/cli/exit-codes.ts")>("cli/exit-codes.js");
  let server: Server | undefined;
  try {
    const { config } = loadClusterFile(node.config, { environment: {}, flags: new Map() });
    const log = createServerLog("text", node.id, onText);
    let fail: (failure: ServerFailure) => void = () => {};
    const failed = new Promise<ServerFailure>((resolve) => {
      fail = resolve;
    });
    server = await startServer({ config, id: node.id, dataPath: node.data, version: "1", log, fail });
    const failure = await Promise.race([stopped, failed]);
    if (failure !== undefined) onText(`${failure.text}\n`);
    return { code: failure?.exitCode ?? 0, signal: null };
  } catch (error) {
    const { exitCode, detail } = asFailure(error);
    onText(`${detail}\n`);
    return { code: exitCode, signal: null };
  } finally {
    await server?.close();
  }
}
