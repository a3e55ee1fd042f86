/**
 * Tests how the clients handle lock names with leading or trailing whitespace: a hold uses the trimmed name,
 * as the cluster does.
 */
import { expect, it } from "vitest";
import { hasPython, Program } from "../../python/python-program.ts";
import { withServerForEach } from "./server.ts";

const setup = withServerForEach();

it("a hold acquired with trailing whitespace in the lock name uses the trimmed name and the matching sequencer", async () => {
  const lock = await setup.client().lock("nightly ");

  expect(lock).toMatchObject({ name: "nightly", sequencers: { nightly: lock.sequencer } });
  await expect(setup.client().lock("nightly", { waitMs: 0 })).rejects.toMatchObject({ code: "locked" });
});

it("clients with the same named holder share a hold even if the lock name has trailing whitespace", async () => {
  const [first, second] = await Promise.all(
    ["prod ", "prod"].map((name) => setup.client({ as: "release 42" }).lock(name)),
  );
  expect(first?.fence).toBe(second?.fence);
});

it.runIf(hasPython)(
  "Python clients with the same named holder share a hold even if the lock name has trailing whitespace",
  async () => {
    const code = `from holdfast import Holdfast
fences = []
for name in "prod ", "prod", "prod ":
    with Holdfast(as_="release 42") as h, h.lock(name) as lock:
        fences.append(lock.fence)
print(len(set(fences)))`;
    const program = new Program(["-c", code], { HOLDFAST_ENDPOINTS: setup.server.url });
    await program.ended;
    expect(program.output).toBe("1\n");
  },
);
