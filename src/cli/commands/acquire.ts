/**
 * `holdfast acquire`: acquires one claim. Without --keep, the command exits with the claim held for the TTL
 * that its caller chose. With --keep, it stays in the foreground, renews the session, and reports immediately
 * if the lock is lost. It never prints the session ID, which is a credential.
 */
import type { ResourceView } from "../../api/types.ts";
import { shellQuote } from "../../base/shell-quote.ts";
import { endClaim } from "../../clients/typescript/acquire/index.ts";
import { namedOwnerId } from "../../clients/typescript/protocol/index.ts";
import type { ClientSession } from "../../clients/typescript/session/index.ts";
import { untilAborted } from "../../clients/typescript/transport/index.ts";
import { isOnlyPermits, wantedName } from "../../clients/typescript/values/index.ts";
import { apiFailure } from "../api-failure.ts";
import { ClaimFile, writeTemporaryClaimFile } from "../claim-file.ts";
import { abandon, claim, type HeldClaim, releaseMsMax, WaitDeadline } from "../claims.ts";
import type { Online } from "../declare.ts";
import { CliError, exitCodes, usageError } from "../exit-codes.ts";
import { connect, type HttpClient } from "../http-client.ts";
import { age, formatLeaseLoss, formatNoteLine, formatWaiting } from "../messages.ts";
import { checkTarget, holderOf, lockNameOf, sessionIdOf, type TargetOptions, wantedOf } from "../operands.ts";
import { type Output, properties } from "../output.ts";
import { borrowSession, openNamed, openSession, sessionLost } from "../sessions.ts";
import { type StopReason, watchForStop } from "../signals.ts";

export interface AcquireOptions extends TargetOptions {
  readonly session?: string;
  readonly ttl?: number;
  readonly lockDelay?: number;
  readonly maxHold?: number;
  readonly label?: string;
  readonly claimFile?: string;
  readonly keep?: boolean;
}

export async function acquire({ operands, options, output }: Online<AcquireOptions>): Promise<number> {
  const wanted = wantedOf(lockNameOf(operands[0]), options);
  const name = wantedName(wanted);
  const holder = options.as === undefined ? undefined : holderOf(options.as);
  checkOptions(options);
  checkLifetime(options);
  const { ttl: ttlMs, label, session: id, claimFile } = options;
  const client = connect(options);
  const stop = watchForStop();
  const { signal } = stop;
  if (options.keep === true) stop.watchStdin();
  const file = claimFile === undefined ? undefined : new ClaimFile(claimFile);
  let session: ClientSession | undefined;
  let held: HeldClaim | undefined;
  let isWaitReported = false;
  try {
    if (holder !== undefined) session = await openNamed(client, { name: holder, ttlMs, label, signal });
    else if (id === undefined) session = await openSession(client, { ttlMs, label, signal });
    else session = await borrowSession(client, id, signal);
    const ids = { lock: name, sessionId: session.id, ownSession: session.kind === "own" };
    held = await claim({
      client,
      session,
      wanted,
      deadline: new WaitDeadline(options.nonblock === true ? 0 : options.wait),
      scope: holder === undefined ? "session" : "named-holder",
      lockDelayMs: options.lockDelay,
      maxHoldMs: options.maxHold,
      latest: options.latest,
      // Set no owner for permits, so that they belong to the named holder as a whole and are shared by all of
      // its commands.
      owner: holder === undefined || isOnlyPermits(wanted) ? undefined : namedOwnerId(holder),
      signal,
      beforeRequest: (claimId) => file?.write({ ...ids, claimId, endpoints: client.endpoints }),
      waiting: (waiting) => {
        if (isWaitReported) return;
        isWaitReported = true;
        output.note("waiting", formatWaiting(name, waiting), waiting);
        void client.learnMembers();
      },
    });
    signal.throwIfAborted();
    output.line(held.view, formatHeld(held, name));
    const { claimId, fence } = held.hold;
    if (options.keep !== true) {
      await refresh(session, claimId);
      const saved = { ...ids, claimId, fence, endpoints: client.endpoints };
      file?.write(saved);
      if (holder !== undefined) reportTimeLeft(output, session, claimId, { holder });
      else if (ids.ownSession)
        reportTimeLeft(output, session, claimId, {
          claimFile: claimFile ?? writeTemporaryClaimFile(saved, session.leftMs()),
        });
      return exitCodes.ok;
    }
  } catch (error) {
    // The acquire failed or was interrupted: give up the claim and the session.
    if (session !== undefined) await abandon(client, session, held);
    file?.remove();
    if (!signal.aborted) throw error;
    const { signal: signalName, exitCode } = signal.reason as StopReason;
    if (signalName === undefined)
      throw usageError(
        `${name} was not acquired: stdin is closed, so --keep would release it immediately\nKeep stdin open, or add </dev/null to hold the lock until a signal.`,
      );
    output.note("cancelled", `cancelled by ${signalName}; ${name} was not acquired`);
    return exitCode;
  }
  return keep({ client, output, session, held, signal });
}

