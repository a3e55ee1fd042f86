/**
 * Tests that the snapshot process lowers its CPU priority where allowed. Also tests that a node tolerates a
 * failure to spawn the process.
 */
import { expect, it, vi } from "vitest";
import { noMembers } from "../../../src/core/raft/configuration.ts";
import { createProcessMaker, lowerPriority } from "../../../src/server/snapshots/snapshot-process.ts";

function priorityChanges(
  pid: number | undefined,
  priority: number,
  isDenied = false,
): readonly (readonly (number | string)[])[] {
  const set: (readonly (number | string)[])[] = [];
  const host = {
    getPriority: () => priority,
    setPriority: (of: number, to?: number) => {
      if (isDenied) throw new Error("EACCES");
      set.push([of, to ?? 0]);
    },
  };
  lowerPriority(pid, host, (file, to) => set.push([file, to]));
  return set;
}

it("the snapshot process and its scheduler autogroup get a lower priority than the node", () => {
  expect(priorityChanges(77, 0)).toEqual([
    [77, 10],
    ["/proc/77/autogroup", "10"],
  ]);
});

it("the snapshot process keeps a priority that is already lower", () => {
  expect(priorityChanges(77, 15)).toEqual([["/proc/77/autogroup", "10"]]);
});

it("the snapshot process keeps its priority if it has no PID or the change is not permitted", () => {
  expect(priorityChanges(77, 0, true)).toEqual([]);
  expect(priorityChanges(undefined, 0)).toEqual([]);
});

function starterOf(run: () => void): { run: () => void; send: () => void; stop: () => Promise<void> } {
  return { run, send: () => undefined, stop: async () => undefined };
}

const last = { index: 1, term: 1, time: 0, chain: 0 };
const header = { clusterId: "c", last, configuration: { index: 0, configuration: noMembers } };

it("an overdue snapshot runs at normal priority", async () => {
  const ran: string[] = [];
  const starter = (name: string) => starterOf(() => ran.push(name));
  const maker = createProcessMaker("x", Infinity, {
    background: starter("background"),
    normal: starter("normal"),
  });

  for (const isLate of [false, true])
    maker.make(
      { base: 0, header, isLate },
      () => undefined,
      () => undefined,
    );

  expect(ran).toEqual(["background", "normal"]);
  await maker.close();
});

it("a snapshot process that cannot be spawned is reported asynchronously as interrupted", async () => {
  const failing = starterOf(() => {
    throw new Error("spawn ENOMEM");
  });
  const maker = createProcessMaker("x", Infinity, { background: failing, normal: failing });
  let hasReturned = false;

  const made = await new Promise((resolve) => {
    maker.make(
      { base: 0, header },
      () => undefined,
      (made) => resolve([hasReturned, made]),
    );
    hasReturned = true;
  });

  expect(made).toMatchInlineSnapshot(`
    [
      true,
      {
        "kind": "interrupted",
        "why": "cannot start the snapshot process: spawn ENOMEM",
      },
    ]
  `);
  await maker.close();
});

it("entries that are read after their snapshot process has exited are not sent to the next one", () => {
  const starter = { run: vi.fn(), send: vi.fn(), stop: async () => undefined };
  const entries = vi.fn();
  createProcessMaker("x", Infinity, { background: starter, normal: starter }).make(
    { base: 0, header },
    entries,
    vi.fn(),
  );
  const { onMessage, ended } = starter.run.mock.lastCall?.at(-1) ?? {};

  onMessage({ kind: "more", from: 1 });
  ended({ isClean: false, why: "SIGKILL", stderrTail: "" });
  const [, take] = entries.mock.lastCall ?? [];
  take([]);

  expect(starter.send).not.toHaveBeenCalled();
});
