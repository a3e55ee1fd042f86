/** The command line of `npm run sick-nodes`. */
import { existsSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { root } from "../../support/root.ts";
import { allCells, type Cell, dimensions, titleOf } from "./cells.ts";
import type { Result } from "./report.ts";
import { gateCells, pairwiseCells } from "./selection.ts";

export const usage = `npm run sick-nodes -- [options]

  --client NAME   run only the cells of this client, such as Python
  --only PATTERN  run only the cells whose title matches; repeatable, and all must match
  --young         omit the clients that are a minute old
  --all           select from the whole matrix, in place of the pairwise set
  --gate          select from the few cells that .ci/run includes
  --seed N        the seed of the pairwise set (default: TEST_SEED, or 1)
  --list          print the selected cells, and run nothing
  --build DIR     use the clients and nodes of another built checkout
  --strict        also fail a cell that exceeds its bound
  --json FILE     write the results to this file
  --compare FILE  list the cells that succeeded in that file, and now fail or exceed their bound
`;

export interface Options {
  readonly cells: readonly Cell[];
  readonly build: string;
  readonly isStrict: boolean;
  readonly onlyLists: boolean;
  readonly jsonPath: string | undefined;
  readonly earlier: readonly Result[] | undefined;
}

const text = { type: "string" } as const;
const flag = { type: "boolean", default: false } as const;
const options = {
  client: text,
  only: { type: "string", multiple: true },
  young: flag,
  all: flag,
  gate: flag,
  seed: text,
  list: flag,
  build: text,
  strict: flag,
  json: text,
  compare: text,
} as const;

/** Throws if the arguments are invalid. */
export function parseOptions(args: string[]): Options {
  const { values } = parseArgs({ args, options });
  const seed = Number(values.seed ?? process.env["TEST_SEED"] ?? 1);
  if (!Number.isSafeInteger(seed)) throw new Error("--seed must be an integer");
  const client = dimensions.client.find((name) => name.toLowerCase() === values.client?.toLowerCase());
  if (values.client !== undefined && client === undefined)
    throw new Error(`--client must be one of: ${dimensions.client.join(", ")}`);
  const patterns = (values.only ?? []).map((pattern) => new RegExp(pattern));
  const cells = (values.gate ? gateCells() : values.all ? allCells() : pairwiseCells(seed))
    .filter((cell) => client === undefined || cell.client === client)
    .filter((cell) => !values.young || cell.age !== "a minute old")
    .filter((cell) => patterns.every((pattern) => pattern.test(titleOf(cell))));
  if (cells.length === 0) throw new Error("no cell matches; --list prints the titles");
  const build = values.build === undefined ? root : pathOf(values.build);
  if (!existsSync(join(build, "lib/index.js"))) throw new Error(`${build} is not a built checkout`);
  return {
    cells,
    build,
    isStrict: values.strict,
    onlyLists: values.list,
    jsonPath: values.json && pathOf(values.json),
    earlier:
      values.compare === undefined ? undefined : JSON.parse(readFileSync(pathOf(values.compare), "utf8")),
  };
}

/** npm runs a script in the repository's root, wherever the user is. */
function pathOf(argument: string): string {
  return resolve(process.env["INIT_CWD"] ?? ".", argument);
}
