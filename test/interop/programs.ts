/** What these tests run, and the packages that have it. */
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";

/** By file, the packages of Debian. */
export const debian = {
  "curator-recipes.jar": "libcurator-recipes-java",
  gunicorn: "gunicorn",
  haproxy: "haproxy",
  ip: "iproute2",
  javac: "default-jdk-headless",
  logrotate: "logrotate",
  nginx: "nginx-light",
  promtool: "prometheus",
  python3: "python3-kazoo python3-redis",
  uwsgi: "uwsgi-plugin-python3",
  "zkServer.sh": "zookeeper",
} as const;

/** By file, the packages of conda-forge, for what Debian does not have. */
export const condaForge = {
  etcd: "etcd",
  helm: "kubernetes-helm",
  "kube-apiserver": "kubernetes-server",
  kubectl: "kubernetes-client",
  terraform: "terraform",
  tofu: "opentofu",
  traefik: "traefik",
} as const;

export type Program = keyof typeof debian | keyof typeof condaForge;

/** System programs are not on the path of every user, and jars on nobody's. */
const more = ["/usr/sbin", "/sbin", "/usr/share/zookeeper/bin", "/usr/share/java"];

/** The path of a program or jar. Undefined when it is not installed. */
export function find(program: Program): string | undefined {
  if (program === "python3") return findPython();
  const folders = [...(process.env["PATH"] ?? "").split(delimiter), ...more];
  return folders.map((folder) => join(folder, program)).find((path) => existsSync(path));
}

/** Python of the system, which has the modules of Debian. Without one of them it counts as missing. */
function findPython(): string | undefined {
  const python = "/usr/bin/python3";
  return spawnSync(python, ["-c", "import kazoo, redis"]).status === 0 ? python : undefined;
}
