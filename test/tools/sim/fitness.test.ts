/** Whole clusters in which the leader, or every member, is unfit. */
import { describe, expect, it } from "vitest";
import { shareOf } from "../../support/scale.ts";
import { stallInBursts } from "./gray-failures.ts";
import type { SimMember } from "./member.ts";
import { Scene } from "./scene.ts";

/** Sends a write every `everyMs` for `ms`, and returns the share that succeeded and the number of elections. */
function serve(scene: Scene, ms: number, everyMs = 250) {
  const before = scene.count("leader elected");
  let applied = 0;
  for (let passed = 0; passed < ms; passed += everyMs) {
    scene.world
      .leader()
      ?.receive((driver) =>
        driver.propose({ kind: "advance-time" }, ({ kind }) => kind === "applied" && applied++),
      );
    scene.advance(everyMs);
  }
  scene.advance(3_000);
  return { served: (applied * everyMs) / ms, elections: scene.count("leader elected") - before };
}

function blockDials({ world }: Scene, victim: SimMember): void {
  for (const { name } of world.members) world.network.blockDial(name, victim.name);
}

const problemsOf = ({ driver }: SimMember) => driver?.status().problems;

describe.each(shareOf([1, 2, 3]))("fitness to lead (seed %i)", (seed) => {
  it.each(["slow", "bursty"])("a cluster whose disks are all %s serves and keeps its leader", (kind) => {
    const scene = new Scene({}, seed);
    for (const [i, member] of scene.world.members.entries())
      if (kind === "slow") member.disk.slowDown(250 + 100 * i);
      else stallInBursts(scene.world, member, 700 + 130 * i);

    expect(serve(scene, 60_000)).toEqual({ served: 1, elections: 0 });
    for (const member of scene.world.members)
      expect([problemsOf(member), member.isReady]).toEqual([["disk-slow"], true]);
  });

  it("an unfit leader that alone reaches a quorum serves and stays", () => {
    const scene = new Scene({ members: 5 }, seed);
    const names = scene.followers.map(({ name }) => name);
    scene.cut(names, names);
    scene.leader.disk.slowDown(400);

    expect(serve(scene, 60_000)).toEqual({ served: 1, elections: 0 });
    expect(problemsOf(scene.leader)).toEqual(["disk-slow"]);
    expect(scene.followers.flatMap(problemsOf)).toEqual(names.map(() => "isolated"));
  });

  it("an unfit member that alone has the whole log leads until another has caught up", () => {
    const scene = new Scene({}, seed);
    const [unfit, fit] = scene.followers as [SimMember, SimMember];
    blockDials(scene, unfit);
    const heal = scene.cut([fit.name], [unfit.name, scene.leader.name]);
    serve(scene, 2_000);

    scene.world.crash(scene.leader, 1e9);
    heal();
    scene.until(() => scene.world.leader() === unfit, 2_250);
    scene.until(() => scene.world.leader() === fit, 3_000);

    expect(serve(scene, 30_000)).toEqual({ served: 1, elections: 0 });
  });

  it("a slow leader of a nearly idle cluster is replaced once", () => {
    const scene = new Scene({}, seed);
    scene.leader.disk.slowDown(1_000);

    expect(serve(scene, 100_000, 10_000)).toEqual({ served: 1, elections: 1 });
  });
});
