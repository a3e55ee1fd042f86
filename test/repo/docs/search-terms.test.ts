/** Checks that searching the manual for a standard term finds a heading or a glossary entry. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { root } from "../../support/root.ts";

const files = readdirSync(join(root, "docs"), { recursive: true, encoding: "utf8" });
const read = (name: string): string => readFileSync(join(root, "docs", name), "utf8");
const headings = files
  .filter((name) => name.endsWith(".md"))
  .flatMap(
    (name) =>
      read(name)
        .replace(/^```[^]*?^```/gm, "")
        .match(/^#+ .*/gm) ?? [],
  );
const [, glossary = ""] = read("concepts/overview.md").split("\n## Glossary\n");

it.each([
  "leader election",
  "failover",
  "reentrant",
  "high availability",
  "mTLS",
  "RBAC",
  "quorum",
  "rolling upgrade",
  "read-write lock",
  "force unlock",
  "fencing token",
  "linearizable",
  "TTL",
  "backup",
  "distributed lock",
  "mutual exclusion",
  "idempotent",
  "FIFO",
  "latency",
  "throughput",
  "network partition",
  "monitoring",
  "troubleshooting",
  "disaster recovery",
])("a search for %s finds a heading or a glossary entry", (term) => {
  expect([...headings, glossary].join("\n").toLowerCase()).toContain(term.toLowerCase());
});

it("no page has a file name that coding agents treat as an instruction file", () => {
  expect(files.filter((name) => /(^|\/)(agents|claude)\.md$/i.test(name))).toEqual([]);
});
