/** Holdfast under load from the Java client (java-load/JavaLoad.java), to compare that client with Curator. */
import { join } from "node:path";
import { compileDriver } from "../../../interop/java/java.ts";
import { holdfast } from "./holdfast.ts";
import { sources } from "./programs.ts";
import type { System } from "./system.ts";

const build = (): string => compileDriver(join(sources, "java-load/JavaLoad.java"));

export const holdfastWithJava: System = {
  ...holdfast,
  description: "3 Holdfast nodes, default settings; threads that share one Java client",
  workloads: ["W1a", "W2"],
  requirements: { "default-jdk-headless": "javac" },
  build,
  get load() {
    return ["java", "-XX:-UsePerfData", "-cp", build(), "JavaLoad"] as const;
  },
};
