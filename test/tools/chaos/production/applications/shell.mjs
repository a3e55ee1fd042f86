// The CLI's application: starts `holdfast run` or `holdfast elect` for each task, as cron and systemd would.
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";

// Filling stderr takes a second writer: a paused stream still reads once, which frees too little to wake the first.
const script = `
  trap 'sleep 0.2; echo "$1 end signaled"; exit 0' TERM
  echo "$1 begin $HOLDFAST_FENCE"
  if [ "$3" = fill-stderr ]; then seq 200000 >&2 & { sleep 1; seq 200000 >&2; } & fi
  while [ "$3" != succeed ] && [ "$3" != fail ]; do echo "$1 working"; sleep 0.2 & wait $!; done
  sleep "$2" & wait $! || sleep 1
  if [ "$3" = fail ]; then echo "$1 end failed"; exit 1; fi
  trap '' TERM
  echo "$1 end finished"`;
const results = {
  0: "ok",
  1: "failed",
  69: "unavailable",
  75: "wait-timeout",
  90: "lock-lost",
  91: "lock-lost",
  143: "closed",
  SIGTERM: "closed",
};
const campaigns = new Set();

createInterface({ input: process.stdin }).on("line", (line) => {
  const [id, form, name, key, workMs, maxHoldMs, ending] = line.split(" ");
  const args = form === "elect" ? ["elect", name] : ["run", name, "-w", "5s"];
  if (form === "shared") args.push("--shared");
  if (form === "permit") args.push("--permits", "1");
  if (form === "once") args.push("--once", key, "--max-hold", `${maxHoldMs}ms`);
  if (form === "once") args.push("--overdue-after", "25s", "--leftovers", "terminate");
  if (form === "scheduled") args.push("--schedule", "* * * * *", "--time-zone", "UTC", "--ttl", "15s");
  if (ending === "fill-stderr") args.push("--max-hold", "10s");
  args.push("--", "sh", "-c", script, "sh", id, String(workMs / 1_000), ending);
  const child = spawn("node_modules/.bin/holdfast", args, { stdio: ["ignore", "inherit", "pipe"] });
  if (form === "elect") campaigns.add(child);
  let stderr = "";
  child.stderr.on("data", (text) => (stderr += text));
  if (ending === "fill-stderr") {
    child.stderr.pause();
    process.once("SIGUSR2", () => child.stderr.resume());
  }
  child.on("close", (code, signal) => {
    campaigns.delete(child);
    console.log(
      `${id} result ${results[code ?? signal] ?? code ?? signal} ${JSON.stringify(/.*last renewed.*/.exec(stderr)?.[0] ?? stderr.slice(-400))}`,
    );
  });
});
process.once("SIGTERM", () => {
  process.stdin.destroy();
  for (const child of campaigns) child.kill("SIGTERM");
});
