/**
 * Maps routes to handlers. Neither this file nor the handlers depend on Fastify, because the simulator calls
 * the same handlers.
 */

import type { Exchange } from "../exchange.ts";
import type { Dispatch, HandlerRequest, NodeRoute } from "../handler-request.ts";
import { reportJob, startAttempt } from "./attempts.ts";
import { confirmBackup, getBackup, makeSnapshot } from "./backup.ts";
import { batch } from "./batch.ts";
import { getChanges } from "./changes.ts";
import { acquireLock, acquireSemaphore, claim, getClaim, releaseClaim, shrinkClaim } from "./claims.ts";
import { getCluster, transferLeadership } from "./cluster.ts";
import { connect } from "./connect.ts";
import { getHistory, getHistoryStats } from "./history.ts";
import { listJobs, removeJob } from "./jobs.ts";
import { deleteMember, postMembers } from "./members.ts";
import { listNotes, removeNotes } from "./note-lists.ts";
import { reserveNote, writeNote } from "./notes.ts";
import { getOldest } from "./oldest.ts";
import { listLocks, listSemaphores } from "./resource-lists.ts";
import { deleteSemaphore, getLock, getSemaphore, setSemaphore } from "./resources.ts";
import { endHandBack, revokeClaim } from "./revoke.ts";
import { checkSequencers, signClaim } from "./sequencers.ts";
import { getSessionClaims } from "./session-claims.ts";
import { closeSession, getSession, keepAlive, killSession, listSessions, openSession } from "./sessions.ts";
import { getSettings, putSettings } from "./settings.ts";
import { endTokenSessions } from "./token-sessions.ts";
import { deleteToken, listTokens, setToken, whoami } from "./tokens.ts";

/** A handler needs `request` to re-authorize its caller after a wait. */
type Handler<Id extends NodeRoute> = (
  exchange: Exchange<Id>,
  dispatch: Dispatch,
  request: HandlerRequest,
) => void;

export const handlers: { readonly [Id in NodeRoute]: Handler<Id> } = {
  "open-session": openSession,
  "list-sessions": listSessions,
  "get-session": getSession,
  "keep-alive": keepAlive,
  "close-session": closeSession,
  "kill-session": killSession,
  "get-session-claims": getSessionClaims,
  "acquire-lock": acquireLock,
  "list-locks": listLocks,
  "get-oldest": getOldest,
  "get-changes": getChanges,
  "get-history": getHistory,
  "get-history-stats": getHistoryStats,
  "get-lock": getLock,
  "acquire-semaphore": acquireSemaphore,
  "list-semaphores": listSemaphores,
  "get-semaphore": getSemaphore,
  "set-semaphore": setSemaphore,
  "delete-semaphore": deleteSemaphore,
  claim,
  "get-claim": getClaim,
  "release-claim": releaseClaim,
  "shrink-claim": shrinkClaim,
  "write-note": writeNote,
  "reserve-note": reserveNote,
  "list-notes": listNotes,
  "remove-notes": removeNotes,
  "start-attempt": startAttempt,
  "report-job": reportJob,
  "list-jobs": listJobs,
  "remove-job": removeJob,
  "revoke-claim": revokeClaim,
  "end-hand-back": endHandBack,
  "sign-claim": signClaim,
  "check-sequencers": checkSequencers,
  batch,
  connect,
  "get-cluster": getCluster,
  "get-settings": getSettings,
  "put-settings": putSettings,
  "post-members": postMembers,
  "delete-member": deleteMember,
  "make-snapshot": makeSnapshot,
  "get-backup": getBackup,
  "confirm-backup": confirmBackup,
  "transfer-leadership": transferLeadership,
  "list-tokens": listTokens,
  "set-token": setToken,
  "delete-token": deleteToken,
  "end-token-sessions": endTokenSessions,
  whoami,
};
