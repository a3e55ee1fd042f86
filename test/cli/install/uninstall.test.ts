/** Which entries of /opt `holdfast uninstall` deletes. test/interop/systemd runs the command itself. */
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { isProgramCopy } from "../../../src/cli/install/archive.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";

function isDeleted(file: string): boolean {
  const temporary = temporaryDirectory();
  onTestFinished(() => temporary.remove());
  const path = join(temporary.path, file);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, "");
  return isProgramCopy(join(temporary.path, file.replace(/\/.*/, "")));
}

describe("uninstall", () => {
  it.each([
    "holdfast-0.5.0-0a1b2c3d/bin/holdfast",
    "holdfast-0.5.0-rc.1-12345678/package.json",
    "holdfast-0.5.0-0a1b2c3d.part/LICENSE.tmp",
  ])("deletes the installed program that contains %s", (file) => {
    expect(isDeleted(file)).toBe(true);
  });

  it.each([
    "holdfast-backup-20300107",
    "holdfast-0.4.0-20300107",
    "holdfast-data-20300107/n1/identity.json",
    "holdfast-scripts-20300107/bin/rotate",
    "holdfast-0.4.0-20300107/tls/ca.key",
  ])("keeps the operator's %s, whose date looks like a digest", (file) => {
    expect(isDeleted(file)).toBe(false);
  });
});
