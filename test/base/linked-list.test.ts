/** Tests the linked list that keeps entries in eviction order. */
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { InvariantError } from "../../src/base/assert.ts";
import { LinkedList, type ListNode } from "../../src/base/linked-list.ts";
import { check } from "../support/prop.ts";

describe("LinkedList", () => {
  it("preserves insertion order across arbitrary removals", () => {
    check(
      fc.property(fc.array(fc.option(fc.nat(), { nil: undefined })), (steps) => {
        const list = new LinkedList<number>();
        const nodes: ListNode<number>[] = [];
        steps.forEach((step, i) => {
          if (step === undefined || nodes.length === 0) nodes.push(list.add(i));
          else list.remove(nodes.splice(step % nodes.length, 1)[0] as ListNode<number>);

          expect([...list]).toEqual(nodes.map(({ item }) => item));
          expect([list.size, list.oldest]).toEqual([nodes.length, nodes[0]?.item]);
        });
      }),
    );
  });

  it("allows removing the current item during iteration", () => {
    const list = new LinkedList<string>();
    for (const item of ["a", "b", "c"]) list.add(item);

    const seen: string[] = [];
    for (const item of list) {
      seen.push(item);
      list.removeOldest();
    }

    expect([seen, list.size, list.oldest]).toEqual([["a", "b", "c"], 0, undefined]);
  });

  it("throws when a node is removed twice or belongs to another list", () => {
    const list = new LinkedList<string>();
    const node = list.add("a");
    list.add("b");
    const foreign = new LinkedList<string>().add("a");

    expect(() => list.remove(foreign)).toThrow(InvariantError);
    list.remove(node);
    expect(() => list.remove(node)).toThrow(InvariantError);
    expect([...list]).toEqual(["b"]);
  });
});
