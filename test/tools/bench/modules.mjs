// Runs the `holdfast` CLI from unbundled modules, so that a CPU profile can attribute time to each one.
import { main } from "../../../dist/cli/main.js";

process.exitCode = await main(process.argv.slice(2));
