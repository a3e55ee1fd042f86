/** The reference page for cluster file keys and replicated settings. */
import { settingBounds, settingNames } from "../../../../src/core/locks/settings.ts";
import { clusterFileSchema, type JsonSchema } from "../../../../src/server/config/json-schema.ts";
import { environmentName, type FieldType, fields } from "../../../../src/server/config/schema.ts";
import { readManual } from "../../../support/manual.ts";
import { appendedTo, code, table } from "./markdown.ts";

const durationUnits = { d: 86_400_000, h: 3_600_000, min: 60_000, s: 1_000, ms: 1 };
const sizeUnits = { GiB: 2 ** 30, MiB: 2 ** 20, KiB: 2 ** 10 };

/** Formats a value in the largest unit that divides it evenly. */
function formatValue(name: string, value: number): string {
  const units = /Ms(Max)?$/.test(name) ? durationUnits : name.endsWith("Bytes") ? sizeUnits : {};
  const [unit, size] = Object.entries<number>(units).find(([, one]) => value >= one && value % one === 0) ?? [
    "",
    1,
  ];
  return `${(value / size).toLocaleString("en-US")} ${unit}`.trim();
}

function defaultOf(name: string, type: FieldType): string {
  if (type.kind === "integer") return formatValue(name, type.fallback);
  return type.kind === "boolean" ? String(type.fallback) : "";
}

function memberRows(): readonly (readonly string[])[] {
  const { members } = clusterFileSchema()["properties"] as {
    readonly members: { readonly description: string; readonly items: JsonSchema };
  };
  const keys = Object.entries(members.items["properties"] as Readonly<Record<string, JsonSchema>>);
  return [
    [code("members"), "", members.description, ""],
    ...keys.map(([key, { description }]) => [code(`members[].${key}`), "", String(description), ""]),
  ];
}

export function configurationPage(): string {
  const keys = fields
    .filter(({ path }) => !path.startsWith("settings."))
    .map(({ path, type, doc }) => [code(path), defaultOf(path, type), doc, code(environmentName(path))]);
  const settings = settingNames.map((name) => {
    const { fallback, doc } = settingBounds[name];
    const isKey = fields.some(({ path }) => path === `settings.${name}`);
    return [
      code(name),
      formatValue(name, fallback),
      doc,
      isKey ? code(environmentName(`settings.${name}`)) : "",
    ];
  });
  const head = ["Key", "Default", "Meaning", "Environment variable"];
  return appendedTo(
    readManual("reference/configuration-keys.md"),
    "## Keys",
    "Write durations as whole milliseconds and sizes as bytes: `tickMs: 50`.",
    table(head, [...keys.slice(0, 1), ...memberRows(), ...keys.slice(1)]),
    "## Replicated settings",
    "The keys under `settings`. `electionTimeoutMaxMs` is derived from `timing` and cannot be set in a file.",
    table(head, settings),
  );
}
