/** Tests heap sizing in a real process, on whichever Node.js runs the tests. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { expect, it } from "vitest";
import { root } from "../support/root.ts";

/** Allocates 400 objects per turn, and keeps those of every `keepEvery`-th turn for a while. */
const program = `
  import { setImmediate } from "node:timers/promises";
  import { getHeapSpaceStatistics } from "node:v8";
  import { limitOldGeneration, limitYoungGeneration } from "${pathToFileURL(join(root, "dist/server/heap.js"))}";
  const { isLimited, keepEvery, servesClients } = JSON.parse(process.argv[1]);
  if (isLimited) limitYoungGeneration(), limitOldGeneration({ mayRelax: servesClients });
  const live = [];
  const peak = { new_space: 0, old_space: 0 };
  for (let turn = 0; turn < 120000; turn++) {
    live[turn % keepEvery === 0 ? (turn / keepEvery) % 3000 : 3000] = Array.from({ length: 400 }, (_, i) => ({ turn, i }));
    if (turn % 10 === 0) await setImmediate();
    for (const { space_name, space_size } of turn % 100 === 0 ? getHeapSpaceStatistics() : [])
      if (space_name in peak) peak[space_name] = Math.max(peak[space_name], space_size / 2 ** 20);
  }
  console.log(JSON.stringify(peak));
`;

async function peakMiB(
  run: { isLimited: boolean; keepEvery: number; servesClients?: boolean },
  NODE_OPTIONS = "",
) {
  const args = ["--input-type=module", "-e", program, JSON.stringify(run)];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args, { env: { NODE_OPTIONS } });
  expect(stderr).toBe("");
  return JSON.parse(stdout);
}

it("the young generation stays small while few objects survive, unless the operator sets its size", async () => {
  const run = { isLimited: true, keepEvery: 20 };

  const [limited, configured] = await Promise.all([peakMiB(run), peakMiB(run, "--max-semi-space-size=32")]);

  expect(limited.new_space).toBeLessThan(48);
  expect(configured.new_space).toBeGreaterThan(48);
});

it("the old generation keeps less garbage than by default", async () => {
  const [limited, unlimited] = await Promise.all(
    [true, false].map((isLimited) => peakMiB({ isLimited, keepEvery: 3 })),
  );

  expect(limited.old_space).toBeLessThan(unlimited.old_space);
});

it("a node's old generation may keep more garbage while many objects survive", async () => {
  const [node, snapshotProcess] = await Promise.all(
    [true, false].map((servesClients) => peakMiB({ isLimited: true, keepEvery: 3, servesClients })),
  );

  expect(node.old_space).toBeGreaterThan(1.2 * snapshotProcess.old_space);
});
