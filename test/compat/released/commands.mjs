// Runs several CLI commands in one process, which is much faster than a process per command. Takes a backup
// and a JSON list of argument lists. Prints the hash of the backup's state, then each command's output and
// exit code.

import { main } from "../../../dist/cli/main.js";
import { stateHash } from "../../../dist/core/locks/snapshot/hash.js";
import { readBackup } from "../../../dist/server/snapshots/backup-file.js";

const [backup, lines] = process.argv.slice(2);
process.setMaxListeners(0);
process.stdout.setMaxListeners(0);
process.stderr.setMaxListeners(0);
process.stdout.write(`${stateHash((await readBackup(backup)).loaded.state)}\n`);
for (const args of JSON.parse(lines)) process.stdout.write(`\nexit ${await main(args)}\n`);
process.exit();
