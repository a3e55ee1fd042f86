import { describe, expect, it } from "vitest";
import { untrustedText } from "../../../../src/server/frontend/page/untrusted-text.ts";
import { htmlOf, part } from "../../../../src/server/frontend/page/vdom.ts";

describe("rendering the virtual DOM to HTML", () => {
  it("escapes text in elements and attributes", () => {
    const hostile = `<img src=x onerror="alert('1')">&amp;`;

    expect(htmlOf(part("a", { title: hostile }, hostile))).toBe(
      '<a title="&lt;img src=x onerror=&quot;alert(&#39;1&#39;)&quot;&gt;&amp;amp;">' +
        "&lt;img src=x onerror=&quot;alert(&#39;1&#39;)&quot;&gt;&amp;amp;</a>",
    );
  });

  it("omits undefined values and does not close void elements", () => {
    expect(
      htmlOf(part("p", { id: undefined, class: "" }, undefined, ["a", ["b", undefined]], part("input"))),
    ).toBe('<p class="">ab<input></p>');
  });

  it("merges adjacent text nodes, as an HTML parser does", () => {
    expect(part("p", {}, "a", "", "b", part("b"), "c").children).toEqual(["ab", part("b"), "c"]);
  });
});

describe("user-supplied text", () => {
  it.each([
    ["orders/42", "orders/42"],
    ["注文 🔒", "注文 🔒"],
    // Right-to-left override.
    ["a\u202eb", 'a<span class="unseen">U+202E</span>b'],
    ["a\u200bb\u0000", 'a<span class="unseen">U+200B</span>b<span class="unseen">U+0000</span>'],
    // Zero-width joiner, which emoji sequences and Persian need.
    ["👩\u200d🔧", "👩\u200d🔧"],
  ])("%j is bidi-isolated, with invisible characters shown as code points", (text, html) => {
    expect(htmlOf(part("p", {}, untrustedText(text)))).toBe(`<p><bdi>${html}</bdi></p>`);
  });
});
