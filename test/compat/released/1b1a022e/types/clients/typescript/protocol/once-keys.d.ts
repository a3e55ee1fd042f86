import type { SendRequest } from "../routing/try.ts";
import { type ApiResponse } from "../values/responses.ts";
import { type NoteRequest } from "./notes.ts";
/** What a job's success leaves in the lock's note. */
export interface OnceMarker {
    /** The note that records the job's success. */
    readonly note: string;
    /**
     * The job's number, if a higher-numbered job can supersede this one. If undefined, the note is treated as a
     * job key.
     */
    readonly number: number | undefined;
    /** The attempt that records the note. */
    readonly attemptId?: string | undefined;
}
/** A hold, and the lock whose note it reads or writes. */
export interface NoteHold extends Pick<NoteRequest, "sessionId" | "claimId" | "seen"> {
    readonly lock: string;
}
/** `note` is the lock's current note. */
export type OnceCheck = 
/** The job may run, and space has been reserved to record its success. */
{
    readonly kind: "due";
} | {
    readonly kind: "done" | "superseded" | "not-a-number";
    readonly note: string;
} | {
    readonly kind: "rejected";
    readonly response: ApiResponse;
};
export declare function checkOnce(send: SendRequest, hold: NoteHold, marker: OnceMarker): Promise<OnceCheck>;
/**
 * Records the job's success. Idempotent, and never lowers a recorded number. Status 200 means that the job
 * was recorded as done.
 */
export declare function recordOnce(send: SendRequest, hold: NoteHold, marker: OnceMarker): Promise<ApiResponse>;
