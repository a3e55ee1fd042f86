/** Declares `holdfast note` and `holdfast notes`. */
import type { CommandTable } from "../declare.ts";
import { env, nonEmpty, type Options, page } from "../options.ts";

const filters: Options = {
  "--lock <name>": ["match only this lock's note", nonEmpty],
  "--of-token <name>": [
    "match only notes last written with this access token (even a deleted one)",
    nonEmpty,
  ],
  "--older-than <duration>": "match only notes written at least this long ago",
};

export const noteCommands: CommandTable = {
  "note <text>": {
    summary: "write a held lock's note, which is passed to its next holder",
    details: [
      "Only the holder can write the note, which persists after the lock is released. The next command that runs under the lock",
      "receives it in HOLDFAST_NOTE. Inside `holdfast run`, no options are needed. Exit code 90 means that the lock was lost.",
    ],
    operands: { text: "the new note; '' removes it" },
    options: {
      "--lock <name>": "a lock held by any enclosing `run` (default: the innermost run's first lock)",
      "--claim <id>": "the claim that holds the lock (default: the enclosing run's)",
      "--session <id>": ["the session that holds the claim", env("HOLDFAST_SESSION")],
      "--claim-file <file>": "read the claim and session from a file written by acquire --claim-file",
    },
    examples: {
      "holdfast run import -c './import --from \"$HOLDFAST_NOTE\"'": "resume from the last run's checkpoint",
      'holdfast note "row 5000"': "inside ./import: save a checkpoint",
      'holdfast note -- "$LINE"': "write a note that may start with -",
    },
    load: async () => (await import("./note.ts")).note,
  },
  notes: {
    summary: "list and remove lock notes",
    examples: { "holdfast notes ls invoice/": "show which invoices were sent, and when" },
  },
  "notes ls [prefix]": {
    summary: "list notes, with their age, size and token",
    operands: { prefix: "match only locks whose names start with this prefix" },
    options: { ...filters, ...page },
    examples: { "holdfast notes ls --older-than 30d": "list candidates for removal" },
    load: async () => (await import("./notes.ts")).list,
  },
  "notes remove [prefix]": {
    summary: "remove notes and their recorded --once keys to free memory",
    details: [
      "Removes the notes that match all given filters, even if their locks are held. Jobs recorded as done can run again.",
      "`holdfast notes ls` with the same filters shows what would be removed.",
    ],
    operands: { prefix: "match only locks whose names start with this prefix" },
    options: { ...filters, "--all": "remove all notes" },
    examples: {
      "holdfast notes remove invoice/ --older-than 30d": "expire old records",
      "holdfast notes remove --of-token ci": "free up one access token's quota",
    },
    load: async () => (await import("./notes.ts")).remove,
  },
};
