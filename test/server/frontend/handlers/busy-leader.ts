/** A leader whose request queue and disk the test controls, with one lock and a queue of waiters. */
import { createContext } from "../../../../src/server/frontend/handlers/context.ts";
import type { HttpContext } from "../../../../src/server/frontend/handlers/exchange.ts";
import type { IncomingRequest } from "../../../../src/server/frontend/handlers/load-shedding/request-queue.ts";
import { dispatchLocal } from "../../../../src/server/frontend/handlers/local.ts";
import { DriverFixture } from "../../node/harness.ts";
import { optionsFor } from "../harness.ts";

export const sessionId = "0123456789abcdef";
export const ownSession = { "holdfast-session": sessionId };

const identify = () => ({ caller: { grants: [{ role: "admin", names: "*" }] } }) as const;

export interface Call {
  status?: number;
  text?: string;
  hangUp(): void;
}

export class BusyLeader {
  readonly fixture: DriverFixture;
  /** While true, work waits in the request queue until `drain`. */
  isBusy = false;
  readonly #queued: IncomingRequest[] = [];
  readonly #context: HttpContext;

  constructor(fixture = new DriverFixture({ queuedProposals: 20_000, logBytes: 1 << 30 }).lead()) {
    this.fixture = fixture;
    const host = { after: () => () => undefined, randomHex: (bytes: number) => "ab".repeat(bytes) };
    this.#context = createContext(optionsFor(fixture.node), undefined, host, {
      submit: (_class, request) => void (this.isBusy ? this.#queued.push(request) : request.handle()),
    });
  }

  /** Queues claims on lock `a`. The first one holds it. */
  contend(...claimIds: readonly string[]): this {
    this.fixture.open(sessionId, 600_000);
    for (const claimId of claimIds) this.fixture.acquire(sessionId, claimId, 600_000);
    this.fixture.commit();
    return this;
  }

  send(line: string, { body, headers = {} }: { body?: object; headers?: Record<string, string> } = {}): Call {
    const [method = "", target = ""] = line.split(" ");
    const call: Call = { hangUp: () => hangUp() };
    const request = { id: "1", method, target, headers, body, identify };
    const hangUp = dispatchLocal(this.#context, request, (status, _headers, text) =>
      Object.assign(call, { status, text }),
    );
    return call;
  }

  /** Handles the work that is queued now. */
  drain(): void {
    for (const request of this.#queued.splice(0)) request.handle();
  }

  /** Stops being busy, and lets everything finish. */
  finish(): void {
    this.isBusy = false;
    this.drain();
    this.fixture.resumeDisk();
  }
}
