import { expect, it } from "vitest";
import { wantedOf as wantedByFlags } from "../../../../src/cli/operands.ts";
import { namesIn, requestedResources } from "../../../../src/clients/typescript/values/resources.ts";

it("the NFC and NFD forms of a name refer to the same lock", () => {
  const [macOS, linux] = ["Ru\u0308ck", "R\u00fcck"];

  expect(namesIn(requestedResources(macOS))).toEqual([linux]);
  expect(namesIn(requestedResources([macOS, { lock: macOS, mode: "shared" }, { semaphore: macOS }]))).toEqual(
    [linux, linux, linux],
  );
});

it("a lock that is listed twice in the same mode counts once", () => {
  expect(
    namesIn(requestedResources(["a", "b", { lock: "a", mode: "exclusive" }, "Ru\u0308ck", "R\u00fcck"])),
  ).toEqual(["a", "b", "R\u00fcck"]);
  expect(namesIn(wantedByFlags("a", { also: ["b", "a"], alsoShared: ["c", "c"] }))).toEqual(["a", "b", "c"]);
});

it("the client does not deduplicate a lock listed in two modes or a semaphore listed twice, leaving the cluster to reject them", () => {
  const resources = ["a", { lock: "a", mode: "shared" }, { semaphore: "s" }, { semaphore: "s" }] as const;

  expect(namesIn(requestedResources(resources))).toEqual(["a", "a", "s", "s"]);
});
