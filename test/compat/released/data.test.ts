/**
 * Checks that the current build can start from each release's data directory, and that the CLI commands still
 * print the same fields.
 */
import { readdirSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { freePorts } from "../../support/ports.ts";
import { releases } from "../recording.ts";
import { listedBreaks, upgraded } from "./breaks.ts";
import { type Used, use } from "./use.ts";

test("every release has a folder, and every folder a release", () => {
  const entries = readdirSync(new URL(".", import.meta.url), { withFileTypes: true });

  const folders = entries.filter((entry) => entry.isDirectory()).map(({ name }) => name);

  expect(folders.toSorted()).toEqual(releases.toSorted());
});

test.each(releases)(
  "a data directory written by release %s still yields the recorded backup, API responses and CLI output",
  async (release) => {
    const folder = new URL(`${release}/`, import.meta.url);
    const recorded = JSON.parse(readFileSync(new URL("used.json", folder), "utf8")) as Used;

    const current = await use(fileURLToPath(new URL("data", folder)), {
      paths: Object.keys(recorded.answers),
      // The command in the first recording waits only 200 ms. On a busy machine, it can time out before it
      // reports that it is waiting.
      commands: recorded.commands.map(({ words }) =>
        upgraded(words).map((arg) => (arg === "200ms" ? "2s" : arg)),
      ),
      ports: await freePorts(2),
    });

    expect(current.backup).toEqual(recorded.backup);
    expect(current.answers).toMatchObject(recorded.answers);
    const lost = recorded.commands.flatMap(({ words, exitCode, fields }, index) => {
      const output = current.commands[index];
      const missing = fields.filter(
        (field) => !output?.fields.includes(field) && !listedBreaks("output").includes(field),
      );
      const exitCodeChange =
        output?.exitCode === exitCode ? [] : [`exit code ${exitCode}, now ${output?.exitCode}`];
      return [...exitCodeChange, ...missing].map((one) => `holdfast ${words.join(" ")}: ${one}`);
    });
    expect(lost).toEqual([]);
  },
);
