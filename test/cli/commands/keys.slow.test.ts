/** Tests `holdfast keys` against workers of a real node. */
import { once } from "node:events";
import { expect, it, onTestFinished } from "vitest";
import { createHoldfast } from "../../../src/index.ts";
import { Cluster, holdfast as cli } from "../../support/cluster.ts";

it("keys shows each key's worker, and exits with 1 for a failing key, an expected one, or none at all", async () => {
  const cluster = await Cluster.start({ size: 1 });
  const holdfast = createHoldfast({ endpoints: cluster.urls, label: "web1" });
  onTestFinished(() => holdfast.shutdown().then(() => cluster.destroy()));
  const keys = (...args: string[]) => cli(["keys", ...args], cluster.urls);
  const statesOf = async (...args: string[]) =>
    JSON.parse((await keys(...args, "-o", "json")).stdout).items.map(
      ({ key, state }: never) => `${key}: ${state}`,
    );

  void holdfast.divide("good", ["a/é", "b"], (_, { signal }) => once(signal, "abort"));
  void holdfast.divide("bad", ["a"], { onError: () => undefined }, () => Promise.reject(new Error("failed")));

  await expect.poll(() => statesOf("good")).toEqual(["a/é: held", "b: held"]);
  await expect.poll(() => statesOf("bad")).toEqual(["a: failed"]);
  expect(await keys("good", "b")).toMatchObject({
    code: 0,
    stdout: expect.stringContaining("b\theld\tweb1\t"),
  });
  expect(await keys("good", "c")).toMatchObject({
    code: 1,
    stdout: expect.stringContaining("c\tnone\t-"),
    stderr: "1 of 3 keys have no worker\n",
  });
  expect(await keys("unknown")).toMatchObject({ code: 1, stderr: expect.stringContaining("check the name") });
});
