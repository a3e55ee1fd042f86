/**
 * Each watcher long-polls one node for all changes in the cluster, and polls again as soon as it gets a
 * response.
 */
import { Agent, request } from "node:http";
import { pause } from "../../../support/wait.ts";
import type { CyclesSpec } from "./spec.ts";

/** Rejects if a response is not a list of changes, or if changes were missed. */
export async function watchChanges(spec: CyclesSpec, window: { readonly isOver: boolean }): Promise<void> {
  const agent = new Agent({ keepAlive: true, maxSockets: Infinity });
  const poll = (query: string): Promise<string> =>
    new Promise((resolve, reject) => {
      request(`http://${spec.endpoints[0]}/v1/changes${query}`, { agent }, (response) => {
        let text = "";
        response.setEncoding("utf8").on("data", (part: string) => (text += part));
        response.on("end", () => (response.statusCode === 200 ? resolve(text) : reject(new Error(text))));
      })
        .on("error", reject)
        .end();
    });
  const watch = async (i: number): Promise<void> => {
    await pause((i * spec.rampUpMs) / 2 / spec.watchers);
    for (let query = ""; !window.isOver; ) {
      // Avoid parsing the JSON. Parsing would cost this process more CPU time than the node spends producing
      // the response.
      const [, revision, rest = ""] = /^\{"revision":(\d+)([^[]*)/.exec(await poll(query)) ?? [];
      if (revision === undefined || rest.includes("forgotten")) throw new Error("a watcher missed changes");
      query = `?since=${revision}&pollMs=1000`;
    }
  };
  await Promise.all(Array.from({ length: spec.watchers }, (_, i) => watch(i)));
  agent.destroy();
}
