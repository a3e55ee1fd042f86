/** Tests the journal on a real disk: its bound, and what damage to its folder costs. */
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { NodeHistory, openHistory } from "../../../src/server/history/node-history.ts";
import type { SnapshotJob } from "../../../src/server/node/snapshot-maker.ts";
import { type TemporaryDirectory, temporaryDirectory } from "../../support/temporary-directory.ts";
import { Feeder } from "./feeder.ts";
import { firstPage, flushed, historyBytesIn, openJournal } from "./on-disk.ts";

const bytesMax = 131_072;
let data: TemporaryDirectory;
let logged: string[];

beforeEach(() => {
  data = temporaryDirectory();
  logged = [];
});

afterEach(() => data.remove());

const pathOf = (name = ""): string => join(data.path, "history", name);
const firstSegment = "00000001-main.ndjson";

async function withOneDeploy(heldMs = 1_000) {
  const journal = await openJournal(data.path, bytesMax, logged);
  const feeder = new Feeder(journal);
  const deploy = (): string => feeder.cycle("deploy", { heldMs });
  const first = deploy();
  await flushed(journal);
  const restart = async () => {
    const restarted = await openJournal(data.path, bytesMax, logged);
    restarted.recordSnapshot(feeder.state);
    feeder.journal = restarted;
    return restarted;
  };
  return { journal, first, deploy, restart };
}

function open(options: { readonly clusterId?: string; readonly bytesMax?: number } = {}) {
  const log = (_level: string, event: string): void => void logged.push(event);
  return openHistory({ dataPath: data.path, clusterId: "test", bytesMax, log, ...options });
}

describe("the history folder", () => {
  it("stays within its bound, keeps the newest claims and reports the rest as rotated", async () => {
    const { journal, deploy } = await withOneDeploy(86_400_000);
    let last = "";
    for (let round = 0; round < 6; round++) {
      for (let i = 0; i < 100; i++) last = deploy();
      await flushed(journal);
      expect(historyBytesIn(data.path)).toBeLessThanOrEqual(bytesMax);
    }

    const { records, gaps } = await firstPage(journal);

    expect(records[0]?.claimId).toBe(last);
    expect(gaps).toMatchObject([
      { reason: "rotated", afterRevision: 0, throughRevision: (records.at(-1)?.position[0] ?? 0) - 2 },
    ]);
  });

  it("loses what a crash left after the committed bytes, and files that the manifest does not list", async () => {
    const { first, restart } = await withOneDeploy();
    const committed = readFileSync(pathOf(firstSegment), "utf8");
    appendFileSync(pathOf(firstSegment), '{"position":[9');
    writeFileSync(pathOf("00000002-short.ndjson"), "{");

    const journal = await restart();
    await flushed(journal);

    expect(await firstPage(journal)).toMatchObject({ records: [{ claimId: first }], gaps: [] });
    expect(readFileSync(pathOf(firstSegment), "utf8")).toBe(committed);
    expect(existsSync(pathOf("00000002-short.ndjson"))).toBe(false);
  });

  it.each([
    [
      "altered",
      (path: string) => writeFileSync(path, readFileSync(path, "utf8").replace("deployer", "imposter")),
    ],
    ["truncated", (path: string) => truncateSync(path, 10)],
    ["deleted", (path: string) => rmSync(path)],
  ])("reports a segment that was %s as a gap, and records later claims", async (_, damage) => {
    const { journal, deploy } = await withOneDeploy();
    damage(pathOf(firstSegment));

    const damaged = await firstPage(journal);
    const later = deploy();
    await flushed(journal);

    expect(damaged).toMatchObject({ records: [], gaps: [{ reason: "damaged", throughRevision: 6 }] });
    expect((await firstPage(journal)).records).toMatchObject([{ claimId: later }]);
    expect(logged).toEqual([expect.stringContaining(`cannot read the history file ${firstSegment}`)]);
  });

  it("is created again if it is deleted while the node runs", async () => {
    const { journal, deploy } = await withOneDeploy();
    rmSync(pathOf(), { recursive: true });
    deploy();
    await flushed(journal);

    const later = deploy();
    await flushed(journal);

    expect(await firstPage(journal)).toMatchObject({
      records: [{ claimId: later }],
      gaps: [{ reason: "damaged" }, { reason: "write-error" }],
    });
  });

  it("starts over, with a gap, if the manifest is damaged", async () => {
    const { restart } = await withOneDeploy();
    writeFileSync(
      pathOf("manifest"),
      readFileSync(pathOf("manifest"), "utf8").replace('"revision":6', '"revision":8'),
    );

    const journal = await restart();

    expect(await firstPage(journal)).toMatchObject({
      records: [],
      gaps: [{ afterRevision: 0, throughRevision: 6 }],
    });
    expect(logged).toEqual([expect.stringContaining("the history starts over")]);
  });

  it("is not shown to another cluster", async () => {
    await withOneDeploy();

    const history = await open({ clusterId: "restored" });

    expect(history && (await firstPage(history.journal))).toMatchObject({ records: [] });
  });
});

describe("history is disabled", () => {
  it("by a size of 0, without creating the folder", async () => {
    expect([await open({ bytesMax: 0 }), existsSync(pathOf()), logged]).toEqual([undefined, false, []]);
  });

  it("if the folder is unusable", async () => {
    writeFileSync(join(data.path, "history"), "");

    expect([await open(), logged]).toEqual([undefined, ["history-error"]]);
  });

  it("if a newer release wrote the folder, which stays as it is", async () => {
    mkdirSync(pathOf());
    writeFileSync(pathOf("manifest"), "holdfast-history 2 anything");

    expect([await open(), logged]).toEqual([undefined, ["history-error"]]);
    expect(readFileSync(pathOf("manifest"), "utf8")).toBe("holdfast-history 2 anything");
  });
});

describe("a snapshot", () => {
  it("begins after the journal is on disk, so that a restart from it leaves no gap", async () => {
    const { journal, deploy } = await withOneDeploy();
    deploy();

    const manifest = await new Promise((resolve) => {
      const maker = { make: () => resolve(readFileSync(pathOf("manifest"), "utf8")), close: async () => {} };
      new NodeHistory(journal).flushingBefore(maker).make(
        {} as SnapshotJob,
        () => {},
        () => {},
      );
    });

    expect(manifest).toContain('"revision":8');
  });
});
