/** The external programs that these tests run, and the packages that provide them. */
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";

/** Debian packages, keyed by the file that each one provides. */
export const debian = {
  "curator-recipes.jar": "libcurator-recipes-java",
  gunicorn: "gunicorn",
  haproxy: "haproxy",
  ip: "iproute2",
  javac: "default-jdk-headless",
  logrotate: "logrotate",
  nginx: "nginx-light",
  promtool: "prometheus",
  python3: "python3-kazoo python3-redis python3-tooz",
  uwsgi: "uwsgi-plugin-python3",
  "zkServer.sh": "zookeeper",
} as const;

/** conda-forge packages for programs that Debian lacks, keyed by the file that each one provides. */
export const condaForge = {
  etcd: "etcd",
  helm: "kubernetes-helm",
  "kube-apiserver": "kubernetes-server",
  kubectl: "kubernetes-client",
  // The tools for the Python client. They are pinned, because each release of a linter finds new problems.
  ruff: "ruff=0.16.9 mypy=2.3.0 pytest=9.1.1 gevent=26.4.0 opentelemetry-sdk=1.44.0 pip",
  terraform: "terraform",
  tofu: "opentofu",
  traefik: "traefik",
} as const;

export type ExternalProgram = keyof typeof debian | keyof typeof condaForge;

/**
 * Extra directories to search. System directories are missing from some users' `PATH`, and JAR directories
 * are never on it.
 */
const extraFolders = ["/usr/sbin", "/sbin", "/usr/share/zookeeper/bin", "/usr/share/java"];

/** Returns the path of a program or jar, or undefined if it is not installed. */
export function find(program: ExternalProgram): string | undefined {
  if (program === "python3") return findPython();
  const folders = [...(process.env["PATH"] ?? "").split(delimiter), ...extraFolders];
  return folders.map((folder) => join(folder, program)).find((path) => existsSync(path));
}

/** Returns the system Python, which sees Debian's modules, or undefined if a required module is missing. */
function findPython(): string | undefined {
  const python = "/usr/bin/python3";
  return spawnSync(python, ["-c", "import kazoo, redis, tooz"]).status === 0 ? python : undefined;
}
