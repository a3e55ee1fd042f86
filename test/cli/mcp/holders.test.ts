/** Tests the lookup of other agents' locks against stubbed cluster responses. */
import { join } from "node:path";
import { afterAll, expect, it } from "vitest";
import { type ClusterRead, HolderLookup } from "../../../src/cli/mcp/holders.ts";
import { createResourceResolver } from "../../../src/cli/mcp/lock-names.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { makeClone } from "./agent.ts";

const directory = temporaryDirectory();
const resources = createResourceResolver({
  folder: makeClone(join(directory.path, "shop"), "git@example.com:team/shop.git"),
});
const holdings = { agent: "", awaited: [], isOwnSession: () => false, isOwn: () => false };

afterAll(() => directory.remove());

const free = { state: "free", holders: [], queueLength: 0 };
const heldBy = (label: string) => [{ claimId: "c", sessionRef: "s", label, heldMs: 0, metadata: {} }];

it("the holder lookup finds other agents' locks on a file or its parent folders, across all pages", async () => {
  const held = ["src", "src/a", "src/a/b.ts", "src/ab", "docs/x y"].map((path) => ({
    lock: `example.com/team/shop/${path}`,
    mode: "exclusive",
    holders: heldBy(path),
  }));
  const read = async (path: string): Promise<unknown> => {
    if (!path.includes("?")) return free;
    const at = Number(new URLSearchParams(path.replace(/^.*\?/, "")).get("cursor"));
    return { items: held.slice(at, at + 1), ...(at + 1 < held.length ? { cursor: String(at + 1) } : {}) };
  };
  const others = new HolderLookup({ read: read as ClusterRead, resolver: resources, holdings });

  const of = async (...paths: readonly string[]) => (await others.ofFiles(paths)).map(({ what }) => what);
  expect(await of("src/a/b.ts", "other")).toEqual(["src", "src/a", "src/a/b.ts"]);
  expect(await of("docs/x y ", "docs/x")).toEqual(["docs/x y"]);
  expect(await of("README.md")).toEqual([]);
});

it("the holder lookup fails instead of reporting no holders if the token cannot read the locks", async () => {
  const read = async (path: string): Promise<unknown> => {
    if (path.includes("?")) return { items: [] };
    throw new Error("forbidden");
  };

  await expect(
    new HolderLookup({ read: read as ClusterRead, resolver: resources, holdings }).ofFiles(["a"]),
  ).rejects.toThrow("forbidden");
});
