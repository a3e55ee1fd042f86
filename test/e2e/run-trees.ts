/** Generates the scripts of one trial of run-trees.test.ts. */
import { createPrng, type Prng } from "../../src/base/prng.ts";

const places = ["alone", "terminal", "nested", "nested on a terminal"] as const;
const endings = ["exit", "leftovers", "signal", "revoke", "KILL"] as const;

export interface Scenario {
  readonly lock: string;
  readonly place: (typeof places)[number];
  readonly ending: (typeof endings)[number];
  /** By file name. The trial adds `holdfast` and `log`. */
  readonly files: Readonly<Record<string, string>>;
  readonly command: readonly string[];
  /** The run's workers. */
  readonly workers: readonly string[];
  /** Workers that are not the run's: detached ones, and those of its siblings and its caller. */
  readonly bystanders: readonly string[];
}

/**
 * `worker ID MANNER`. On a signal, a `prompt` worker exits, a `slow` one keeps working for a while, and a
 * `stubborn` one never exits.
 */
const worker = `#!/bin/sh
left=-1
case $2 in prompt) after=1 ;; slow) after=4 ;; stubborn) after=-1 ;; esac
trap 'echo "$1 signaled" >> log; [ $left -ge 0 ] || left=$after' HUP INT TERM
echo "$1 pid $$" >> log
while [ $left != 0 ] && [ -e log ] && [ ! -e stop ] && [ ! -e "stop-$1" ]; do
  echo "$1 works" >> log
  sleep 0.1
  left=$((left - 1))
done
`;

const waitFor = (name: string): string =>
  `until [ -e stop ] || [ -e stop-${name} ] || [ ! -e log ]; do sleep 0.1; done`;

/** Ways to start the script `$S` and wait for it. */
const foreground = {
  plain: "$S; :",
  exec: "exec $S",
  subshell: "( $S; : )",
  background: "$S & wait",
  pipeline: "$S | cat",
  timeout: "timeout 600 $S; :",
  "job control": "bash -c 'set -m; $S & wait' < /dev/null 2> /dev/null; :",
  nohup: "nohup $S > /dev/null 2>&1; :",
  xargs: "echo x | xargs -P 2 -n 1 $S",
  make: "printf 'all:\\n\\t@$S\\n' | MAKEFLAGS= make -s -j 2 -f -",
  "empty environment": "env -i PATH=/usr/bin:/bin:/usr/sbin:/sbin $S; :",
  "new session": "setsid -w $S; :",
  "nested run": "./holdfast run $LOCK --grace 500ms -- $S; :",
};

/** Ways to start the script `$S` and leave it without a parent. */
const orphaning = {
  orphan: "$S &",
  "double fork": "( ( $S & ) & )",
  "orphan in a new group": "timeout 600 $S &",
  "orphan with nohup": "nohup $S > /dev/null 2>&1 &",
};

/** Ways to start the script `$S` as another user, which only root has. */
const changingUser = {
  setpriv: "setpriv --reuid 65534 --regid 65534 --clear-groups $S; :",
  runuser: "runuser -u nobody -- $S; :",
  su: "su nobody -s /bin/sh -c $S; :",
};

/** What the scripts above a script have done to the evidence that it belongs to the run. */
interface Lineage {
  readonly hasOwnSession: boolean;
  readonly hasMarker: boolean;
  readonly isInNewSession: boolean;
  readonly isRoot: boolean;
}

class Builder {
  readonly files: Record<string, string> = { worker };
  readonly workers: string[] = [];
  readonly bystanders: string[] = [];
  readonly #random: Prng;
  readonly #lock: string;
  readonly #manners: readonly string[];
  #count = 0;

  constructor(random: Prng, lock: string, manners: readonly string[]) {
    this.#random = random;
    this.#lock = lock;
    this.#manners = manners;
  }

  script(text: string): string {
    const name = `s${++this.#count}`;
    this.files[name] = `#!/bin/sh\n${text}\n`;
    return `./${name}`;
  }

  bystander(): string {
    this.bystanders.push(`b${this.bystanders.length}`);
    return `./worker ${this.bystanders.at(-1)} prompt`;
  }

