/**
 * Comments, test titles and transcripts cite rules and faults by number. Checks that each number is defined:
 * sections, rules and invariants in docs/concepts/guarantees.md, fault codes in test/FAULTS.md, paper
 * sections in docs/internals/raft-and-chubby.md, and checker rules in test/tools/check and
 * test/tools/sim/recorder.ts.
 */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, it } from "vitest";
import { manualPages } from "../../support/manual.ts";
import { root } from "../../support/root.ts";
import { checkers } from "../../tools/check/all.ts";

const guarantees = readFileSync(join(root, "docs/concepts/guarantees.md"), "utf8");
const faultsPage = readFileSync(join(root, "test/FAULTS.md"), "utf8");
const recorder = readFileSync(join(root, "test/tools/sim/recorder.ts"), "utf8");
const papers = readFileSync(join(root, "docs/internals/raft-and-chubby.md"), "utf8");

const followed = allIn(papers, /§([\d.]*\d)/g);
const headings = allIn(guarantees, /^#+ (?:\d+\. )?(.+)$/gm);
const sections = allIn(guarantees, /^## (\d+)\. /gm);
const rules = allIn(guarantees.split(/^## \d+\. /m)[1] ?? "", /^(\d+)\. /gm);
const invariants = allIn(guarantees, /^\| (I\d+) \|/gm);
const faults = allIn(faultsPage, /^\| ([A-Z]\d+) \|/gm);
const checkerRules = new Set([
  ...checkers.flatMap(({ rules: own }) => own),
  ...allIn(recorder, /`([a-zA-Z0-9-]+)`/g),
]);

function allIn(page: string, pattern: RegExp): ReadonlySet<string> {
  return new Set([...page.matchAll(pattern)].map(([, found = ""]) => found));
}

/**
 * Matches, in order: the name of a cited document; a Guarantees heading; `§3`, `§3–5`; `rule 2`,
 * `rules 4, 7 and 9`; `I8`, `E1`, `L9-never-early`. A letter and number after `%` is a URL escape, not a
 * citation.
 */
const pattern =
  /\b(Guarantees|Raft|RaftPaper|Chubby|RFC \d+)\b(?:,? "([^"]+)")?|§([\d.]*\d)(?:–(\d+))?|\b[Rr]ules? (\d+(?:(?:, | and |–)\d+)*)|(?<![\w%-])([EILSMRDPT]\d{1,2})(-[a-z-]+)?\b/g;

interface Citation {
  readonly line: number;
  readonly text: string;
  readonly isFound: boolean;
}

/**
 * A citation without a document name inherits the document of the previous citation in the same comment or
 * line of code.
 */
function citationsIn(path: string, text: string): readonly Citation[] {
  const defaultSource = /\/raft\//.test(path) ? "Raft" : undefined;
  let source = defaultSource;
  return text.split("\n").flatMap((content, index) => {
    if (!/^\s*(\*|\/\/|#)/.test(content)) source = defaultSource;
    return [...content.matchAll(pattern)].flatMap(
      ([cited, named, heading, section, sectionTo, rule, code, name]): readonly Citation[] => {
        const found = (isFound: boolean): readonly Citation[] => [{ line: index + 1, text: cited, isFound }];
        if (named !== undefined) source = named;
        if (heading !== undefined) return named === "Guarantees" ? found(headings.has(heading)) : [];
        if (section !== undefined) {
          if (source === undefined) return found(false);
          if (source === "Raft" || source === "Chubby") return found(isFollowed(section));
          if (source !== "Guarantees") return [];
          return found(sections.has(section) && sections.has(sectionTo ?? section));
        }
        // The Raft papers have their own numbered rules.
        if (rule !== undefined && source === "Raft") return [];
        if (rule !== undefined) return found(rule.split(/\D+/).every((number) => rules.has(number)));
        if (code === undefined) return [];
        if (name !== undefined) return found(checkerRules.has(cited));
        return found(invariants.has(code) || faults.has(code));
      },
    );
  });
}

/**
 * Returns true if docs/internals/raft-and-chubby.md mentions this section, one of its subsections, or its
 * parent chapter.
 */
function isFollowed(section: string): boolean {
  return [...followed].some(
    (one) => `${one}.`.startsWith(`${section}.`) || `${section}.`.startsWith(`${one}.`),
  );
}

const own = "test/repo/docs/citations.test.ts";

const citing = [...allFiles("src"), ...allFiles("test")].filter(
  (path) =>
    /\.(ts|mjs|txt|json)$/.test(path) &&
    !/^test\/(compat\/released|compat\/fixtures|\.artifacts)\//.test(path) &&
    path !== own,
);

function allFiles(folder: string): readonly string[] {
  return readdirSync(join(root, folder), { recursive: true, encoding: "utf8" }).map((name) =>
    join(folder, name),
  );
}

/** Returns the anchors that GitHub generates from the page's headings. */
function anchorsOf(page: string): ReadonlySet<string> {
  const headings = [...readFileSync(join(root, page), "utf8").matchAll(/^#+ (.+)$/gm)];
  return new Set(
    headings.map(([, heading = ""]) =>
      heading
        .toLowerCase()
        .replace(/[^\w\- ]/g, "")
        .replaceAll(" ", "-"),
    ),
  );
}

it("every cited section, rule, invariant and fault code is defined in the docs", () => {
  let count = 0;
  const unresolved = citing.flatMap((path) => {
    const citations = citationsIn(path, readFileSync(join(root, path), "utf8"));
    count += citations.length;
    return citations.filter(({ isFound }) => !isFound).map(({ line, text }) => `${path}:${line}: ${text}`);
  });

  expect(unresolved).toEqual([]);
  expect(count).toBeGreaterThan(300);
});

it.each([
  ["an unknown section", "/** Guarantees §99. */", "§99"],
  ["a range with an unknown end", "// Guarantees §3–99", "§3–99"],
  ["a section without a source", "// It waits (§3).", "§3"],
  ["an unknown paper section", "// Elections (Raft §3.4, §3.99).", "§3.99"],
  ["an unknown heading", '// Guarantees, "Faith"', 'Guarantees, "Faith"'],
  ["an unknown rule in a list", "// Guarantees rules 4 and 99", "rules 4 and 99"],
  ["an unknown invariant", 'assert(isFree, "a lock is free (I99)");', "I99"],
  ["an unknown fault code", 'it("the vote survives (E99)", () => {', "E99"],
  ["an unknown checker rule", 'rule: "L9-never-at-all"', "L9-never-at-all"],
])("the citation check flags %s", (_, text, cited) => {
  const unresolved = citationsIn("src/core/locks/example.ts", text).filter(({ isFound }) => !isFound);

  expect(unresolved).toEqual([{ line: 1, text: cited, isFound: false }]);
});

const pages = [...manualPages, "CHANGELOG.md", ".github/SECURITY.md"];

it("every repository path mentioned in the docs exists", () => {
  const missing = [...manualPages, "test/FAULTS.md"].flatMap((page) =>
    [...readFileSync(join(root, page), "utf8").matchAll(/`((?:src|test|docs|bin)\/[\w./-]+)`/g)]
      .filter(([, path = ""]) => !existsSync(join(root, path)))
      .map(([, path]) => `${page}: ${path}`),
  );

  expect(missing).toEqual([]);
});

it("every link in the docs resolves to an existing page and heading", () => {
  const broken = pages.flatMap((page) =>
    [...readFileSync(join(root, page), "utf8").matchAll(/\]\(([\w./-]*)(?:#([\w-]+))?\)/g)]
      .filter(([, path = "", anchor]) => {
        const target = path === "" ? page : join(dirname(page), path);
        if (!existsSync(join(root, target))) return true;
        return anchor !== undefined && !anchorsOf(target).has(anchor);
      })
      .map(([link]) => `${page}: ${link}`),
  );

  expect(broken).toEqual([]);
});

it("every docs link in a message, comment or deployment file resolves to a page and heading", () => {
  const files = [...allFiles("src"), ...allFiles("docs"), "cluster.example.yaml"].filter((path) =>
    /\.(ts|mjs|py|go|yaml|json|service)$/.test(path),
  );
  const links = files.flatMap((file) =>
    Array.from(readFileSync(join(root, file), "utf8").matchAll(/(docs\/[\w/-]+\.md)(?:#([\w-]+))?/g)),
  );
  const broken = links.filter(
    ([, page = "", anchor]) => !existsSync(join(root, page)) || (anchor && !anchorsOf(page).has(anchor)),
  );

  expect(links.length).toBeGreaterThan(50);
  expect(broken.map(([link]) => link)).toEqual([]);
});

// Installed alerts and programs keep their links after the source has changed.
it("every docs link in the alerts and messages of the last release still resolves", () => {
  const links = readFileSync(new URL("released-links.txt", import.meta.url), "utf8")
    .trim()
    .split("\n");
  const broken = links.filter((link) => {
    const [page = "", anchor] = link.split("#");
    return !existsSync(join(root, page)) || (anchor !== undefined && !anchorsOf(page).has(anchor));
  });

  expect(broken).toEqual([]);
});

it("the index links to every page", () => {
  const index = readFileSync(join(root, "docs/README.md"), "utf8");
  const pagesBelow = manualPages.filter((page) => /^docs\/\w+\/[\w-]+\.md$/.test(page));

  expect(pagesBelow.filter((page) => !index.includes(`(${page.slice("docs/".length)})`))).toEqual([]);
});
