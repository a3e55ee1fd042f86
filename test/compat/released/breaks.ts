/**
 * The deliberate breaks of the last release's public interface. The compatibility tests accept these and no others.
 * Empty the list when you record a release.
 */
import { fileURLToPath } from "node:url";
import { present } from "../../../src/base/assert.ts";
import { releases } from "../recording.ts";

interface Break {
  /** A phrase of the one line under "To upgrade" in the changelog that tells users what to do. */
  readonly step: string;
  /** What `breakingChangesOf` reports. */
  readonly surface?: readonly string[];
  /** The paths that `lost-types.ts` reports. */
  readonly types?: readonly string[];
  /** The recorded lines that are gone. */
  readonly python?: readonly string[];
  readonly go?: readonly string[];
  readonly java?: readonly string[];
  readonly chart?: readonly string[];
  /** The examples that no longer compile, which `tsconfig.json` excludes. */
  readonly programs?: readonly string[];
  /** The recorded fields that the CLI no longer prints. */
  readonly output?: readonly string[];
  /** The upgrade step as data: the recorded invocations of these commands get these arguments. */
  readonly arguments?: { readonly commands: readonly string[]; readonly added: readonly string[] };
}

const listed = [
  {
    step: "Pass `--ttl` to `holdfast acquire`",
    arguments: { commands: ["acquire", "session create"], added: ["--ttl", "15s"] },
  },
  { step: "no longer prints its session ID", output: ["unrenewed: sessionId string"] },
  {
    step: "A fencing guard needs a store",
    types: ["holdfast/fencing.createFenceGuard.(0)", "holdfast/fencing.createFenceGuard.(0).store"],
    programs: ["guarded-server.ts"],
  },
  {
    step: "omit a holder's `fence`",
    surface: ["Lock.holders[].fence is now optional", "Semaphore.holders[].fence is now optional"],
  },
  { step: "Replace `:start-job`", surface: ["POST /v1/claims/{id}:start-job was removed"] },
] as const satisfies readonly Break[];

export const breaks: readonly Break[] = listed;

export type BrokenType = Extract<(typeof listed)[number], Required<Pick<Break, "types">>>["types"][number];

export const lastRelease = present(releases.at(-1), "the last release");

/** Returns the path of a file in the last release's recording. */
export function recordedPath(file: string): string {
  return fileURLToPath(new URL(`${lastRelease}/${file}`, import.meta.url));
}

/** Returns the listed findings of one kind, sorted. A test must find exactly these, so that none is stale. */
export function listedBreaks(kind: Exclude<keyof Break, "step" | "arguments">): readonly string[] {
  return breaks.flatMap((one) => one[kind] ?? []).sort();
}

/** Returns a recorded command line after the upgrade steps. */
export function upgraded(words: readonly string[]): readonly string[] {
  const added = breaks.flatMap(({ arguments: step }) =>
    step?.commands.some((command) => words.join(" ").startsWith(`${command} `)) === true ? step.added : [],
  );
  return [...words, ...added];
}
