import { createHoldfast } from "holdfast";

const holdfast = createHoldfast({ label: "ann" });
await holdfast.withLock("site/prod", () => undefined); // so that there is a change to show

// Without `since`, the stream starts at the next change. 0 replays all that the cluster remembers.
for await (const change of holdfast.changes("site/", { since: 0 })) {
  if (change.state === "missed") console.log("some changes are missing here");
  else console.log(`${change.label}: ${change.reason ?? change.state}`);
  if (change.state === "ended") break;
}
await holdfast.close();
