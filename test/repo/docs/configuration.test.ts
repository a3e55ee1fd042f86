/** Checks the example in docs/reference/configuration-keys.md. */
import { expect, it } from "vitest";
import { parseClusterFile } from "../../../src/server/config/cluster-file.ts";
import { readManual } from "../../support/manual.ts";

it("the example cluster file in docs/reference/configuration-keys.md is valid", () => {
  const [, text = ""] = /```yaml\n([^]*?)```/.exec(readManual("reference/configuration-keys.md")) ?? [];
  const parsed = parseClusterFile({ file: "cluster.yaml", text, environment: {}, flags: new Map() });

  expect(parsed.config.members.length).toBe(3);
});
