/**
 * Checks the unit files in docs/deploy/systemd. If systemd is installed, it must accept them. The exit
 * codes in the node's unit must match the server's.
 */
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { exitCodes } from "../../src/cli/exit-codes.ts";
import { createProgram } from "../../src/cli/program.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";

const text = readFileSync(new URL("../../docs/deploy/systemd/holdfast@.service", import.meta.url), "utf8");
const hasSystemd = spawnSync("systemd-analyze", ["--version"]).status === 0;

/** Parses a unit file into `Key=value` pairs by section. */
function sectionsOf(unit: string): Readonly<Record<string, Readonly<Record<string, string>>>> {
  const sections: Record<string, Record<string, string>> = {};
  let current = "";
  for (const line of unit.split("\n")) {
    const [, name] = /^\[(\w+)\]$/.exec(line) ?? [];
    const [, key, value = ""] = /^(\w+)=(.*)$/.exec(line) ?? [];
    if (name !== undefined) current = name;
    else if (key !== undefined) {
      if (key !== "Environment") expect(sections[current]?.[key], `duplicate key ${key}`).toBeUndefined();
      sections[current] = { ...sections[current], [key]: value };
    } else expect(line).toMatch(/^(#.*)?$/);
  }
  return sections;
}

/** Runs `systemd-analyze verify` on a copy of the unit whose ExecStart points to an existing executable. */
function verify(
  unit: string,
  name = "holdfast@n1.service",
): { readonly status: number | null; readonly stderr: string } {
  const temporary = temporaryDirectory();
  const file = join(temporary.path, name);
  writeFileSync(file, unit.replace(/^ExecStart=\S+/m, `ExecStart=${process.execPath}`));
  const { status, stderr } = spawnSync("systemd-analyze", ["verify", "--man=no", file], { encoding: "utf8" });
  temporary.remove();
  // Ignore warnings about other units on this machine.
  const ours = stderr.split("\n").filter((line) => line.includes("holdfast"));
  return { status, stderr: ours.join("\n") };
}

describe("the systemd unit in docs/reference/run.md", () => {
  const page = readFileSync(new URL("../../docs/reference/run.md", import.meta.url), "utf8");
  const unit = /```ini\n(.*?)```/s.exec(page)?.[1] ?? "";

  test("sends the stop signal only to `holdfast run`, not to its command", () => {
    const { Service: service = {} } = sectionsOf(unit);

    expect(service["ExecStart"]).toMatch(/^\/usr\/bin\/holdfast run /);
    expect(service["KillMode"]).toBe("mixed");
  });

  test.skipIf(!hasSystemd)("passes systemd-analyze verify", () => {
    expect(verify(unit)).toEqual({ status: 0, stderr: "" });
  });
});

describe("docs/deploy/systemd/holdfast@.service", () => {
  const { Unit: unit = {}, Service: service = {}, Install: install = {}, ...others } = sectionsOf(text);

  test("has three sections and starts the server with valid options", () => {
    const args = (service["ExecStart"] ?? "").split(" ");
    const server = createProgram({ argv: [], ended: () => {} }, "0").commands.find(
      (command) => command.name() === args[1],
    );

    expect(others).toEqual({});
    expect(unit["Description"]).toContain("%i");
    expect(install["WantedBy"]).toBe("multi-user.target");
    expect(args.slice(0, 2)).toEqual(["/usr/bin/holdfast", "server"]);
    const flags = args.filter((word) => word.startsWith("--"));
    expect(flags).toEqual(["--config", "--id", "--data"]);
    for (const flag of flags) expect(server?.options.map(({ long }) => long)).toContain(flag);
    expect(args.at(-1)).toBe(`/var/lib/${service["StateDirectory"]}`);
  });

  test("restarts on transient failures, but not on those that need operator intervention", () => {
    const { usage, fault, cannotListen, removed, cannotCreate, configuration } = exitCodes;
    const prevented = (service["RestartPreventExitStatus"] ?? "").split(" ");

    expect(service["Restart"]).toBe("on-failure");
    // A read error in a memory-mapped file kills the process with SIGBUS.
    expect(prevented).toEqual([
      ...[usage, fault, removed, cannotCreate, configuration].map(String),
      "SIGBUS",
    ]);
    expect(prevented).not.toContain(String(cannotListen));
  });

  test("sets no limits that would break Node or cut a graceful shutdown short", () => {
    expect(service["MemoryDenyWriteExecute"]).toBeUndefined();
    expect(Number(service["LimitNOFILE"])).toBeGreaterThan(10_000);
    // The stop timeout must be longer than the server's own shutdown timeout.
    expect(Number(service["TimeoutStopSec"])).toBeGreaterThan(15);
  });

  test("has a comment for every group of settings", () => {
    const groups = text.split("[Service]\n")[1]?.split("\n\n").slice(1, -1) ?? [];

    expect(groups.length).toBeGreaterThan(5);
    for (const group of groups) expect(group.trimStart()).toMatch(/^# /);
  });

  test.skipIf(!hasSystemd)("passes systemd-analyze verify, unlike a copy with a misspelled setting", () => {
    const misspelled = verify(text.replace("ProtectHome=yes", "ProtectHomes=yes"));

    expect(verify(text)).toEqual({ status: 0, stderr: "" });
    expect(misspelled.stderr).toContain("ProtectHomes");
  });
});

describe.skipIf(!hasSystemd)("the backup units in docs/deploy/systemd", () => {
  test.each(["holdfast-backup.service", "holdfast-backup.timer"])(
    "%s passes systemd-analyze verify",
    (name) => {
      const unit = readFileSync(new URL(`../../docs/deploy/systemd/${name}`, import.meta.url), "utf8");

      expect(verify(unit, name)).toEqual({ status: 0, stderr: "" });
    },
  );
});
