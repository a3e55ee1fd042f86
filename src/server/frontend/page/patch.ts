/**
 * Patches a DOM subtree to match a virtual tree, leaving unchanged nodes untouched. The text selection, typed
 * input and keyboard focus are preserved, even when their row moves.
 */
import type { VirtualElement, VirtualNode } from "./vdom.ts";

const elementType = 1;
const textType = 3;
const svgTags: ReadonlySet<string> = new Set(["svg", "g", "rect", "line", "circle", "text"]);

export function patch(document: Document, parent: Element, trees: readonly VirtualNode[]): void {
  const focused = document.activeElement;
  patchChildren(document, parent, trees);
  // Moving an element drops its focus, so restore it.
  if (focused !== null && focused !== document.activeElement && focused.isConnected)
    (focused as HTMLElement | SVGElement).focus({ preventScroll: true });
}

function patchChildren(document: Document, parent: Element, trees: readonly VirtualNode[]): void {
  const before = Array.from(parent.childNodes);
  const keyed = new Map<string, Node>();
  const others: Node[] = [];
  for (const node of before) {
    const key = keyOf(node);
    if (key === null) others.push(node);
    else keyed.set(key, node);
  }
  const kept = new Set<Node>();
  const wanted = trees.map((tree) => {
    const key = typeof tree === "string" ? undefined : tree.attributes["data-key"];
    // Without a key, reuse the next unused node of the same kind. Skipped nodes are no longer on the page.
    const found =
      key === undefined ? others.find((node) => !kept.has(node) && isLike(node, tree)) : keyed.get(key);
    const isFit = found !== undefined && !kept.has(found) && isLike(found, tree);
    const node = isFit ? found : createDomNode(document, tree);
    kept.add(node);
    if (typeof tree === "string") {
      if (node.textContent !== tree) node.textContent = tree;
    } else patchElement(document, node as Element, tree);
    return node;
  });
  for (const node of before) if (!kept.has(node)) parent.removeChild(node);
  wanted.forEach((node, at) => {
    const existing = parent.childNodes[at] ?? null;
    if (existing !== node) parent.insertBefore(node, existing);
  });
}

function keyOf(node: Node): string | null {
  return node.nodeType === elementType ? (node as Element).getAttribute("data-key") : null;
}

function isLike(node: Node, tree: VirtualNode): boolean {
  if (typeof tree === "string") return node.nodeType === textType;
  if (node.nodeType !== elementType) return false;
  const { localName, id } = node as Element;
  return localName === tree.tag && id === (tree.attributes["id"] ?? "");
}

function createDomNode(document: Document, tree: VirtualNode): Node {
  if (typeof tree === "string") return document.createTextNode(tree);
  const { tag } = tree;
  return svgTags.has(tag)
    ? document.createElementNS("http://www.w3.org/2000/svg", tag)
    : document.createElement(tag);
}

function patchElement(document: Document, element: Element, { attributes, children }: VirtualElement): void {
  for (const name of element.getAttributeNames())
    if (!Object.hasOwn(attributes, name)) element.removeAttribute(name);
  for (const [name, value] of Object.entries(attributes))
    if (element.getAttribute(name) !== value) element.setAttribute(name, value);
  patchChildren(document, element, children);
}
