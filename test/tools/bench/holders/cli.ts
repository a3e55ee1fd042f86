/** `holdfast run` and `holdfast elect` of the checkout given as the argument. See ../testbed/holders.ts for the protocol. */
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";

const lostExitCode = 90;

for await (const line of createInterface({ input: process.stdin })) {
  const [command, name = ""] = line.split(" ");
  if (command === "ping") console.log(`pong ${name}`);
  else start(command === "hold" ? "run" : "elect", name);
}
process.exit(0);

function start(command: string, name: string): void {
  // `cat` ends with this process, which has the other end of its stdin.
  const child = spawn(process.execPath, [
    `${process.argv[2]}/bin/holdfast.js`,
    command,
    name,
    "--json",
    "-v",
    "--",
    "cat",
  ]);
  let last = "";
  createInterface({ input: child.stderr }).on("line", (line) => {
    last = line;
    if (!line.startsWith("{")) return;
    const { event, text } = JSON.parse(line) as { readonly event: string; readonly text: string };
    if (event === "started") console.log(`held ${name}`);
    if (event === "lost") console.log(`lost ${name} ${text}`);
  });
  child.on("close", (code) => {
    if (code !== lostExitCode) console.log(`error ${name} exited with ${code}: ${last}`);
  });
}
