/**
 * Acts as the operator who manages a simulated client's token. Creates the token, removes and restores its
 * permissions under load, and deletes and recreates it.
 */
import { createHash } from "node:crypto";
import { createPrng, type Prng } from "../../../src/base/prng.ts";
import type { AccessOptions } from "../../../src/server/frontend/listener/authenticate.ts";
import { isUndecided } from "../check/responses.ts";
import { ClientHttp, type ClientHttpOptions } from "./client-http.ts";
import type { HttpRequestSent, SimHttpResponse } from "./member.ts";
import { ClientProcess, type Routine, until } from "./process.ts";
import { Violation } from "./recorder.ts";
import type { SimGrant, TokenModel } from "./token-model.ts";

export const operatorToken = "the first token of the simulated cluster";

/** The access configuration on every member's disk. */
export const access: AccessOptions = {
  adminHash: () => createHash("sha256").update(operatorToken).digest("hex"),
  anonymous: () => "none",
};

const adminGrants: readonly SimGrant[] = [{ role: "admin", names: "*" }];
const attemptMs = 1_500;
/**
 * An abandoned request can take effect at most this long after it was sent, because no member pauses for
 * longer.
 */
const inFlightMaxMs = 10_000;

type World = Pick<ClientHttpOptions, "scheduler" | "network" | "recorder" | "members">;

export class TokenOperator {
  readonly #client: string;
  readonly #model: TokenModel;
  readonly #world: World;
  readonly #random: Prng;
  readonly #process: ClientProcess;
  readonly #http: ClientHttp;
  /** Until this time, an abandoned update may still take effect. */
  #inFlightUntil = 0;
  #isStopping = false;
  isSettled = false;

  constructor(client: string, model: TokenModel, options: World & { readonly seed: number }) {
    this.#client = client;
    this.#model = model;
    this.#world = options;
    this.#random = createPrng(options.seed, `token ${client}`);
    this.#process = new ClientProcess(options.scheduler, { clock: 1, wall: 1 });
    const own = { name: "operator", process: this.#process, random: this.#random, strays: 0 };
    this.#http = new ClientHttp({
      ...options,
      ...own,
      token: () => ({ secret: operatorToken, createdAt: "" }),
    });
  }

  /** Starts the operator. No permissions are removed before `fromMs`. */
  start(fromMs: number): void {
    this.#process.spawn(this.#live(fromMs));
  }

  /** Restores all permissions and stops making changes. */
  settle(): void {
    this.#isStopping = true;
  }

  *#live(fromMs: number): Routine {
    const { scheduler } = this.#world;
    yield* this.#grant(adminGrants);
    yield* this.#rest(fromMs - scheduler.now);
    while (!this.#isStopping) {
      yield* this.#rest(this.#random.between(100, 6_000));
      yield* this.#restrict();
      yield* this.#rest(this.#random.between(0, 2_000));
      yield* this.#grant(adminGrants);
    }
    // Lets requests that were in flight at a paused member complete.
    yield* this.#process.sleep(500);
    this.#inFlightUntil = 0;
    yield* this.#grant(adminGrants, true);
    this.isSettled = true;
  }

  /** Sleeps for `ms`, or until `settle` is called. */
  *#rest(ms: number): Routine {
    const untilMs = this.#world.scheduler.now + ms;
    while (!this.#isStopping && this.#world.scheduler.now < untilMs) yield* this.#process.sleep(100);
  }

  *#restrict(): Routine {
    const less = this.#random.pick<readonly SimGrant[] | "delete" | "secret">([
      "delete",
      "delete",
      "secret",
      [{ role: "read", names: "*" }],
      [{ role: "acquire", names: "*" }],
      [{ role: "acquire", names: "lock-0" }],
    ]);
    if (less === "secret") return yield* this.#grant(adminGrants, true);
    if (less !== "delete") return yield* this.#grant(less);
    this.#world.recorder.count("token deleted");
    yield* this.#change({ method: "DELETE", body: undefined });
    this.#model.changed(this.#client, undefined, []);
  }

  *#grant(grants: readonly SimGrant[], newSecret = false): Routine {
    for (let isNew = newSecret; ; isNew = true) {
      const { body, isCertain } = yield* this.#change({ method: "PUT", body: { grants, newSecret: isNew } });
      const { token, createdAt } = body as { readonly token?: string; readonly createdAt: string };
      const known = this.#model.of(this.#client);
      const secret = token ?? (known?.createdAt === createdAt ? known.secret : undefined);
      // An earlier attempt created the token, but the response that contained the secret was lost.
      if (secret === undefined) continue;
      this.#model.changed(this.#client, { secret, createdAt }, isCertain ? grants : undefined);
      return;
    }
  }

  /** Retries the update until it gets a definitive response. */
  *#change(
    request: Pick<HttpRequestSent, "method" | "body">,
  ): Routine<{ readonly body: SimHttpResponse["body"]; readonly isCertain: boolean }> {
    const { scheduler } = this.#world;
    const sent: HttpRequestSent = { ...request, target: `/v1/tokens/${this.#client}`, headers: {} };
    this.#model.changing(this.#client);
    for (;;) {
      const response = yield* until(this.#http.attempt(sent, attemptMs));
      if (response === undefined) this.#inFlightUntil = scheduler.now + inFlightMaxMs;
      const isDone = response !== undefined && [200, 201, 404].includes(response.status);
      if (isDone) {
        this.#model.revision = Number(response.headers["holdfast-revision"]);
        return { body: response.body, isCertain: scheduler.now >= this.#inFlightUntil };
      }
      // A 409 means that some member has not yet reported token support.
      if (response !== undefined && response.status !== 409 && !isUndecided(response))
        throw new Violation("tokens-are-set", JSON.stringify(response.body));
      yield* this.#process.sleep(this.#random.between(5, 200));
    }
  }
}