function checkOptions(options: AcquireOptions): void {
  checkTarget(options);
  const { session, ttl, label, claimFile, keep, as } = options;
  // HOLDFAST_SESSION may have been set by an enclosing `holdfast run`.
  if (as !== undefined && session !== undefined && session !== process.env["HOLDFAST_SESSION"])
    throw usageError("--as cannot be combined with --session: a named holder has its own session");
  if (as !== undefined && claimFile !== undefined)
    throw usageError(
      "--as cannot be combined with --claim-file: release with `holdfast release --as` instead",
    );
  if (as !== undefined) return;
  if (session !== undefined && (ttl !== undefined || label !== undefined))
    throw usageError("--ttl and --label apply only to a new session and cannot be combined with --session");
  if (keep === true && claimFile !== undefined)
    throw usageError("--keep cannot be combined with --claim-file: --keep releases the claim on exit");
  if (session !== undefined) sessionIdOf(session, "pass it with --session");
}

/** The default TTL suits a session that is renewed. Work under one that is not would outlast it. */
function checkLifetime({ ttl, keep, session, as }: AcquireOptions): void {
  const isBorrowed = session !== undefined && as === undefined;
  if (ttl === undefined && keep !== true && !isBorrowed)
    throw usageError(
      "--ttl is required, because nothing renews the lock after `acquire` exits\nPass a TTL that outlasts the work, such as --ttl 10m. To renew the lock instead, use --keep or `holdfast run`.",
    );
}

/** If the last renewal is older than this, the command renews the session before exiting. */
const staleMs = 1000;

/** Renews the session before the command exits, to leave the caller as much of the lease as possible. */
async function refresh(session: ClientSession, claimId: string): Promise<void> {
  if (session.clock.now() - session.lease().renewedAtMs > staleMs) await session.verify();
  const status = session.statusOf(claimId);
  if (status.kind === "over") throw sessionLost(status.over);
}

function reportTimeLeft(
  output: Output,
  session: ClientSession,
  claimId: string,
  { holder, claimFile }: { readonly holder?: string | undefined; readonly claimFile?: string | undefined },
): void {
  const leftMs = session.leftMs();
  const how =
    holder !== undefined
      ? `release it with: holdfast release --as ${shellQuote(holder)}`
      : claimFile !== undefined
        ? `release it with: holdfast release --claim-file ${shellQuote(claimFile)}`
        : "it cannot be released earlier, because the temporary directory is not writable; next time, pass --claim-file";
  output.note(
    "unrenewed",
    `this claim is not being renewed: it is valid for another ${age(leftMs)}\n${how}`,
    {
      leftMs: Math.floor(leftMs),
      claimId,
      claimFile,
    },
  );
}

/**
 * Holds a claim in the foreground. Returns 0 if the claim was released and 90 if it was lost. Throws CliError
 * if no node confirmed the release. After a loss, this function neither releases the claim nor closes the
 * session. Work under the claim may still be running, and only the lock-delay after an unclean end keeps
 * other clients out.
 */
async function keep(holding: {
  readonly client: HttpClient;
  readonly output: Output;
  readonly session: ClientSession;
  readonly held: HeldClaim;
  /** Aborting this signal ends the command. */
  readonly signal: AbortSignal;
}): Promise<number> {
  const { client, output, session, held, signal } = holding;
  const { hold } = held;
  const { name, claimId } = hold;
  void client.learnMembers();
  const never = new Promise<void>(() => undefined);
  await untilAborted(untilAborted(never, hold.signal), signal).catch(() => undefined);
  const loss = hold.checkLoss();
  if (loss !== undefined) {
    const status = session.statusOf(claimId);
    // The client detects expiry of the maximum hold time before the cluster reports it.
    const over =
      status.kind === "over" ? status.over : ({ kind: "claim-ended", reason: loss.reason } as const);
    const detail = `${name} was lost: ${formatLeaseLoss(over)}\nStop all work that relies on it immediately.`;
    output.failure({ exitCode: exitCodes.lost, code: "claim-lost", detail });
    return exitCodes.lost;
  }
  // Other commands may be working under such a hold.
  if (hold.policy.releasedBy !== "caller") return exitCodes.ok;
  const response = await endClaim(client.request, session.id, claimId, releaseMsMax).catch(
    (error: unknown) => {
      if (!(error instanceof CliError)) throw error;
      const { failure } = error;
      const leftMs = session.lease().ttlUntilMs - session.clock.now();
      const detail = `could not release ${name}; it expires within ${age(leftMs)}: ${failure.detail}`;
      throw new CliError({ ...failure, detail }, error);
    },
  );
  if (response.status !== 200) throw apiFailure(response);
  await session.close();
  output.note("released", `released ${name}`);
  return exitCodes.ok;
}

function formatHeld({ hold, view }: HeldClaim, name: string): string {
  const { fence, waitedMs, maxHoldLeftMs, resources } = view;
  const [held] = resources;
  const isSemaphore = held !== undefined && "semaphore" in held;
  const what =
    resources.length > 1
      ? { "locks and permits": resources.map(formatResource).join(", ") }
      : isSemaphore
        ? { semaphore: name, permits: held.permits, slots: held.slots?.join(", ") }
        : { lock: name, mode: held?.mode, note: held?.note && formatNoteLine(held.note) };
  return properties({
    ...what,
    claim: hold.claimId,
    fence,
    ...(resources.length > 1 ? undefined : { sequencer: held?.sequencer }),
    "max hold": age(maxHoldLeftMs),
    waited: waitedMs > 0 ? age(waitedMs) : undefined,
  });
}

function formatResource(resource: ResourceView): string {
  if ("semaphore" in resource) return `${resource.permits} of ${resource.semaphore}`;
  return resource.mode === "shared" ? `${resource.lock} (shared)` : resource.lock;
}
