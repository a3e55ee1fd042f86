/** Lists the public surface of a Java client, as recorded in `java.txt` for each release. */
import { execFileSync } from "node:child_process";

/** Returns one sorted line for each public type, and one for each of its public or protected members. */
export function surfaceOf(jar: string): readonly string[] {
  const classes = execFileSync("jar", ["--list", "--file", jar], { encoding: "utf8" })
    .split("\n")
    .filter((path) => path.endsWith(".class") && !path.endsWith("package-info.class"))
    .map((path) => path.slice(0, -".class".length));
  const listing = execFileSync("javap", ["-protected", "-constants", "-cp", jar, ...classes], {
    encoding: "utf8",
  });
  const types = listing.replaceAll("com.example.holdfast.", "").matchAll(/^(public .*) \{\n([\s\S]*?)^\}/gm);
  return [...types]
    .flatMap(([, header = "", body = ""]) => {
      const name = /(?:class|interface) ([\w.$]+)/.exec(header)?.[1];
      const members = body.split("\n").filter((line) => line !== "");
      return [header, ...members].map((line) => `${name}: ${line.trim().replace("synchronized ", "")}`);
    })
    .sort();
}
