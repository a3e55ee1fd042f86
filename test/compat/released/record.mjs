// `node test/compat/released/record.mjs COMMIT` records a release's public interface in its own folder, and
// the tests in this directory check all later builds against it. The working tree must match the commit. An
// existing recording is never overwritten. Uses ports 11000 to 11021.
import { fileURLToPath } from "node:url";
import { runnerImport } from "vite";

// The script must run during the import, because Vite loads no further modules afterwards.
await runnerImport(fileURLToPath(new URL("record.ts", import.meta.url)), { logLevel: "error" });
