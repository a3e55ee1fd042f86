/**
 * Opens damaged copies of a data directory one by one and prints each outcome to stdout. Runs as a separate
 * process because LevelDB may abort: "start N" without "done N" means that case N killed the process.
 * Usage: damage-child.mjs CASES.json WORK FIRST STRIDE
 */
import { createHash } from "node:crypto";
import { cpSync, mkdirSync, readFileSync, rmSync, truncateSync, writeFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { openDataDirectory } from "../../../dist/server/storage/data-directory.js";

const [, , casesFile, work, first, stride] = process.argv;
const { cases, expect } = JSON.parse(readFileSync(casesFile, "utf8"));

for (let i = Number(first); i < cases.length; i += Number(stride)) {
  print(`start ${i}`);
  const path = join(work, "copy");
  rmSync(path, { recursive: true, force: true });
  cpSync(cases[i].base, path, { recursive: true });
  damage(path, cases[i]);
  const outcome = await open(path);
  const again = outcome.kind === "refused" || i % 16 < 2 ? await open(path) : undefined;
  print(`done ${i} ${JSON.stringify({ ...outcome, again })}`);
}

function damage(path, { file, op, at, from }) {
  const target = join(path, file);
  if (op === "remove") return rmSync(target, { recursive: true });
  if (op === "empty") {
    rmSync(target, { recursive: true });
    return mkdirSync(target);
  }
  if (op === "replace") {
    rmSync(target, { recursive: true });
    return cpSync(from, target, { recursive: true });
  }
  if (op === "truncate") return truncateSync(target, at);
  const bytes = readFileSync(target);
  if (op === "flip") bytes[at] ^= 1 << ((at * 5) % 8);
  if (op === "zero-tail") bytes.fill(0, at);
  if (op === "zero-block") bytes.fill(0, at, Math.min(at + 64, bytes.length));
  writeFileSync(target, op === "append-zeros" ? Buffer.concat([bytes, Buffer.alloc(at)]) : bytes);
}

async function open(path) {
  try {
    const opened = await openDataDirectory({ path, expect });
    if (opened.kind === "new") {
      await opened.close();
      return { kind: "new" };
    }
    const { restored } = opened.storage;
    const digest = digestOf(restored);
    await opened.storage.close();
    return { kind: "opened", step: restored.step, digest };
  } catch (error) {
    return { kind: "refused", code: error.code ?? "no code", text: String(error.message).split("\n")[0] };
  }
}

/** Must match `digestOf` in damage.slow.test.ts. */
function digestOf({ hardState, boundary, snapshot, entries }) {
  const hash = createHash("sha1").update(`${hardState.currentTerm} ${hardState.votedFor}\n`);
  for (const { index, term, time, chain } of snapshot === undefined ? [boundary] : [boundary, snapshot]) {
    hash.update(`${index} ${term} ${time} ${chain}\n`);
  }
  for (const { index, term, time, kind, data, chain } of entries) {
    hash.update(`${index} ${term} ${time} ${kind} ${chain} ${Buffer.from(data).toString("hex")}\n`);
  }
  return hash.digest("hex");
}

/** Writes synchronously, so that the line is not lost if the process aborts. */
function print(line) {
  writeSync(1, `${line}\n`);
}
