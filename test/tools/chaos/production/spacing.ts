/**
 * Keeps deploys away from the moments at which a lease has no time to spare: just before an outage, and the recovery
 * from a short one. A deploy saturates two cores, which delays keepalives on all simulated hosts (README.md).
 * So does the start of a fleet, which therefore overlaps no deploy. A new signing key makes every application retry,
 * and therefore overlaps neither a short outage nor the start of a fleet.
 */
import type { Prng } from "../../../../src/base/prng.ts";
import { pause } from "../../../support/wait.ts";
import type { ScheduledEvent } from "./events.ts";
import { fleetStart, hungBackend } from "./fleets.ts";
import { issuerOutage } from "./incidents.ts";
import { outages } from "./outages.ts";
import { deploy, rotateIssuerKey } from "./routine.ts";

/** Resolves after the event and its recovery period, and never rejects. */
type Play = (event: ScheduledEvent, random: Prng) => Promise<void>;

/** Time for new processes to connect, and for every lease to be renewed. */
const settleMs = 5_000;
const spaced = [deploy, fleetStart, hungBackend, ...outages];
const keyChanges = [rotateIssuerKey, issuerOutage];

export function withSpacing(play: Play): Play {
  let previous = Promise.resolve();
  let lastKeyChange = Promise.resolve();
  let lastSensitive = Promise.resolve();
  return (event, random) => {
    if (keyChanges.includes(event)) return (lastKeyChange = lastSensitive.then(() => play(event, random)));
    if (!spaced.includes(event)) return play(event, random);
    const isSensitive = event.impact === "outages" || event === fleetStart;
    const due = isSensitive ? Promise.all([previous, lastKeyChange]) : previous;
    const started = event === deploy ? previous : due.then(() => pause(settleMs));
    const ended = started.then(() => play(event, random));
    // Applications must also shut down and start without a quorum, so a long outage delays no deploy.
    previous = event.impact === "losses" ? started : ended;
    if (isSensitive) lastSensitive = ended;
    return ended;
  };
}
