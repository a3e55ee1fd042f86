// `npm run sim -- …`: compiles the simulator and the code under test, then runs it with the given arguments.
import { compile, run } from "../compile.mjs";

compile("test/tools/sim/tsconfig.json");
// Each seed runs different code for the first time, so skip the interpreter and compile immediately.
run("--always-sparkplug", "test/.artifacts/sim/test/tools/sim/main.js");
