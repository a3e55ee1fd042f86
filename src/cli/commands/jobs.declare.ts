/** Declares `holdfast jobs` and `holdfast keys`. */
import type { CommandTable } from "../declare.ts";

export const jobCommands: CommandTable = {
  "jobs [prefix]": {
    summary: "list monitored jobs, overdue and failing ones first",
    details: [
      "A lock becomes a monitored job with `holdfast run --schedule` or `--overdue-after`, or the same in a library. A job is failing if its",
      "last run did not succeed, and overdue if it has not succeeded in time.",
    ],
    operands: { prefix: "list only jobs whose names start with this prefix" },
    options: {
      "--check": "list only overdue and failing jobs, and exit with 1 if there is one, or no job at all",
    },
    examples: {
      "holdfast jobs": "see when each job last succeeded",
      "holdfast jobs cron/ --check": "use as a health check",
    },
    load: async () => (await import("./jobs.ts")).list,
  },
  "jobs rm <name>": {
    summary: "stop monitoring a job",
    details: [
      "The job's next run with --schedule or --overdue-after monitors it again. Its history and --once keys stay.",
      "The job's time zone is forgotten, so a later run with --schedule needs --time-zone.",
    ],
    operands: { name: "the job's lock" },
    examples: { "holdfast jobs rm cron/backup": "silence the alerts of a retired job" },
    load: async () => (await import("./jobs.ts")).remove,
  },
  "keys <name> [key...]": {
    summary: "show which worker has each key of a library's divide call",
    details: [
      "A key is held, delayed (in a lock-delay), failed (or lost, within the last minute) or none. Exits with 1 unless all keys are held.",
      "The cluster knows only the keys that are in use or have just failed, so pass the expected keys to find all that have no worker.",
    ],
    operands: { name: "the name that the workers pass to divide", key: "a key that must have a worker" },
    examples: {
      "holdfast keys orders": "list the keys and their workers",
      "holdfast keys orders 0 1 2 3": "use as a health check",
    },
    load: async () => (await import("./keys.ts")).listKeys,
  },
};
