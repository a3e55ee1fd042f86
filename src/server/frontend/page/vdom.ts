/**
 * A minimal virtual DOM. The server serializes the tree to HTML, and the browser patches its document to
 * match the tree. Both treat strings as plain text, so a lock name cannot inject markup. Pure.
 */

export interface VirtualElement {
  readonly tag: string;
  readonly attributes: Readonly<Record<string, string>>;
  readonly children: readonly VirtualNode[];
}

export type VirtualNode = VirtualElement | string;

/** `undefined` children are skipped. */
export type Child = VirtualNode | undefined | readonly Child[];

/** Creates a virtual element. Attributes whose value is undefined are omitted. */
export function part(
  tag: string,
  attributes: Readonly<Record<string, string | undefined>> = {},
  ...children: readonly Child[]
): VirtualElement {
  const present = Object.entries(attributes).filter(
    (entry): entry is [string, string] => entry[1] !== undefined,
  );
  return { tag, attributes: Object.fromEntries(present), children: joined(children.flatMap(flat)) };
}

function flat(child: Child): readonly VirtualNode[] {
  if (child === undefined || child === "") return [];
  return isList(child) ? child.flatMap(flat) : [child];
}

function isList(child: Child): child is readonly Child[] {
  return Array.isArray(child);
}

/** Merges adjacent text nodes, as an HTML parser does. */
function joined(children: readonly VirtualNode[]): readonly VirtualNode[] {
  const all: VirtualNode[] = [];
  for (const child of children) {
    const last = all[all.length - 1];
    if (typeof child === "string" && typeof last === "string") all[all.length - 1] = last + child;
    else all.push(child);
  }
  return all;
}

/** Void elements, which have no content and no end tag. */
const voidElements: ReadonlySet<string> = new Set(["input", "link", "meta"]);

export function htmlOf(tree: VirtualNode): string {
  if (typeof tree === "string") return escaped(tree);
  const { tag, attributes, children } = tree;
  const written = Object.entries(attributes).map(([name, value]) => ` ${name}="${escaped(value)}"`);
  const start = `<${tag}${written.join("")}>`;
  return voidElements.has(tag) ? start : `${start}${children.map(htmlOf).join("")}</${tag}>`;
}

const entities: Readonly<Record<string, string>> = {
  "&": "&amp;",
  "<": "&lt;",
  ">": "&gt;",
  '"': "&quot;",
  "'": "&#39;",
  // An HTML parser would normalize a carriage return to a line feed.
  "\r": "&#13;",
};

function escaped(text: string): string {
  return text.replace(/[&<>"'\r]/g, (character) => entities[character] ?? "");
}
