/**
 * Parses the YAML of a cluster file into maps with source positions. Checks syntax, unknown keys and
 * structure (map, list or scalar), but not the meaning of values. Never evaluates tags, and resolves an alias
 * only when its value is read.
 */
import {
  type Document,
  isAlias,
  isMap,
  isScalar,
  isSeq,
  LineCounter,
  type Node,
  parseDocument,
  type YAMLError,
} from "yaml";
import { closest } from "./closest.ts";
import type { ConfigProblem, Origin } from "./problems.ts";

/** A YAML value and its position in the file. */
export interface YamlValue {
  readonly node: Node | null;
  readonly origin: Origin;
}

export interface YamlMap {
  readonly origin: Origin;
  readonly values: ReadonlyMap<string, YamlValue>;
}

/** Keys that are commonly set by mistake, indexed by path, each with its error message and suggested fix. */
type KnownMistakes = Readonly<Record<string, { readonly what: string; readonly right: string }>>;

export interface YamlOptions {
  readonly text: string;
  readonly file: string;
  readonly topKeys: readonly string[];
  readonly mistakes: KnownMistakes;
}

/** Reports syntax errors and exposes the parts of the file that could be parsed. */
export class YamlReader {
  readonly problems: ConfigProblem[] = [];
  readonly top: YamlMap;
  readonly #options: YamlOptions;
  readonly #lines = new LineCounter();
  readonly #document: Document.Parsed;
  /**
   * True if lines are indented with tabs. The parser's other errors are then unreliable, because it has to
   * guess the structure.
   */
  #hasTabIndent = false;

  constructor(options: YamlOptions) {
    this.#options = options;
    const parsing = { lineCounter: this.#lines, prettyErrors: false, strict: true, merge: false };
    this.#document = parseDocument(options.text, parsing);
    const { errors, warnings, contents } = this.#document;
    const firstTab = errors.find((error) => this.#isTabError(error))?.pos[0] ?? Infinity;
    for (const error of [...errors, ...warnings]) {
      const { message, pos, code } = error;
      const at = this.#at(pos[0]);
      if (this.#isTabError(error)) this.report(at, "", "tabs are not allowed as indentation", "use spaces");
      else if (pos[0] < firstTab) {
        const fix = code === "DUPLICATE_KEY" ? "remove the duplicate key" : "fix the YAML syntax";
        const what = message.replace(/\s+/g, " ").trim();
        this.report(at, "", what.charAt(0).toLowerCase() + what.slice(1), fix);
      }
    }
    this.#hasTabIndent = firstTab < Infinity;
    const root = { node: contents, origin: this.#at(contents?.range[0] ?? 0) };
    this.top = this.map(root, "", options.topKeys) ?? { origin: root.origin, values: new Map() };
  }

  /**
   * Detects a tab indentation error. The parser uses different error codes depending on what precedes the
   * tab.
   */
  #isTabError({ code, pos }: YAMLError): boolean {
    if (code === "TAB_AS_INDENT") return true;
    const start = this.#lines.lineStarts[this.#lines.linePos(pos[0]).line - 1];
    return code === "BAD_INDENT" && /^ *\t/.test(this.#options.text.slice(start));
  }

  report(origin: Origin, path: string, what: string, fix: string): void {
    if (this.#hasTabIndent && origin.kind === "file") return;
    this.problems.push({ origin, path, what, right: fix });
  }

  #at(offset: number): Origin {
    const { line, col } = this.#lines.linePos(offset);
    return { kind: "file", file: this.#options.file, line: Math.max(line, 1), column: Math.max(col, 1) };
  }

  #value(node: Node | null, fallback: Origin): YamlValue {
    return { node, origin: node?.range ? this.#at(node.range[0]) : fallback };
  }

  #resolved(node: Node | null): Node | null | undefined {
    return isAlias(node) ? node.resolve(this.#document) : node;
  }

  /**
   * Returns `value` as a map, or undefined if it has another type. An empty value is an empty map. Reports
   * unknown keys, unless `keys` is omitted.
   */
  map(value: YamlValue, path: string, keys?: readonly string[]): YamlMap | undefined {
    const node = this.#resolved(value.node);
    if (isEmpty(node)) return { origin: value.origin, values: new Map() };
    if (!isMap(node)) {
      const what = `${path === "" ? "the file " : ""}must be a map, got ${describe(node)}`;
      this.report(
        value.origin,
        path,
        what,
        `nest keys under it (${keys?.slice(0, 3).join(", ") ?? "name: value"}…)`,
      );
      return undefined;
    }
    const values = new Map<string, YamlValue>();
    for (const pair of node.items) {
      const keyNode = pair.key as Node | null;
      const key = isScalar(keyNode) ? String(keyNode.value) : undefined;
      const at = this.#value(keyNode, value.origin);
      if (key === undefined || keys?.includes(key) === false)
        this.#unknownKey(at, path, key ?? "?", keys ?? []);
      else values.set(key, this.#value(pair.value as Node | null, at.origin));
    }
    return { origin: value.origin, values };
  }

  #unknownKey(at: YamlValue, path: string, key: string, keys: readonly string[]): void {
    const full = path === "" ? key : `${path}.${key}`;
    const known = this.#options.mistakes[full];
    const suggestion = closest(key, keys);
    const fix = suggestion === undefined ? `valid keys: ${keys.join(", ")}` : `did you mean ${suggestion}?`;
    this.report(at.origin, full, known?.what ?? "is an unknown key", known?.right ?? fix);
  }

  /** Returns the items of a list, or undefined if `value` is not a list. */
  list(value: YamlValue, path: string): readonly YamlValue[] | undefined {
    const node = this.#resolved(value.node);
    if (isSeq(node)) return node.items.map((item) => this.#value(item as Node | null, value.origin));
    this.report(value.origin, path, `must be a list, got ${describe(node)}`, 'start each item with "- "');
    return undefined;
  }

  /** Returns a scalar's value, or undefined if `value` is empty or not a scalar. */
  scalar(value: YamlValue, path: string): string | number | boolean | undefined {
    const node = this.#resolved(value.node);
    const content: unknown = isScalar(node) ? node.value : undefined;
    if (typeof content === "string" || typeof content === "number" || typeof content === "boolean")
      return content;
    if (isEmpty(node)) this.report(value.origin, path, "has no value", "set a value or remove the key");
    else this.report(value.origin, path, `must be a scalar, got ${describe(node)}`, "use a single value");
    return undefined;
  }

  /** Returns a scalar's source text, such as `07` for the number 7. */
  spelling(value: YamlValue): string | undefined {
    const node = this.#resolved(value.node);
    return isScalar(node) ? node.source : undefined;
  }
}

function isEmpty(node: Node | null | undefined): boolean {
  return node === null || node === undefined || (isScalar(node) && node.value === null);
}

function describe(node: Node | null | undefined): string {
  if (isMap(node)) return "a map";
  if (isSeq(node)) return "a list";
  return isEmpty(node) ? "an empty value" : "a single value";
}
