// `npm run explore -- …`: compiles the explorer and the Raft core, then runs the explorer with the given
// arguments.
import { compile, run } from "../compile.mjs";

compile("test/tools/explore/tsconfig.json");
run("test/.artifacts/explore/test/tools/explore/main.js");
