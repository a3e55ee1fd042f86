/**
 * Builds the command tree: names, options and examples. Each implementation is imported only when its command
 * runs.
 */
import { Command } from "commander";
import { bridgeCommands } from "./commands/bridge.declare.ts";
import { accessCommands, clusterCommands } from "./commands/cluster.declare.ts";
import { jobCommands } from "./commands/jobs.declare.ts";
import { agentCommands, lockCommands, semaphoreCommands, sessionCommands } from "./commands/locks.declare.ts";
import { nodeCommands } from "./commands/nodes.declare.ts";
import { noteCommands } from "./commands/notes.declare.ts";
import {
  addCommonHelp,
  declareAll,
  endHelpWith,
  type ProgramHost,
  rejectUnknownCommands,
} from "./declare.ts";
import { connection } from "./options.ts";

/**
 * Creates the program, ready to parse `host.argv`. The program throws CommanderError instead of exiting the
 * process.
 */
export function createProgram(host: ProgramHost, version: string): Command {
  const program = new Command("holdfast");
  program
    .description(
      "A distributed lock service replicated with Raft: locks, semaphores, leader election and fencing tokens.",
    )
    .version(version, "-V, --version", "print the version")
    .helpOption("-h, --help", "print this help")
    .helpCommand("help [command]", "print the help for a command")
    .configureHelp({ showGlobalOptions: false, sortSubcommands: false })
    .configureOutput(host.output ?? {})
    .showSuggestionAfterError(true)
    .exitOverride();
  declareAll(program, host, "Locks:", lockCommands, connection);
  declareAll(program, host, "Jobs:", jobCommands, connection);
  declareAll(program, host, "Notes:", noteCommands, connection);
  declareAll(program, host, "Semaphores:", semaphoreCommands, connection);
  declareAll(program, host, "Sessions:", sessionCommands, connection);
  declareAll(program, host, "Nodes:", nodeCommands);
  declareAll(program, host, "Cluster:", clusterCommands, connection);
  declareAll(program, host, "Access control:", accessCommands, connection);
  declareAll(program, host, "Coding agents:", agentCommands, connection);
  declareAll(program, host, "Bridges:", bridgeCommands, connection);
  declareAll(program, host, "Other:", {
    "completion <shell>": {
      summary: "print a completion script for bash, zsh or fish",
      details:
        'Add eval "$(holdfast completion bash)" to ~/.bashrc, or eval "$(holdfast completion zsh)" to ~/.zshrc.',
      operands: { shell: "bash, zsh or fish" },
      examples: { "holdfast completion fish | source": "enable completion in the current fish session" },
      load: async () => (await import("./completion.ts")).completionOf(program),
    },
  });
  rejectUnknownCommands(program);
  addCommonHelp(program, {
    "holdfast acquire billing/close --ttl 10m": "acquire a lock for ten minutes",
    "holdfast ls": "list locks and their holders",
  });
  program.addHelpText("after", exitCodeHelp);
  endHelpWith(program, {
    "holdfast dev": "start a local three-node cluster",
    "holdfast run db/migrate -- ./migrate": "protect a command with a lock",
    "holdfast run cron/backup --schedule '0 3 * * *' --time-zone UTC --max-hold 2h -- ./backup.sh":
      "in every host's crontab: run a job on one of them, and monitor it",
    "holdfast elect mailer -- ./mailer": "elect a leader",
    "holdfast run gpu --permits 1 --capacity 4 -- ./train": "limit concurrency",
    "holdfast install --config cluster.yaml": "deploy a node (docs/operations/deploy-three-hosts.md)",
    "holdfast why": "find out what is wrong",
  });
  return program;
}

const exitCodeHelp = `
Exit codes:
    0  success
    1  request failed or was rejected
   64  usage error
   69  cluster unreachable, or no leader
   70  internal error or disk failure
   71  cannot listen on an address
   72  this node was removed from the cluster
   73  cannot create or use a file or directory
   75  lock not acquired
   77  not authenticated, or permission denied
   78  configuration error
   90  lock lost
   91  --max-hold expired
  126  command is not executable
  127  command not found`;
