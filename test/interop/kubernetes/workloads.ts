/** The clients of pods.full.test.ts. All are variants of the manual's CronJob, on the image from images/build.sh. */
import { parse } from "yaml";
import { commandsUnder } from "./control-plane.ts";
import { registry } from "./real-cluster.ts";

const holderCommands = {
  typescript: "runtime/node holder.mjs",
  python: "python3 holder.py",
  go: "./holder",
  java: "/opt/java/bin/java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp classes Holder",
};

export const languages = Object.keys(holderCommands);

/** Runs every minute and keeps its pods, which have the label `cron=NAME`. */
export function cronJob(name: string, command?: string) {
  const [text = ""] = commandsUnder("Run a CronJob", "yaml");
  const job = parse(
    text.replaceAll("0 3 * * *", "* * * * *").replace(/image: .*/, `image: ${registry}/clients`),
  );
  const { metadata, spec } = job.spec.jobTemplate.spec.template;
  job.metadata.name = name;
  job.spec.successfulJobsHistoryLimit = 100;
  metadata.labels.cron = name;
  if (command !== undefined)
    Object.assign(spec.containers[0], { command: ["sh", "-c", `exec ${command}`], args: [] });
  return job;
}

/** Each pod is named after its language, and ends if it loses the lock `cron/LANGUAGE`. */
export function holderPods(): readonly object[] {
  return Object.entries(holderCommands).map(([name, command]) => ({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name, labels: { "holdfast-client": "true", holder: name } },
    spec: cronJob(name, command).spec.jobTemplate.spec.template.spec,
  }));
}
