/**
 * Checks that the tables in docs/CONFIGURATION.md match the cluster file's keys and the replicated settings.
 * `UPDATE=1` regenerates them.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { settingBounds, settingNames } from "../../../src/core/locks/settings.ts";
import { parseClusterFile } from "../../../src/server/config/cluster-file.ts";
import { clusterFileSchema, type JsonSchema } from "../../../src/server/config/json-schema.ts";
import { type FieldType, fields } from "../../../src/server/config/schema.ts";
import { root } from "../../support/root.ts";

const path = join(root, "docs/CONFIGURATION.md");

/** Asserts that the table under `heading` has exactly these rows. With `UPDATE=1`, writes them first. */
function expectTable(heading: string, rows: readonly string[]): void {
  const table = new RegExp(`(\\n## ${heading}\\n[^]*?\\n\\|---.*\\n)((?:\\|.*\\n)*)`);
  const text = `${rows.join("\n")}\n`;
  if (process.env["UPDATE"] === "1") {
    const page = readFileSync(path, "utf8");
    writeFileSync(
      path,
      page.replace(table, (_, before: string) => `${before}${text}`),
    );
  }
  expect(table.exec(readFileSync(path, "utf8"))?.[2]).toBe(text);
}

/** Formats the value in the largest unit that divides it evenly. */
function inUnits(value: number, units: readonly (readonly [number, string])[]): string {
  const [size, unit] = units.find(([one]) => value >= one && value % one === 0) ?? [1, ""];
  return `${String(value / size).replace(/\B(?=(\d{3})+$)/g, " ")} ${unit}`.trim();
}

function formatValue(name: string, value: number): string {
  if (/Ms(Max)?$/.test(name)) {
    return inUnits(value, [
      [86_400_000, "d"],
      [3_600_000, "h"],
      [60_000, "min"],
      [1_000, "s"],
      [1, "ms"],
    ]);
  }
  if (!name.endsWith("Bytes")) return inUnits(value, []);
  return inUnits(value, [
    [2 ** 30, "GiB"],
    [2 ** 20, "MiB"],
    [2 ** 10, "KiB"],
  ]);
}

function defaultOf(name: string, type: FieldType): string {
  switch (type.kind) {
    case "integer":
      return formatValue(name, type.fallback);
    case "boolean":
      return String(type.fallback);
    default:
      return "";
  }
}

function memberRows(): readonly string[] {
  const { members } = clusterFileSchema()["properties"] as {
    readonly members: { readonly description: string; readonly items: JsonSchema };
  };
  const keys = Object.entries(members.items["properties"] as Readonly<Record<string, JsonSchema>>);
  return [
    `| \`members\` | | ${members.description} |`,
    ...keys.map(([key, { description }]) => `| \`members[].${key}\` | | ${description} |`),
  ];
}

it("docs/CONFIGURATION.md lists every cluster file key with its default", () => {
  const [name = "", ...others] = fields
    .filter(({ path: key }) => !key.startsWith("settings."))
    .map(({ path: key, type, doc }) =>
      `| \`${key}\` | ${defaultOf(key, type)} | ${doc} |`.replace("|  |", "| |"),
    );

  expectTable("Keys", [name, ...memberRows(), ...others]);
});

it("docs/CONFIGURATION.md lists every replicated setting with its default", () => {
  const rows = settingNames.map((name) => {
    const { fallback, doc } = settingBounds[name];
    return `| \`${name}\` | ${formatValue(name, fallback)} | ${doc} |`;
  });

  expectTable("Replicated settings", rows);
});

it("the example cluster file in docs/CONFIGURATION.md is valid", () => {
  const [, text = ""] = /```yaml\n([^]*?)```/.exec(readFileSync(path, "utf8")) ?? [];
  const parsed = parseClusterFile({ file: "cluster.yaml", text, environment: {}, flags: new Map() });

  expect(parsed.config.members.length).toBe(3);
});
