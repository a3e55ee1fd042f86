/** Renders explanations: that of one name, and the list of what needs attention. Pure. */

import { type Attention, allClearOf } from "../../../diagnosis/explain.ts";
import type { Explanation } from "../../../diagnosis/explanation.ts";
import { commandBlock } from "./components.ts";
import { hashOf } from "./location.ts";
import { untrustedText } from "./untrusted-text.ts";
import { type Child, part, type VirtualNode } from "./vdom.ts";

export function explanationPanel(explanation: Explanation): VirtualNode {
  const attributes = { class: `finding ${explanation.level}`, "aria-label": "Explanation" };
  return part(
    "section",
    attributes,
    part("strong", {}, untrustedText(explanation.summary)),
    bodyOf(explanation),
  );
}

function bodyOf({ details, stderr, steps }: Explanation): Child {
  const lines = stderr?.trimEnd().replaceAll("\t", "    ").split(/\r?\n/);
  return [
    details.map((sentence) => part("p", {}, untrustedText(sentence))),
    lines &&
      part(
        "pre",
        {},
        lines.map((line) => [untrustedText(line), "\n"]),
      ),
    steps.map(({ text, command }, at) => [
      part("p", {}, at === 0 ? part("b", {}, "Next: ") : undefined, untrustedText(text)),
      command && commandBlock(command),
    ]),
  ];
}

/** Omits the cluster's own health, which is in the banner above. */
export function attentionPanel(attention: Attention): Child {
  const { items, omitted } = attention;
  const caveats = omitted.map((sentence) => part("p", { class: "none" }, untrustedText(sentence)));
  if (items.length === 0)
    return part(
      "div",
      { class: omitted.length === 0 ? "banner good" : "panel" },
      part("strong", {}, allClearOf(attention)),
      caveats,
    );
  const shown = items.filter(({ kind }) => kind !== "cluster");
  if (shown.length === 0) return caveats.length > 0 ? part("div", { class: "panel" }, caveats) : undefined;
  return part(
    "section",
    { id: "attention", "aria-label": "Needs attention" },
    part("h2", {}, "Needs attention"),
    shown.map(attentionItem),
    caveats,
  );
}

function attentionItem(explanation: Explanation): VirtualNode {
  const { kind, name, level, summary, stderr, details } = explanation;
  const attributes = { class: `finding ${level}`, "data-key": `${kind} ${name}` };
  const title = part("strong", {}, untrustedText(summary));
  if (kind === "limit") return part("div", attributes, title, bodyOf(explanation));
  const href = hashOf({ kind: kind === "semaphore" ? kind : "lock", name });
  const hint = stderr?.trimEnd().split("\n").at(-1) ?? details.at(-1) ?? "";
  return part(
    "div",
    attributes,
    part("a", { href }, title),
    part("p", { class: "small" }, untrustedText(hint)),
  );
}
