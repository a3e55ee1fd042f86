// `npm run mutants -- …`: compiles the unmodified simulator and the mutant runner, then runs the latter with
// the given arguments.
import { compile, run } from "../compile.mjs";

compile("test/tools/sim/mutants-tsconfig.json");
run("test/.artifacts/mutants/sound/test/tools/sim/mutants-main.js");
