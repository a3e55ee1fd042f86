/** Tests the data directory that `holdfast dev` creates in the user's project. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, it } from "vitest";
import { prepareDevDirectory } from "../../../../src/cli/dev/directory.ts";
import { freeBase } from "../../../support/ports.ts";
import { temporaryDirectory } from "../../../support/temporary-directory.ts";

const directory = temporaryDirectory();
afterEach(() => directory.remove());

it("the dev data directory is ignored by git, even after a fresh start", async () => {
  const data = join(directory.path, "dev");
  const port = await freeBase();

  for (const fresh of [false, false, true]) {
    await prepareDevDirectory({ data, nodes: 1, fresh, port });

    expect(readFileSync(join(data, ".gitignore"), "utf8")).toBe("*\n");
    expect(readdirSync(data).sort()).toEqual([".gitignore", "cluster.yaml", "n1"]);
  }
});
