/** A named holder learns of its loss for as long as its name can be in use (Guarantees §9). */
import { describe, expect, it } from "vitest";
import { realmBytes } from "../../../src/core/locks/limits/memory-usage.ts";
import { TestMachine } from "./test-machine.ts";

const dayMs = 86_400_000;
const holder = `as.${"f".repeat(40)}`;

function lose(machine: TestMachine, realm?: string): void {
  machine.open(holder, { realm });
  machine.acquire(holder, "hold");
  machine.kill(holder, true);
}

function churn(machine: TestMachine): void {
  for (const id of ["a", "b", "c"]) {
    machine.open(id);
    machine.close(id);
  }
}

describe("a named holder's unacknowledged loss", () => {
  it("outlasts other ended sessions, until the longest TTL has passed", () => {
    const machine = new TestMachine({ tombstones: 1 });
    machine.raiseVersion();
    lose(machine);

    churn(machine);
    machine.advance(dayMs - 1);
    expect(machine.open(holder).kind).toBe("session-ended");

    machine.advance(1);
    expect(machine.open(holder).kind).toBe("session");
  });

  it("is kept if it dates from before the upgrade", () => {
    const machine = new TestMachine({ tombstones: 1 });
    machine.do({ kind: "raise-version", version: 14 });
    lose(machine);

    machine.raiseVersion();
    churn(machine);

    expect(machine.open(holder).kind).toBe("session-ended");
  });

  it("is charged to its access token until a close acknowledges it", () => {
    const machine = new TestMachine({ lockDelayMs: 0 });
    machine.raiseVersion();
    const realm = machine.token("ci");
    lose(machine, realm);
    expect(realmBytes(machine.state, realm)).toBeGreaterThan(1_000);

    machine.close(holder);

    expect(realmBytes(machine.state, realm)).toBe(0);
    expect(machine.open(holder, { realm }).kind).toBe("session");
  });
});

it("an access token with 10,000 unacknowledged losses can use no new name until one is acknowledged or expired", () => {
  const machine = new TestMachine({ lockDelayMs: 0 });
  machine.checksEach = false;
  machine.raiseVersion();
  const [realm, other] = [machine.token("ci"), machine.token("other")];
  const open = (n: number, of: string) =>
    machine.do({
      kind: "open-session",
      sessionId: `as.${String(n).padStart(40, "0")}`,
      sessionRef: String(n).padStart(16, "0"),
      ttlMs: 10_000,
      lockDelayMs: undefined,
      label: "",
      metadata: [],
      realm: of,
    });
  for (let n = 0; n < 10_000; n++) {
    const id = `as.${String(n).padStart(40, "0")}`;
    open(n, realm);
    machine.acquire(id, `hold-${n}`);
    machine.kill(id, true);
  }

  expect(open(10_000, realm)).toEqual({ kind: "quota", limit: "lostHolders", max: 10_000, token: "ci" });
  expect([open(10_001, other).kind, machine.open("unnamed", { realm }).kind]).toEqual(["session", "session"]);

  machine.do({ kind: "set-settings", changes: [["ttlMsMax", 3_600_000]] });
  machine.advance(3_600_000);
  expect(open(10_000, realm).kind).toBe("session");
});

it("a grant that the leader released unseen is no loss for a named holder", () => {
  const machine = new TestMachine();
  machine.raiseVersion();
  machine.open(holder);
  machine.acquire(holder, "unseen");

  machine.cancel("unseen", machine.claim("unseen").grant?.fence);
  machine.acquire(holder, "again");

  expect(machine.stateOf("again")).toBe("held");
  machine.release(holder, "again");
  machine.advance(60_000);
  expect(machine.session(holder).end).toMatchObject({ reason: "expired" });
  expect(machine.session(holder).end?.lost).toBeUndefined();
});
