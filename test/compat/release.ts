/** Loads the encoders, the lock machine and the random histories of a release from its sources. */
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { runnerImport } from "vite";
import { present } from "../../src/base/assert.ts";
import { readSchemas, type Schema } from "./schema.ts";

/** These modules use the current build's types. The recorder uses only what all releases have in common. */
type Modules = typeof import("../../src/server/snapshots/backup-file.ts") &
  typeof import("../../src/core/codec/command.ts") &
  typeof import("../../src/core/codec/entry.ts") &
  typeof import("../../src/core/locks/machine.ts") &
  typeof import("../../src/core/locks/packed/state.ts") &
  typeof import("../../src/core/locks/snapshot/hash.ts") &
  typeof import("../../src/core/locks/snapshot/image.ts") &
  typeof import("../../src/server/node/snapshot-maker.ts") &
  typeof import("../../src/core/raft/configuration.ts") &
  typeof import("../core/locks/histories.ts");

export interface Release extends Modules {
  readonly schemas: Readonly<Record<"entry" | "command" | "record", Schema>>;
}

/**
 * The paths of the recorder's required modules, across all releases. When a module moves, add the new path
 * and keep the old one.
 */
const paths = [
  "src/backup/file.ts",
  "src/codec/command.ts",
  "src/codec/entry.ts",
  "src/locks/canonical.ts",
  "src/locks/commands.ts",
  "src/locks/image.ts",
  "src/locks/machine.ts",
  "src/locks/packed/state.ts",
  "src/locks/snapshot/hash.ts",
  "src/locks/snapshot/image.ts",
  "src/node/snapshot-maker.ts",
  "src/raft/configuration.ts",
  "src/raft/types.ts",
  "test/locks/histories.ts",
  // Since 0.3.0.
  "src/core/codec/command.ts",
  "src/core/codec/entry.ts",
  "src/core/locks/commands.ts",
  "src/core/locks/machine.ts",
  "src/core/locks/packed/state.ts",
  "src/core/locks/snapshot/hash.ts",
  "src/core/locks/snapshot/image.ts",
  "src/core/raft/configuration.ts",
  "src/core/raft/types.ts",
  "src/server/node/snapshot-maker.ts",
  "src/server/snapshots/backup-file.ts",
  "test/core/locks/histories.ts",
];

/** `folder` holds the sources of the release. */
export async function loadRelease(folder: string): Promise<Release> {
  const file = join(folder, "recorded.ts");
  const lines = [
    ...paths.filter((path) => existsSync(join(folder, path))).map((path) => `export * from "./${path}";`),
    'import type { Command, EntryKind, ImageRecord } from "./recorded.ts";',
    "export interface Recorded { entry: EntryKind; command: Command; record: ImageRecord }",
  ];
  writeFileSync(file, lines.join("\n"));
  const { module } = await runnerImport<Modules>(file, { root: folder, logLevel: "error" });
  const schemas = readSchemas(file, "Recorded");
  const schemaOf = (name: string): Schema => present(schemas.get(name), name);
  return {
    ...module,
    schemas: { entry: schemaOf("entry"), command: schemaOf("command"), record: schemaOf("record") },
  };
}
