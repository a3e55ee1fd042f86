import type { ApiResponse, SendRequest } from "./attempt.ts";
import { type NoteRequest } from "./notes.ts";
export interface Job {
    /** The note that records the job's success. */
    readonly note: string;
    /**
     * The job's number, if a higher-numbered job can supersede this one. If undefined, the note is treated as a
     * job key.
     */
    readonly number: number | undefined;
}
/** The hold under which a job runs. */
export interface JobHold extends Pick<NoteRequest, "sessionId" | "claimId" | "seen"> {
    readonly lock: string;
}
/** `note` is the lock's current note. */
export type JobCheck = 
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
export declare function checkJob(send: SendRequest, hold: JobHold, job: Job): Promise<JobCheck>;
/**
 * Records the job's success. Idempotent, and never lowers a recorded number. Status 200 means that the job
 * was recorded as done.
 */
export declare function recordJob(send: SendRequest, hold: JobHold, job: Job): Promise<ApiResponse>;
