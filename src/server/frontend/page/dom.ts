/**
 * Types for the subset of the DOM that the page uses. TypeScript's DOM library is not used, because it would
 * apply to the whole project. A mistaken use of `document` in server code would then compile without errors.
 */

export interface DomNode {
  readonly nodeType: number;
  readonly childNodes: ArrayLike<DomNode>;
  readonly isConnected: boolean;
  textContent: string | null;
  insertBefore(node: DomNode, before: DomNode | null): void;
  removeChild(node: DomNode): void;
}

export interface DomElement extends DomNode {
  readonly localName: string;
  readonly id: string;
  /** The value of an input field. */
  value: string;
  getAttribute(name: string): string | null;
  getAttributeNames(): readonly string[];
  setAttribute(name: string, value: string): void;
  removeAttribute(name: string): void;
  closest(selector: string): DomElement | null;
  querySelectorAll(selector: string): ArrayLike<DomElement>;
  getBoundingClientRect(): { readonly left: number };
  focus(options?: { readonly preventScroll: boolean }): void;
}

interface DomEvent {
  readonly target: DomElement;
  /** Set for keyboard events. */
  readonly key?: string;
  preventDefault(): void;
}

export interface DomDocument {
  readonly body: DomElement;
  readonly activeElement: DomElement | null;
  readonly visibilityState: "visible" | "hidden";
  title: string;
  createElement(tag: string): DomElement;
  createElementNS(namespace: string, tag: string): DomElement;
  createTextNode(text: string): DomNode;
  getElementById(id: string): DomElement | null;
  addEventListener(event: string, listener: (event: DomEvent) => void): void;
}

export interface DomWindow {
  readonly document: DomDocument;
  readonly location: { hash: string };
  readonly history: { replaceState(state: null, title: "", url: string): void };
  scrollTo(x: number, y: number): void;
  addEventListener(event: string, listener: () => void): void;
}
