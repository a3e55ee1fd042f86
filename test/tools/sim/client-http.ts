/**
 * The HTTP layer of a simulated client. Each request uses its own connection, and each attempt has a timeout.
 * The leader is discovered through hints and redirects. Occasionally, a duplicate request arrives much later.
 * Retries are up to the caller.
 */
import type { Prng } from "../../../src/base/prng.ts";
import type { HttpRequestSent, SimHttpResponse, SimMember } from "./member.ts";
import type { SimNetwork } from "./network.ts";
import type { ClientProcess, Wait } from "./process.ts";
import type { Recorder } from "./recorder.ts";
import type { Scheduler } from "./scheduler.ts";
import type { SimToken, TokenModel } from "./token-model.ts";

export interface ClientHttpOptions {
  readonly name: string;
  readonly process: ClientProcess;
  readonly random: Prng;
  readonly scheduler: Scheduler;
  readonly network: SimNetwork;
  readonly recorder: Recorder;
  readonly members: readonly SimMember[];
  /**
   * The probability that a duplicate of a request arrives up to ten seconds later. By then, the duplicate's
   * connection has closed.
   */
  readonly strays: number;
  /** Returns the client's current token. */
  readonly token?: () => SimToken | undefined;
  /** Determines which requests must be rejected. If absent, no rejections are expected. */
  readonly tokenModel?: TokenModel | undefined;
}

interface Attempt {
  readonly member: SimMember;
  /** Closes the client's end of the connection. */
  close(): void;
  /** If `keepsLeader`, a missing response does not make the client look for another leader. */
  finish(response: SimHttpResponse | undefined, keepsLeader?: boolean): void;
}

export class ClientHttp {
  readonly #o: ClientHttpOptions;
  #leader: string | undefined;
  /** The token that opened each session, keyed by session ID. */
  readonly #opened = new Map<string, SimToken>();
  /** The number of duplicate requests sent so far. */
  strays = 0;
  #attempts = new Set<Attempt>();

  constructor(options: ClientHttpOptions) {
    this.#o = options;
  }

  /**
   * Makes one attempt and returns its response. Returns undefined after `limitMs` on the client's clock.
   * `goesTo` is called with the target member, but only if the request uses the client's current token.
   * `onSent` receives a function that breaks the connection, after which the attempt returns undefined.
   */
  attempt(
    request: HttpRequestSent,
    limitMs: number,
    goesTo?: (member: SimMember) => void,
    onSent?: (breakConnection: () => void) => void,
  ): Wait<SimHttpResponse | undefined> {
    return (resume) => {
      const { members, random, network, process, recorder, name } = this.#o;
      const member = members.find((each) => each.name === this.#leader) ?? random.pick(members);
      const token = this.#tokenFor(request);
      const headers =
        token === undefined ? request.headers : { ...request.headers, "holdfast-token": token.secret };
      const sent = { ...request, headers };
      const verify = this.#o.tokenModel?.expect(
        token?.secret,
        sent,
        member.driver?.staleView().revision ?? 0,
      );
      if (token === this.#o.token?.()) goesTo?.(member);
      const life = process.life;
      let close: (() => void) | undefined;
      let isFinished = false;
      const attempt: Attempt = {
        member,
        close: () => network.carry(name, member.name, () => close?.()),
        finish: (response, keepsLeader = false) => {
          if (isFinished) return;
          isFinished = true;
          this.#attempts.delete(attempt);
          const verified = response === undefined ? undefined : (verify?.(response) ?? response);
          if (!keepsLeader) this.#recordLeader(verified, member);
          resume(verified);
        },
      };
      this.#attempts.add(attempt);
      network.carry(name, member.name, () => {
        close = member.request(sent, (response) => {
          recorder.responded(response);
          network.carry(member.name, name, () => process.run(life, () => attempt.finish(response)));
        });
        // The member is down. If its host is reachable, the host refuses the connection.
        if (close === undefined)
          network.carry(member.name, name, () => process.run(life, () => attempt.finish(undefined)));
      });
      this.#sendStray(sent, member);
      process.after(limitMs, () => {
        if (isFinished) return;
        attempt.finish(undefined);
        attempt.close();
      });
      onSent?.(() => {
        if (isFinished) return;
        attempt.close();
        attempt.finish(undefined, true);
      });
    };
  }

  /**
   * Each session keeps using the token that opened it, because other tokens cannot see the session. The
   * token's secret may have been rotated.
   */
  #tokenFor(sent: HttpRequestSent): SimToken | undefined {
    const current = this.#o.token?.();
    const session = sessionOf(sent);
    const opened = session === undefined ? undefined : this.#opened.get(session);
    if (opened !== undefined && opened.createdAt !== current?.createdAt && sent.target !== "/v1/sessions")
      return opened;
    if (session !== undefined && current !== undefined) this.#opened.set(session, current);
    return current;
  }

  #sendStray(sent: HttpRequestSent, member: SimMember): void {
    const { random, strays, scheduler, recorder } = this.#o;
    if (!random.chance(strays)) return;
    this.strays++;
    scheduler.after(random.next() * random.pick([50, 1_000, 10_000]), () => {
      recorder.count("stray copy");
      // The connection is already closed, so the response is discarded. The server notices the closed
      // connection either immediately or not at all.
      const close = member.request(sent, () => undefined);
      if (random.chance(0.5)) close?.();
    });
  }

  #recordLeader(response: SimHttpResponse | undefined, member: SimMember): void {
    if (response === undefined || response.status === 503) this.#leader = undefined;
    else if (response.status === 307)
      this.#leader = response.headers["holdfast-leader"]?.replace("http://", "");
    else this.#leader = member.name;
  }

  /** Breaks the connections to a member whose process has died, if the network delivers the reset. */
  handleDeath(member: SimMember): void {
    const { network, process, name } = this.#o;
    const life = process.life;
    for (const attempt of this.#attempts) {
      if (attempt.member !== member) continue;
      network.carry(member.name, name, () => process.run(life, () => attempt.finish(undefined)));
    }
  }

  /** Closes all connections when the client's process dies. */
  crash(): void {
    for (const attempt of this.#attempts) attempt.close();
    this.#attempts = new Set();
    this.#leader = undefined;
  }
}

export function post(target: string, body: object): HttpRequestSent {
  return { method: "POST", target, headers: {}, body };
}

export function sessionOf({ target, headers, body }: HttpRequestSent): string | undefined {
  const given = (body ?? {}) as { sessionId?: string; operations?: readonly { sessionId?: string }[] };
  const [, named] = /^\/v1\/sessions\/([^/:]+)/.exec(target) ?? [];
  return headers["holdfast-session"] ?? given.sessionId ?? given.operations?.[0]?.sessionId ?? named;
}
