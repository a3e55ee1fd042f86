/**
 * Every lock machine version must still reach the states that were recorded for it. Members running different
 * releases apply the same log, and a member exits if its state diverges. Recorded states therefore never
 * change: `UPDATE=1` only adds new versions.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { expect, it } from "vitest";
import { newestVersion } from "../../../src/core/locks/machine.ts";
import { playRandomLog } from "./random-logs.ts";

const file = new URL("recorded-states.json", import.meta.url);
const recorded = JSON.parse(readFileSync(file, "utf8")) as Record<string, readonly string[]>;
const seeds = Array.from({ length: 70 }, (_, i) => i + 1);

for (let version = 1; version <= newestVersion; version++) {
  it(`lock machine version ${version} reaches the recorded states`, () => {
    const states = seeds.map((seed) => playRandomLog(seed, version));
    if (process.env["UPDATE"] === "1" && recorded[version] === undefined) {
      recorded[version] = states;
      writeFileSync(file, `${JSON.stringify(recorded, null, 2)}\n`);
    }
    expect(states).toEqual(recorded[version]);
  });
}
