/**
 * Per-test setup for the client library: a real node over HTTP whose responses can be delayed or dropped, and
 * a factory for clients.
 */
import { afterEach, beforeEach } from "vitest";
import { createHoldfast, type Holdfast, type HoldfastOptions } from "../../../../src/index.ts";
import { delegate, type ServerFixture, startServer } from "../../../server/frontend/harness.ts";

export interface Delays {
  /**
   * Delays in ms. `before` applies before a proposal reaches the node, and `after` applies before the
   * response is sent.
   */
  readonly before?: number;
  readonly after?: number;
}

export interface LibrarySetup {
  server: ServerFixture;
  proposals: Delays;
  /** The number of upcoming proposals to apply but report as indeterminate. */
  doubts: number;
  renewals: Delays & { readonly isDropped?: boolean };
  /** Number of requests handled so far. */
  answered: number;
  client(this: void, options?: HoldfastOptions): Holdfast;
  /** Registers a cleanup to run before the server closes. Cleanups run in reverse order. */
  atEnd(this: void, end: () => unknown): void;
}

const later = (ms: number | undefined, run: () => void): void => {
  if (ms === undefined) run();
  else setTimeout(run, ms);
};

export function withServerForEach(): LibrarySetup {
  const cleanups: (() => unknown)[] = [];
  const noFaults = { proposals: {}, doubts: 0, renewals: {} };
  const setup: LibrarySetup = {
    server: undefined as unknown as ServerFixture,
    ...noFaults,
    answered: 0,
    client(options = {}) {
      const holdfast = createHoldfast({ endpoints: [setup.server.url], ...options });
      cleanups.push(() => holdfast.close());
      return holdfast;
    },
    atEnd: (end) => void cleanups.push(end),
  };
  beforeEach(async () => {
    Object.assign(setup, noFaults, { answered: 0 });
    setup.server = await startServer({
      http: { onResponse: () => setup.answered++, urlOf: () => undefined },
      wrap: (node) =>
        delegate(node, {
          keepAlive(item, reply) {
            const { after, isDropped } = setup.renewals;
            if (isDropped === true) reply({ kind: "indeterminate" });
            else node.keepAlive(item, (result) => later(after, () => reply(result)));
          },
          propose(proposal, reply) {
            const { before, after } = setup.proposals;
            const isLost = setup.doubts > 0;
            if (isLost) setup.doubts--;
            later(before, () =>
              node.propose(proposal, (result) =>
                later(after, () => reply(isLost ? { kind: "indeterminate" } : result)),
              ),
            );
          },
        }),
    });
  });
  afterEach(async () => {
    Object.assign(setup, noFaults);
    for (const end of cleanups.splice(0).reverse()) await end();
    await setup.server.close();
  });
  return setup;
}