  /** Returns a script that leads to at least one of the run's workers. */
  tree(depth: number, lineage: Lineage): string {
    const random = this.#random;
    if (depth === 0) {
      this.workers.push(`w${this.workers.length}`);
      return this.script(`exec ./worker ${this.workers.at(-1)} ${random.pick(this.#manners)}`);
    }
    if (random.chance(0.2))
      return this.script(`${this.tree(depth - 1, lineage)} & ${this.tree(depth - 1, lineage)} & wait`);
    const [name, template] = random.pick(Object.entries(formsFor(lineage)));
    const inner = this.tree(depth - 1, {
      ...lineage,
      // In a container, even root may not read the environment of another user's process.
      hasMarker: lineage.hasMarker && name !== "empty environment" && !(name in changingUser),
      isInNewSession: lineage.isInNewSession || name === "new session" || name === "su",
      isRoot: lineage.isRoot && !(name in changingUser),
    });
    return this.script(template.replace("$S", inner).replace("$LOCK", `${this.#lock}-${this.#count}`));
  }
}

/** Leaves out the trees that the manual lists as beyond attribution, and runs that could not find the cluster. */
function formsFor(lineage: Lineage): Readonly<Record<string, string>> {
  const { hasOwnSession, hasMarker, isInNewSession, isRoot } = lineage;
  const { "nested run": _, ...withoutRun } = foreground;
  const mayOrphan = !isInNewSession && (hasOwnSession || hasMarker);
  return {
    ...(hasMarker && !isInNewSession ? foreground : withoutRun),
    ...(mayOrphan && orphaning),
    ...(isRoot && changingUser),
  };
}

export function createScenario(seed: number): Scenario {
  const random = createPrng(seed, "process trees");
  const [place, ending, lock] = [random.pick(places), random.pick(endings), `tree-${seed}`];
  // A forwarded signal is not followed by KILL.
  const builder = new Builder(
    random,
    lock,
    ending === "signal" ? ["prompt", "slow"] : ["prompt", "slow", "stubborn"],
  );
  const lineage = {
    hasOwnSession: place === "alone",
    hasMarker: true,
    isInNewSession: false,
    isRoot: process.getuid?.() === 0,
  };
  const trees = Array.from({ length: random.between(1, 2) }, () =>
    builder.tree(random.between(1, 3), lineage),
  );
  const detached = random.chance(0.3)
    ? [`setsid -f ${builder.bystander()} < /dev/null > /dev/null 2>&1`]
    : [];
  const command = builder.script(
    [
      'echo "run pid $PPID" >> log',
      ...detached,
      ...trees.map((tree) => `${tree} &`),
      "touch started",
      waitFor("command"),
    ].join("\n"),
  );
  const isNested = place.startsWith("nested");
  // These start after the run, and lose their parent in the run's process group. The outer run of a killed
  // nested run must be able to end, so it has none.
  const hasNeighbors = !(isNested && ending === "KILL");
  const sibling =
    hasNeighbors && random.chance(0.4)
      ? [`./holdfast run ${lock}-sibling -c '${builder.bystander()} &' &`]
      : [];
  const orphan = hasNeighbors ? [`( ${builder.bystander()} & )`] : [];
  // A short TTL makes the run notice a revoke soon, and makes its session expire soon after a KILL.
  const ttl = ending === "revoke" || ending === "KILL" ? "--ttl 9s" : "";
  const leftovers = ending === "leftovers" ? "--leftovers terminate" : "";
  const caller = builder.script(
    [
      `./holdfast run ${lock} ${isNested ? "" : ttl} ${leftovers} --grace 500ms -- ${command} &`,
      "until [ -e started ] || [ -e stop ]; do sleep 0.1; done",
      ...sibling,
      ...orphan,
      waitFor(isNested ? "outer" : "caller"),
    ].join("\n"),
  );
  const top = isNested
    ? builder.script(`./holdfast run ${lock}-outer ${ttl} -- ${caller}\n${waitFor("caller")}`)
    : caller;
  const { files, workers, bystanders } = builder;
  const start = place.endsWith("terminal") ? ["script", "-qec", top, "/dev/null"] : ["setsid", "-w", top];
  return { lock, place, ending, files, workers, bystanders, command: start };
}
