import type { Schema } from "./schema.ts";
/** Keyed by schema name in the OpenAPI document. */
export declare const responseSchemas: {
    readonly Session: {
        readonly type: "object";
        readonly properties: {
            readonly ttlMs: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "The granted TTL.";
            };
            readonly leaseMs: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "How long the client may consider its lease valid, measured from when it sent the request.";
            };
            readonly renewAfterMs: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly sessionRef: {
                readonly type: "string";
                readonly pattern: "^[0-9a-f]{16}$";
                readonly description: "Public identifier of the session.";
            };
            readonly state: {
                readonly type: "string";
                readonly enum: readonly ["live"];
            };
            readonly expiresInMs: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly label: {
                readonly type: "string";
            };
            readonly metadata: {
                readonly type: "object";
                readonly additionalProperties: {
                    readonly type: "string";
                };
            };
            readonly createdAt: {
                readonly type: "string";
                readonly description: "RFC 3339 timestamp. Informational only.";
            };
            readonly clusterTimeMs: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly revision: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Log index at which the change was made or the state was read.";
            };
        } & {
            readonly sessionId: {
                readonly type: "string";
                readonly description: "Present only if the request identified the session by its ID.";
            };
            readonly token: {
                readonly type: "string";
                readonly description: "Name of the access token that opened the session, as verified by the server. Absent for the initial admin token, anonymous callers and Redis keys.";
            };
            readonly lockDelayMs: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly claims: {
                readonly type: "array";
                readonly items: {
                    readonly $ref: "#/components/schemas/Claim";
                };
            };
            readonly claimCount: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly ended: {
                readonly type: "array";
                readonly items: {
                    readonly $ref: "#/components/schemas/EndedHold";
                };
            };
            readonly revokes: {
                readonly type: "array";
                readonly items: {
                    readonly type: "object";
                    readonly properties: {
                        readonly leftMs: {
                            readonly type: "integer";
                            readonly minimum: 0;
                        };
                        readonly reason: {
                            readonly type: "string";
                            readonly description: "The operator's reason for revoking this hold.";
                        };
                        readonly claimId: {
                            readonly type: "string";
                        };
                    } & Record<never, Schema>;
                    readonly required: readonly ("claimId" | "leftMs" | "reason")[];
                };
            };
        } & Record<never, Schema>;
        readonly required: readonly ("clusterTimeMs" | "createdAt" | "expiresInMs" | "label" | "leaseMs" | "metadata" | "renewAfterMs" | "revision" | "sessionRef" | "state" | "ttlMs")[];
    };
    readonly EndedSession: {
        readonly type: "object";
        readonly properties: {
            readonly sessionRef: {
                readonly type: "string";
                readonly pattern: "^[0-9a-f]{16}$";
                readonly description: "Public identifier of the session.";
            };
            readonly state: {
                readonly type: "string";
                readonly enum: readonly ["ended"];
            };
            readonly reason: {
                readonly type: "string";
                readonly enum: readonly ["expired", "closed", "killed"];
            };
            readonly endedAt: {
                readonly type: "string";
                readonly description: "RFC 3339 timestamp. Informational only.";
            };
            readonly revision: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Log index at which the change was made or the state was read.";
            };
        } & {
            readonly token: {
                readonly type: "string";
                readonly description: "Name of the access token that opened the session, as verified by the server. Absent for the initial admin token, anonymous callers and Redis keys.";
            };
            readonly createdAt: {
                readonly type: "string";
                readonly description: "RFC 3339 timestamp. Informational only.";
            };
            readonly lostHolds: {
                readonly type: "boolean";
                readonly description: "The session belonged to a named holder, and one or more holds were lost when the session ended.";
            };
            readonly note: {
                readonly type: "string";
            };
            readonly mutualExclusion: {
                readonly type: "string";
                readonly enum: readonly ["by fence only"];
                readonly description: "The caller asserted that the holder has stopped, so the cluster did not wait for its lease to expire.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("endedAt" | "reason" | "revision" | "sessionRef" | "state")[];
    };
    readonly EndedHold: {
        readonly type: "object";
        readonly properties: {
            readonly claimId: {
                readonly type: "string";
            };
            readonly reason: {
                readonly type: "string";
            };
            readonly revision: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Log index at which the change was made or the state was read.";
            };
        } & {
            readonly names: {
                readonly type: "array";
                readonly items: {
                    readonly type: "string";
                };
            };
            readonly note: {
                readonly type: "string";
                readonly description: "The operator's reason for ending the hold.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("claimId" | "reason" | "revision")[];
    };
    readonly KeepAlive: {
        readonly type: "object";
        readonly properties: {
            readonly ttlMs: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "The granted TTL.";
            };
            readonly leaseMs: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "How long the client may consider its lease valid, measured from when it sent the request.";
            };
            readonly renewAfterMs: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly sessionRef: {
                readonly type: "string";
                readonly pattern: "^[0-9a-f]{16}$";
                readonly description: "Public identifier of the session.";
            };
            readonly clusterTimeMs: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly revision: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Log index at which the change was made or the state was read.";
            };
            readonly ended: {
                readonly type: "array";
                readonly items: {
                    readonly $ref: "#/components/schemas/EndedHold";
                };
            };
            readonly revokes: {
                readonly type: "array";
                readonly items: {
                    readonly type: "object";
                    readonly properties: {
                        readonly leftMs: {
                            readonly type: "integer";
                            readonly minimum: 0;
                        };
                        readonly reason: {
                            readonly type: "string";
                            readonly description: "The operator's reason for revoking this hold.";
                        };
                        readonly claimId: {
                            readonly type: "string";
                        };
                    } & Record<never, Schema>;
                    readonly required: readonly ("claimId" | "leftMs" | "reason")[];
                };
            };
        } & {
            readonly configurationIndex: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "The cluster's `configuration.index`. When it changes, fetch the members again.";
            };
            readonly keepAliveNodes: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "The number of nodes to rotate keepalives over: 3, or 1 if connections are scarce.";
            };
        };
        readonly required: readonly ("clusterTimeMs" | "ended" | "leaseMs" | "renewAfterMs" | "revision" | "revokes" | "sessionRef" | "ttlMs")[];
    };
    readonly Sessions: {
        readonly type: "object";
        readonly properties: {
            readonly items: {
                readonly type: "array";
                readonly items: {
                    readonly $ref: "#/components/schemas/Session";
                };
            };
        } & {
            readonly cursor: {
                readonly type: "string";
                readonly description: "Cursor for the next page. Absent on the last page.";
            };
        } & Record<never, Schema>;
        readonly required: readonly "items"[];
    };
    readonly SessionClaims: {
        readonly type: "object";
        readonly properties: {
            readonly sessionRef: {
                readonly type: "string";
                readonly pattern: "^[0-9a-f]{16}$";
                readonly description: "Public identifier of the session.";
            };
            readonly revision: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Log index at which the change was made or the state was read.";
            };
            readonly claims: {
                readonly type: "array";
                readonly items: {
                    readonly $ref: "#/components/schemas/Claim";
                };
            };
        } & {
            readonly more: {
                readonly type: "boolean";
                readonly description: "More results are available. Poll again immediately from this revision.";
            };
            readonly forgotten: {
                readonly type: "boolean";
                readonly description: "Some claims that ended after `since` are no longer retained. Any claim that is neither listed nor live has ended.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("claims" | "revision" | "sessionRef")[];
    };
    readonly Resource: {
        readonly oneOf: readonly [{
            readonly type: "object";
            readonly properties: {
                readonly lock: {
                    readonly type: "string";
                };
                readonly mode: {
                    readonly type: "string";
                    readonly enum: readonly ["exclusive", "shared"];
                };
            } & {
                readonly sequencer: {
                    readonly type: "string";
                };
                readonly note: {
                    readonly type: "string";
                    readonly description: "Note left by the previous holder.";
                };
                readonly noteOmitted: {
                    readonly type: "boolean";
                    readonly description: "The note was omitted to limit the response size. Read it with `GET /v1/locks/{name}`.";
                };
            } & Record<never, Schema>;
            readonly required: readonly ("lock" | "mode")[];
        }, {
            readonly type: "object";
            readonly properties: {
                readonly semaphore: {
                    readonly type: "string";
                };
                readonly permits: {
                    readonly type: "integer";
                    readonly minimum: 0;
                };
            } & {
                readonly slots: {
                    type: "array";
                    items: {
                        readonly type: "integer";
                        readonly minimum: 0;
                    };
                    description: string;
                };
                readonly sequencer: {
                    readonly type: "string";
                };
            } & Record<never, Schema>;
            readonly required: readonly ("permits" | "semaphore")[];
        }];
    };
    readonly Claim: {
        readonly oneOf: readonly [{
            readonly $ref: "#/components/schemas/HeldClaim";
        }, {
            readonly $ref: "#/components/schemas/WaitingClaim";
        }, {
            readonly $ref: "#/components/schemas/EndedClaim";
        }];
    };
    readonly HeldClaim: {
        readonly type: "object";
        readonly properties: {
            readonly claimId: {
                readonly type: "string";
            };
            readonly sessionRef: {
                readonly type: "string";
                readonly pattern: "^[0-9a-f]{16}$";
                readonly description: "Public identifier of the session.";
            };
            readonly state: {
                readonly type: "string";
                readonly enum: readonly ["held"];
            };
            readonly resources: {
                readonly type: "array";
                readonly items: {
                    readonly $ref: "#/components/schemas/Resource";
                };
            };
            readonly fence: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Fencing token of the grant. Increases each time the resource is granted.";
            };
            readonly waitedMs: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly heldMs: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly heldSince: {
                readonly type: "string";
                readonly description: "RFC 3339 timestamp. Informational only.";
            };
            readonly revision: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Log index at which the change was made or the state was read.";
            };
        } & {
            readonly owner: {
                readonly type: "string";
            };
            readonly maxHoldLeftMs: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly revoke: {
                readonly type: "object";
                readonly properties: {
                    readonly leftMs: {
                        readonly type: "integer";
                        readonly minimum: 0;
                    };
                    readonly reason: {
                        readonly type: "string";
                        readonly description: "The operator's reason for revoking this hold.";
                    };
                } & Record<never, Schema>;
                readonly required: readonly ("leftMs" | "reason")[];
            };
            readonly mutualExclusion: {
                readonly type: "string";
                readonly enum: readonly ["by fence only"];
                readonly description: "The caller asserted that the holder has stopped, so the cluster did not wait for its lease to expire.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("claimId" | "fence" | "heldMs" | "heldSince" | "resources" | "revision" | "sessionRef" | "state" | "waitedMs")[];
    };
    readonly WaitingClaim: {
        readonly type: "object";
        readonly properties: {
            readonly claimId: {
                readonly type: "string";
            };
            readonly sessionRef: {
                readonly type: "string";
                readonly pattern: "^[0-9a-f]{16}$";
                readonly description: "Public identifier of the session.";
            };
            readonly state: {
                readonly type: "string";
                readonly enum: readonly ["waiting"];
            };
            readonly resources: {
                readonly type: "array";
                readonly items: {
                    readonly $ref: "#/components/schemas/Resource";
                };
            };
            readonly position: {
                readonly type: "integer";
                readonly minimum: 1;
            };
            readonly waitedMs: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly waitLeftMs: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly blockedBy: {
                readonly type: "array";
                readonly items: {
                    readonly $ref: "#/components/schemas/Blocker";
                };
            };
            readonly queueLength: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly revision: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Log index at which the change was made or the state was read.";
            };
        } & {
            readonly owner: {
                readonly type: "string";
            };
            readonly reason: {
                readonly type: "string";
            };
            readonly availableInMs: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Time remaining in the lock-delay or hand-back period.";
            };
            readonly delayedBy: {
                readonly type: "object";
                readonly properties: {
                    readonly claimId: {
                        readonly type: "string";
                    };
                    readonly sessionRef: {
                        readonly type: "string";
                        readonly pattern: "^[0-9a-f]{16}$";
                        readonly description: "Public identifier of the session.";
                    };
                    readonly label: {
                        readonly type: "string";
                    };
                    readonly reason: {
                        readonly type: "string";
                    };
                } & {
                    readonly token: {
                        readonly type: "string";
                        readonly description: "Name of the access token that opened the session, as verified by the server. Absent for the initial admin token, anonymous callers and Redis keys.";
                    };
                    readonly owner: {
                        readonly type: "string";
                    };
                    readonly note: {
                        readonly type: "string";
                    };
                } & Record<never, Schema>;
                readonly required: readonly ("claimId" | "label" | "reason" | "sessionRef")[];
                readonly description: "The ended hold that is delaying the next grant, and the reason it ended.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("blockedBy" | "claimId" | "position" | "queueLength" | "resources" | "revision" | "sessionRef" | "state" | "waitLeftMs" | "waitedMs")[];
    };
    readonly EndedClaim: {
        readonly type: "object";
        readonly properties: {
            readonly claimId: {
                readonly type: "string";
            };
            readonly sessionRef: {
                readonly type: "string";
                readonly pattern: "^[0-9a-f]{16}$";
                readonly description: "Public identifier of the session.";
            };
            readonly state: {
                readonly type: "string";
                readonly enum: readonly ["ended"];
            };
            readonly reason: {
                readonly type: "string";
            };
            readonly revision: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Log index at which the change was made or the state was read.";
            };
        } & {
            readonly fence: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Fencing token of the grant. Increases each time the resource is granted.";
            };
            readonly heldMs: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly mutualExclusion: {
                readonly type: "string";
                readonly enum: readonly ["by fence only"];
                readonly description: "The caller asserted that the holder has stopped, so the cluster did not wait for its lease to expire.";
            };
            readonly ack: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "The claim has ended. Send this number in the `acks` of the session's next acquire.";
            };
            readonly hint: {
                readonly type: "string";
                readonly description: "Set if a release seems to have used a lock's name as the claim ID.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("claimId" | "reason" | "revision" | "sessionRef" | "state")[];
    };
    readonly Blocker: {
        readonly type: "object";
        readonly properties: {
            readonly claimId: {
                readonly type: "string";
            };
            readonly sessionRef: {
                readonly type: "string";
                readonly pattern: "^[0-9a-f]{16}$";
                readonly description: "Public identifier of the session.";
            };
            readonly label: {
                readonly type: "string";
            };
            readonly metadata: {
                readonly type: "object";
                readonly additionalProperties: {
                    readonly type: "string";
                };
            };
        } & {
            readonly token: {
                readonly type: "string";
                readonly description: "Name of the access token that opened the session, as verified by the server. Absent for the initial admin token, anonymous callers and Redis keys.";
            };
            readonly name: {
                readonly type: "string";
            };
            readonly owner: {
                readonly type: "string";
            };
            readonly heldMs: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly metadataOmitted: {
                readonly type: "boolean";
                readonly description: "The metadata was omitted to limit the response size.";
            };
            readonly waitsFor: {
                readonly $ref: "#/components/schemas/Wait";
                readonly description: "What this holder's `owner` is waiting for in turn: the next link in the wait-for chain.";
            };
            readonly waiting: {
                readonly type: "boolean";
                readonly description: "This holder's `owner` is waiting, but `waitsFor` is omitted: the caller may not read that name, or the response has too many waits.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("claimId" | "label" | "metadata" | "sessionRef")[];
    };
    readonly Wait: {
        readonly type: "object";
        readonly properties: {
            readonly waitedMs: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly reason: {
                readonly type: "string";
            };
            readonly blockedBy: {
                readonly type: "array";
                readonly items: {
                    readonly $ref: "#/components/schemas/Blocker";
                };
            };
            readonly queueLength: {
                readonly type: "integer";
                readonly minimum: 0;
            };
        } & {
            readonly lock: {
                readonly type: "string";
            };
            readonly semaphore: {
                readonly type: "string";
            };
            readonly availableInMs: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Time remaining in the lock-delay or hand-back period.";
            };
            readonly delayedBy: {
                readonly type: "object";
                readonly properties: {
                    readonly claimId: {
                        readonly type: "string";
                    };
                    readonly sessionRef: {
                        readonly type: "string";
                        readonly pattern: "^[0-9a-f]{16}$";
                        readonly description: "Public identifier of the session.";
                    };
                    readonly label: {
                        readonly type: "string";
                    };
                    readonly reason: {
                        readonly type: "string";
                    };
                } & {
                    readonly token: {
                        readonly type: "string";
                        readonly description: "Name of the access token that opened the session, as verified by the server. Absent for the initial admin token, anonymous callers and Redis keys.";
                    };
                    readonly owner: {
                        readonly type: "string";
                    };
                    readonly note: {
                        readonly type: "string";
                    };
                } & Record<never, Schema>;
                readonly required: readonly ("claimId" | "label" | "reason" | "sessionRef")[];
                readonly description: "The ended hold that is delaying the next grant, and the reason it ended.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("blockedBy" | "queueLength" | "reason" | "waitedMs")[];
    };
    readonly Lock: {
        readonly type: "object";
        readonly properties: {
            readonly lock: {
                readonly type: "string";
            };
            readonly state: {
                readonly type: "string";
                readonly enum: readonly ["free", "held", "delayed"];
            };
            readonly holders: {
                readonly type: "array";
                readonly items: {
                    readonly type: "object";
                    readonly properties: {
                        readonly claimId: {
                            readonly type: "string";
                        };
                        readonly sessionRef: {
                            readonly type: "string";
                            readonly pattern: "^[0-9a-f]{16}$";
                            readonly description: "Public identifier of the session.";
                        };
                        readonly label: {
                            readonly type: "string";
                        };
                        readonly fence: {
                            readonly type: "integer";
                            readonly minimum: 0;
                            readonly description: "Fencing token of the grant. Increases each time the resource is granted.";
                        };
                        readonly heldMs: {
                            readonly type: "integer";
                            readonly minimum: 0;
                        };
                        readonly metadata: {
                            readonly type: "object";
                            readonly additionalProperties: {
                                readonly type: "string";
                            };
                        };
                    } & {
                        readonly token: {
                            readonly type: "string";
                            readonly description: "Name of the access token that opened the session, as verified by the server. Absent for the initial admin token, anonymous callers and Redis keys.";
                        };
                        readonly owner: {
                            readonly type: "string";
                        };
                        readonly metadataOmitted: {
                            readonly type: "boolean";
                            readonly description: "The metadata was omitted to limit the response size.";
                        };
                        readonly revoke: {
                            readonly type: "object";
                            readonly properties: {
                                readonly leftMs: {
                                    readonly type: "integer";
                                    readonly minimum: 0;
                                };
                                readonly reason: {
                                    readonly type: "string";
                                    readonly description: "The operator's reason for revoking this hold.";
                                };
                            } & Record<never, Schema>;
                            readonly required: readonly ("leftMs" | "reason")[];
                        };
                        readonly waitsFor: {
                            readonly $ref: "#/components/schemas/Wait";
                            readonly description: "What this holder's `owner` is waiting for in turn: the next link in the wait-for chain.";
                        };
                        readonly waiting: {
                            readonly type: "boolean";
                            readonly description: "This holder's `owner` is waiting, but `waitsFor` is omitted: the caller may not read that name, or the response has too many waits.";
                        };
                        readonly lease: {
                            readonly type: "object";
                            readonly properties: {
                                readonly ttlMs: {
                                    readonly type: "integer";
                                    readonly minimum: 0;
                                };
                                readonly expiresInMs: {
                                    readonly type: "integer";
                                    readonly minimum: 0;
                                };
                                readonly named: {
                                    readonly type: "boolean";
                                    readonly description: "True for a named holder.";
                                };
                            } & {
                                readonly renewed: {
                                    readonly type: "boolean";
                                    readonly description: "True if the session was opened or renewed under the current leader. Cluster time stands still without a leader, so an earlier renewal may be older than it seems.";
                                };
                            };
                            readonly required: readonly ("expiresInMs" | "named" | "ttlMs")[];
                            readonly description: "The lease of the holder's session. Absent in lists, and for a Redis key.";
                        };
                    } & Record<never, Schema>;
                    readonly required: readonly ("claimId" | "fence" | "heldMs" | "label" | "metadata" | "sessionRef")[];
                };
            };
            readonly queueLength: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly revision: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Log index at which the change was made or the state was read.";
            };
        } & {
            readonly mode: {
                readonly type: "string";
                readonly enum: readonly ["exclusive", "shared"];
            };
            readonly queue: {
                readonly type: "array";
                readonly items: {
                    readonly type: "object";
                    readonly properties: {
                        readonly claimId: {
                            readonly type: "string";
                        };
                        readonly sessionRef: {
                            readonly type: "string";
                            readonly pattern: "^[0-9a-f]{16}$";
                            readonly description: "Public identifier of the session.";
                        };
                        readonly label: {
                            readonly type: "string";
                        };
                        readonly waitedMs: {
                            readonly type: "integer";
                            readonly minimum: 0;
                        };
                        readonly mode: {
                            readonly type: "string";
                            readonly enum: readonly ["exclusive", "shared"];
                        };
                    } & {
                        readonly token: {
                            readonly type: "string";
                            readonly description: "Name of the access token that opened the session, as verified by the server. Absent for the initial admin token, anonymous callers and Redis keys.";
                        };
                        readonly owner: {
                            readonly type: "string";
                        };
                        readonly standby: {
                            readonly type: "boolean";
                            readonly description: "The claim is a campaign for leadership, or a job's spare host.";
                        };
                    } & Record<never, Schema>;
                    readonly required: readonly ("claimId" | "label" | "mode" | "sessionRef" | "waitedMs")[];
                };
            };
            readonly waitedMs: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "How long the first claim in the queue has waited. Standbys count only if no other claim waits.";
            };
            readonly blockedOn: {
                readonly type: "array";
                readonly items: {
                    readonly type: "object";
                    readonly properties: {
                        readonly lock: {
                            readonly type: "string";
                        };
                        readonly semaphore: {
                            readonly type: "string";
                        };
                    } & Record<never, Schema>;
                    readonly required: readonly never[];
                };
                readonly description: "The other resources that the first waiter requests and cannot be granted yet. One empty object stands for all that the caller may not read. Absent in lists, and if there are none.";
            };
            readonly availableInMs: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Time remaining in the lock-delay or hand-back period.";
            };
            readonly delayedBy: {
                readonly type: "object";
                readonly properties: {
                    readonly claimId: {
                        readonly type: "string";
                    };
                    readonly sessionRef: {
                        readonly type: "string";
                        readonly pattern: "^[0-9a-f]{16}$";
                        readonly description: "Public identifier of the session.";
                    };
                    readonly label: {
                        readonly type: "string";
                    };
                    readonly reason: {
                        readonly type: "string";
                    };
                } & {
                    readonly token: {
                        readonly type: "string";
                        readonly description: "Name of the access token that opened the session, as verified by the server. Absent for the initial admin token, anonymous callers and Redis keys.";
                    };
                    readonly owner: {
                        readonly type: "string";
                    };
                    readonly note: {
                        readonly type: "string";
                    };
                } & Record<never, Schema>;
                readonly required: readonly ("claimId" | "label" | "reason" | "sessionRef")[];
                readonly description: "The ended hold that is delaying the next grant, and the reason it ended.";
            };
            readonly handBacks: {
                readonly type: "array";
                readonly items: {
                    readonly $ref: "#/components/schemas/HandBack";
                };
                readonly description: "Up to 100 ended holds whose holders may still be working. Present during any lock-delay or hand-back, but not in lists.";
            };
            readonly note: {
                readonly type: "string";
                readonly description: "Note left by the previous holder.";
            };
            readonly noteFence: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Fencing token of the hold that wrote the note.";
            };
            readonly noteAt: {
                readonly type: "string";
                readonly description: "RFC 3339 timestamp. Informational only.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("holders" | "lock" | "queueLength" | "revision" | "state")[];
    };
    readonly HandBack: {
        readonly type: "object";
        readonly properties: {
            readonly fence: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Fencing token of the grant. Increases each time the resource is granted.";
            };
            readonly leftMs: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Time remaining in the hand-back.";
            };
        } & {
            readonly token: {
                readonly type: "string";
                readonly description: "Name of the access token that opened the session, as verified by the server. Absent for the initial admin token, anonymous callers and Redis keys.";
            };
            readonly claimId: {
                readonly type: "string";
            };
            readonly sessionRef: {
                readonly type: "string";
                readonly pattern: "^[0-9a-f]{16}$";
                readonly description: "Public identifier of the session.";
            };
            readonly label: {
                readonly type: "string";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("fence" | "leftMs")[];
    };
    readonly EndedHandBack: {
        readonly type: "object";
        readonly properties: {
            readonly name: {
                readonly type: "string";
            };
            readonly fence: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Fencing token of the grant. Increases each time the resource is granted.";
            };
            readonly ended: {
                readonly type: "boolean";
                readonly description: "False if there was no such hand-back, as after a retry.";
            };
            readonly delayMs: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Time remaining in this hold's lock-delay or minimum hold time.";
            };
            readonly revision: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Log index at which the change was made or the state was read.";
            };
        } & {
            readonly mutualExclusion: {
                readonly type: "string";
                readonly enum: readonly ["by fence only"];
                readonly description: "The caller asserted that the holder has stopped, so the cluster did not wait for its lease to expire.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("delayMs" | "ended" | "fence" | "name" | "revision")[];
    };
    readonly Locks: {
        readonly type: "object";
        readonly properties: {
            readonly items: {
                readonly type: "array";
                readonly items: {
                    readonly $ref: "#/components/schemas/Lock";
                };
            };
        } & {
            readonly cursor: {
                readonly type: "string";
                readonly description: "Cursor for the next page. Absent on the last page.";
            };
        } & Record<never, Schema>;
        readonly required: readonly "items"[];
    };
    readonly NoteReservation: {
        readonly type: "object";
        readonly properties: {
            readonly claimId: {
                readonly type: "string";
            };
            readonly done: {
                readonly type: "boolean";
                readonly description: "True if the job is already recorded as done. No space is reserved in that case.";
            };
            readonly note: {
                readonly type: "string";
                readonly description: "The current note, or an empty string if there is none.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("claimId" | "done" | "note")[];
    };
    readonly Note: {
        readonly type: "object";
        readonly properties: {
            readonly lock: {
                readonly type: "string";
            };
            readonly note: {
                readonly type: "string";
            };
            readonly noteAt: {
                readonly type: "string";
                readonly description: "RFC 3339 timestamp. Informational only.";
            };
            readonly keys: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Number of retained `--once` keys.";
            };
            readonly bytes: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Size that counts toward the memory budget for notes.";
            };
        } & {
            readonly token: {
                readonly type: "string";
                readonly description: "Name of the access token that last wrote the note.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("bytes" | "keys" | "lock" | "note" | "noteAt")[];
    };
    readonly Notes: {
        readonly type: "object";
        readonly properties: {
            readonly items: {
                readonly type: "array";
                readonly items: {
                    readonly $ref: "#/components/schemas/Note";
                };
            };
        } & {
            readonly cursor: {
                readonly type: "string";
                readonly description: "Cursor for the next page. Absent on the last page.";
            };
        } & Record<never, Schema>;
        readonly required: readonly "items"[];
    };
    readonly RemovedNotes: {
        readonly type: "object";
        readonly properties: {
            readonly removed: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly more: {
                readonly type: "boolean";
                readonly description: "True if more notes match. Send the request again.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("more" | "removed")[];
    };
    readonly Semaphore: {
        readonly type: "object";
        readonly properties: {
            readonly semaphore: {
                readonly type: "string";
            };
            readonly capacity: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly available: {
                readonly type: "integer";
                readonly description: "Free permits. Negative if the capacity was reduced below the number held.";
            };
            readonly cooling: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly isSet: {
                readonly type: "boolean";
                readonly description: "True if the semaphore persists until it is deleted.";
            };
            readonly holders: {
                readonly type: "array";
                readonly items: {
                    readonly type: "object";
                    readonly properties: {
                        readonly claimId: {
                            readonly type: "string";
                        };
                        readonly sessionRef: {
                            readonly type: "string";
                            readonly pattern: "^[0-9a-f]{16}$";
                            readonly description: "Public identifier of the session.";
                        };
                        readonly label: {
                            readonly type: "string";
                        };
                        readonly fence: {
                            readonly type: "integer";
                            readonly minimum: 0;
                            readonly description: "Fencing token of the grant. Increases each time the resource is granted.";
                        };
                        readonly heldMs: {
                            readonly type: "integer";
                            readonly minimum: 0;
                        };
                        readonly metadata: {
                            readonly type: "object";
                            readonly additionalProperties: {
                                readonly type: "string";
                            };
                        };
                        readonly permits: {
                            readonly type: "integer";
                            readonly minimum: 0;
                        };
                    } & {
                        readonly token: {
                            readonly type: "string";
                            readonly description: "Name of the access token that opened the session, as verified by the server. Absent for the initial admin token, anonymous callers and Redis keys.";
                        };
                        readonly slots: {
                            type: "array";
                            items: {
                                readonly type: "integer";
                                readonly minimum: 0;
                            };
                            description: string;
                        };
                        readonly owner: {
                            readonly type: "string";
                        };
                        readonly metadataOmitted: {
                            readonly type: "boolean";
                            readonly description: "The metadata was omitted to limit the response size.";
                        };
                        readonly revoke: {
                            readonly type: "object";
                            readonly properties: {
                                readonly leftMs: {
                                    readonly type: "integer";
                                    readonly minimum: 0;
                                };
                                readonly reason: {
                                    readonly type: "string";
                                    readonly description: "The operator's reason for revoking this hold.";
                                };
                            } & Record<never, Schema>;
                            readonly required: readonly ("leftMs" | "reason")[];
                        };
                        readonly waitsFor: {
                            readonly $ref: "#/components/schemas/Wait";
                            readonly description: "What this holder's `owner` is waiting for in turn: the next link in the wait-for chain.";
                        };
                        readonly waiting: {
                            readonly type: "boolean";
                            readonly description: "This holder's `owner` is waiting, but `waitsFor` is omitted: the caller may not read that name, or the response has too many waits.";
                        };
                        readonly lease: {
                            readonly type: "object";
                            readonly properties: {
                                readonly ttlMs: {
                                    readonly type: "integer";
                                    readonly minimum: 0;
                                };
                                readonly expiresInMs: {
                                    readonly type: "integer";
                                    readonly minimum: 0;
                                };
                                readonly named: {
                                    readonly type: "boolean";
                                    readonly description: "True for a named holder.";
                                };
                            } & {
                                readonly renewed: {
                                    readonly type: "boolean";
                                    readonly description: "True if the session was opened or renewed under the current leader. Cluster time stands still without a leader, so an earlier renewal may be older than it seems.";
                                };
                            };
                            readonly required: readonly ("expiresInMs" | "named" | "ttlMs")[];
                            readonly description: "The lease of the holder's session. Absent in lists, and for a Redis key.";
                        };
                    } & Record<never, Schema>;
                    readonly required: readonly ("claimId" | "fence" | "heldMs" | "label" | "metadata" | "permits" | "sessionRef")[];
                };
            };
            readonly queueLength: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly revision: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Log index at which the change was made or the state was read.";
            };
        } & {
            readonly queue: {
                readonly type: "array";
                readonly items: {
                    readonly type: "object";
                    readonly properties: {
                        readonly claimId: {
                            readonly type: "string";
                        };
                        readonly sessionRef: {
                            readonly type: "string";
                            readonly pattern: "^[0-9a-f]{16}$";
                            readonly description: "Public identifier of the session.";
                        };
                        readonly label: {
                            readonly type: "string";
                        };
                        readonly waitedMs: {
                            readonly type: "integer";
                            readonly minimum: 0;
                        };
                        readonly permits: {
                            readonly type: "integer";
                            readonly minimum: 0;
                        };
                    } & {
                        readonly token: {
                            readonly type: "string";
                            readonly description: "Name of the access token that opened the session, as verified by the server. Absent for the initial admin token, anonymous callers and Redis keys.";
                        };
                        readonly owner: {
                            readonly type: "string";
                        };
                        readonly standby: {
                            readonly type: "boolean";
                            readonly description: "The claim is a campaign for leadership, or a job's spare host.";
                        };
                    } & Record<never, Schema>;
                    readonly required: readonly ("claimId" | "label" | "permits" | "sessionRef" | "waitedMs")[];
                };
            };
            readonly waitedMs: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "How long the first claim in the queue has waited. Standbys count only if no other claim waits.";
            };
            readonly blockedOn: {
                readonly type: "array";
                readonly items: {
                    readonly type: "object";
                    readonly properties: {
                        readonly lock: {
                            readonly type: "string";
                        };
                        readonly semaphore: {
                            readonly type: "string";
                        };
                    } & Record<never, Schema>;
                    readonly required: readonly never[];
                };
                readonly description: "The other resources that the first waiter requests and cannot be granted yet. One empty object stands for all that the caller may not read. Absent in lists, and if there are none.";
            };
            readonly handBacks: {
                readonly type: "array";
                readonly items: {
                    readonly $ref: "#/components/schemas/HandBack";
                };
                readonly description: "Up to 100 ended holds whose holders may still be working. Present during any lock-delay or hand-back, but not in lists.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("available" | "capacity" | "cooling" | "holders" | "isSet" | "queueLength" | "revision" | "semaphore")[];
    };
    readonly Semaphores: {
        readonly type: "object";
        readonly properties: {
            readonly items: {
                readonly type: "array";
                readonly items: {
                    readonly $ref: "#/components/schemas/Semaphore";
                };
            };
        } & {
            readonly cursor: {
                readonly type: "string";
                readonly description: "Cursor for the next page. Absent on the last page.";
            };
        } & Record<never, Schema>;
        readonly required: readonly "items"[];
    };
    readonly DeletedSemaphore: {
        readonly type: "object";
        readonly properties: {
            readonly semaphore: {
                readonly type: "string";
            };
            readonly state: {
                readonly type: "string";
                readonly enum: readonly ["deleted"];
            };
            readonly revision: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Log index at which the change was made or the state was read.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("revision" | "semaphore" | "state")[];
    };
    readonly Check: {
        readonly type: "object";
        readonly properties: {
            readonly results: {
                readonly type: "array";
                readonly items: {
                    readonly $ref: "#/components/schemas/CheckResult";
                };
            };
            readonly revision: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Log index at which the change was made or the state was read.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("results" | "revision")[];
    };
    readonly CheckResult: {
        readonly type: "object";
        readonly properties: {
            readonly status: {
                readonly type: "string";
                readonly enum: readonly ["current", "superseded", "released", "expired", "unknown", "malformed"];
                readonly description: "Any status other than `current` means that the sequencer is not valid.";
            };
        } & {
            readonly name: {
                readonly type: "string";
            };
            readonly fence: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly currentFence: {
                readonly type: "integer";
                readonly minimum: 0;
            };
        } & Record<never, Schema>;
        readonly required: readonly "status"[];
    };
    readonly Batch: {
        readonly type: "object";
        readonly properties: {
            readonly results: {
                readonly type: "array";
                readonly items: {
                    readonly type: "object";
                    readonly properties: {
                        readonly status: {
                            readonly type: "integer";
                        };
                        readonly body: {
                            readonly type: "object";
                        };
                    } & Record<never, Schema>;
                    readonly required: readonly ("body" | "status")[];
                };
            };
        } & Record<never, Schema>;
        readonly required: readonly "results"[];
    };
    readonly Cluster: {
        readonly type: "object";
        readonly properties: {
            readonly node: {
                readonly type: "string";
                readonly description: "The node that reports this view.";
            };
            readonly term: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly members: {
                readonly type: "array";
                readonly items: {
                    readonly $ref: "#/components/schemas/Member";
                };
            };
            readonly configuration: {
                readonly $ref: "#/components/schemas/Configuration";
            };
            readonly clusterTimeMs: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly revision: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Log index at which the change was made or the state was read.";
            };
            readonly counts: {
                readonly type: "object";
                readonly properties: {
                    readonly sessions: {
                        readonly type: "integer";
                        readonly minimum: 0;
                    };
                    readonly claimsHeld: {
                        readonly type: "integer";
                        readonly minimum: 0;
                    };
                    readonly claimsWaiting: {
                        readonly type: "integer";
                        readonly minimum: 0;
                    };
                    readonly locks: {
                        readonly type: "integer";
                        readonly minimum: 0;
                    };
                    readonly semaphores: {
                        readonly type: "integer";
                        readonly minimum: 0;
                    };
                    readonly logBytes: {
                        readonly type: "integer";
                        readonly minimum: 0;
                    };
                } & {
                    readonly delays: {
                        readonly type: "integer";
                        readonly minimum: 0;
                        readonly description: "Ended holds in their lock-delay, hand-back or minimum hold time.";
                    };
                    readonly notes: {
                        readonly type: "integer";
                        readonly minimum: 0;
                    };
                    readonly noteBytes: {
                        readonly type: "integer";
                        readonly minimum: 0;
                    };
                    readonly noteBytesMax: {
                        readonly type: "integer";
                        readonly minimum: 0;
                        readonly description: "Memory budget for notes while this node is the leader.";
                    };
                } & Record<never, Schema>;
                readonly required: readonly ("claimsHeld" | "claimsWaiting" | "locks" | "logBytes" | "semaphores" | "sessions")[];
            };
        } & {
            readonly clusterId: {
                readonly type: "string";
            };
            readonly name: {
                readonly type: "string";
            };
            readonly leader: {
                readonly type: "string";
            };
            readonly settings: {
                readonly type: "object";
                readonly additionalProperties: {
                    readonly type: "integer";
                };
            };
            readonly joining: {
                readonly type: "array";
                readonly items: {
                    readonly $ref: "#/components/schemas/Joiner";
                };
            };
            readonly memory: {
                readonly $ref: "#/components/schemas/Memory";
            };
            readonly load: {
                readonly $ref: "#/components/schemas/Load";
            };
            readonly quotas: {
                readonly type: "array";
                readonly items: {
                    readonly $ref: "#/components/schemas/Quota";
                };
                readonly description: "The cluster's quotas, then the five fullest of single access tokens and sessions that are over 75% used. Only the 10,000 oldest sessions are checked, and only for a caller that may read all names.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("clusterTimeMs" | "configuration" | "counts" | "members" | "node" | "revision" | "term")[];
    };
    readonly Quota: {
        readonly type: "object";
        readonly properties: {
            readonly limit: {
                readonly type: "string";
                readonly description: "The `limit` of a `quota` problem, or `metadata` for the length of all labels and metadata.";
            };
            readonly used: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "The count that the limit is enforced on.";
            };
            readonly max: {
                readonly type: "integer";
                readonly minimum: 0;
            };
        } & {
            readonly token: {
                readonly type: "string";
                readonly description: "The access token that is limited, or that opened the limited session.";
            };
            readonly sessionRef: {
                readonly type: "string";
                readonly pattern: "^[0-9a-f]{16}$";
                readonly description: "Public identifier of the session.";
            };
            readonly consumers: {
                readonly type: "array";
                readonly items: {
                    readonly type: "object";
                    readonly properties: {
                        readonly name: {
                            readonly type: "string";
                        };
                        readonly used: {
                            readonly type: "integer";
                            readonly minimum: 0;
                        };
                    } & Record<never, Schema>;
                    readonly required: readonly ("name" | "used")[];
                };
                readonly description: "The five largest consumers: access tokens, `(redis)` or `(no-token)`. May be 2 s old.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("limit" | "max" | "used")[];
    };
    readonly Load: {
        readonly type: "object";
        readonly properties: {
            readonly busyPercent: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Median utilization of the leader's event loop or of its CPU quota, whichever is higher. All figures cover about the last 10 s.";
            };
            readonly millicores: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "CPU time that the leader's process used.";
            };
            readonly requestsPerSecond: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Requests served or rejected, in any protocol. Each operation of a batch counts too.";
            };
        } & {
            readonly quotaMillicores: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "The CPU quota of the leader's cgroup, if it has one.";
            };
            readonly topToken: {
                readonly type: "object";
                readonly properties: {
                    readonly name: {
                        readonly type: "string";
                    };
                    readonly percent: {
                        readonly type: "integer";
                        readonly minimum: 0;
                    };
                    readonly requestsPerSecond: {
                        readonly type: "integer";
                        readonly minimum: 0;
                    };
                } & Record<never, Schema>;
                readonly required: readonly ("name" | "percent" | "requestsPerSecond")[];
                readonly description: "The access token that sent more than half of the requests, and at least 50 per second.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("busyPercent" | "millicores" | "requestsPerSecond")[];
    };
    readonly Memory: {
        readonly type: "object";
        readonly properties: {
            readonly source: {
                readonly type: "string";
                readonly description: "What sets the budget: `node.memoryBytes`, `cgroup`, `host` or `heap`.";
            };
            readonly totalBytes: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Memory for this node and its snapshot process together.";
            };
            readonly usedBytes: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Estimated memory of the state that counts against `usedBytesMax`.";
            };
            readonly usedBytesMax: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Memory budget for the state while this node is the leader.";
            };
            readonly kinds: {
                readonly type: "object";
                readonly additionalProperties: {
                    readonly type: "integer";
                };
                readonly description: "Estimated bytes by kind of record, whether or not they count.";
            };
            readonly consumers: {
                readonly type: "array";
                readonly items: {
                    readonly type: "object";
                    readonly properties: {
                        readonly name: {
                            readonly type: "string";
                        };
                        readonly bytes: {
                            readonly type: "integer";
                            readonly minimum: 0;
                        };
                    } & Record<never, Schema>;
                    readonly required: readonly ("bytes" | "name")[];
                };
                readonly description: "The five largest consumers: access tokens, `(redis)` or `(no-token)`.";
            };
            readonly textLength: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Total length of all labels, owners and metadata.";
            };
            readonly textLengthMax: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly rememberedClaims: {
                readonly type: "integer";
                readonly minimum: 0;
            };
        } & Record<never, Schema>;
        readonly required: readonly ("consumers" | "kinds" | "rememberedClaims" | "source" | "textLength" | "textLengthMax" | "totalBytes" | "usedBytes" | "usedBytesMax")[];
    };
    readonly Configuration: {
        readonly type: "object";
        readonly properties: {
            readonly index: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Index of the log entry that contains the configuration.";
            };
            readonly phase: {
                readonly type: "string";
                readonly enum: readonly ["at-rest", "catching-up", "joint"];
            };
            readonly committed: {
                readonly type: "boolean";
            };
            readonly quorum: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Quorum size of the target configuration.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("committed" | "index" | "phase" | "quorum")[];
    };
    readonly Joiner: {
        readonly type: "object";
        readonly properties: {
            readonly id: {
                readonly type: "string";
            };
            readonly incarnation: {
                readonly type: "string";
            };
            readonly peer: {
                readonly type: "string";
            };
            readonly http: {
                readonly type: "string";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("http" | "id" | "incarnation" | "peer")[];
    };
    readonly MembersChange: {
        readonly type: "object";
        readonly properties: {
            readonly state: {
                readonly type: "string";
                readonly enum: readonly ["started", "done", "dry-run"];
            };
            readonly configuration: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Log index of the current configuration.";
            };
            readonly before: {
                readonly $ref: "#/components/schemas/Quorum";
            };
            readonly after: {
                readonly $ref: "#/components/schemas/Quorum";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("after" | "before" | "configuration" | "state")[];
    };
    readonly Quorum: {
        readonly type: "object";
        readonly properties: {
            readonly members: {
                readonly type: "array";
                readonly items: {
                    readonly type: "string";
                };
            };
            readonly quorum: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Number of members that must be running and able to reach each other.";
            };
            readonly mayFail: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Number of member failures that the cluster tolerates.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("mayFail" | "members" | "quorum")[];
    };
    readonly Member: {
        readonly type: "object";
        readonly properties: {
            readonly id: {
                readonly type: "string";
            };
            readonly incarnation: {
                readonly type: "string";
                readonly description: "Unique ID of the member's data directory.";
            };
            readonly role: {
                readonly type: "string";
                readonly enum: readonly ["leader", "follower", "learner"];
            };
            readonly state: {
                readonly type: "string";
                readonly enum: readonly ["up", "down"];
            };
        } & {
            readonly http: {
                readonly type: "string";
            };
            readonly problems: {
                readonly type: "array";
                readonly items: {
                    readonly type: "object";
                    readonly properties: {
                        readonly code: {
                            readonly type: "string";
                        };
                        readonly detail: {
                            readonly type: "string";
                        };
                    } & Record<never, Schema>;
                    readonly required: readonly ("code" | "detail")[];
                };
                readonly description: `What is wrong with a running member. \`code\` is one of ${string}; later releases may add more.`;
            };
            readonly leaving: {
                readonly type: "boolean";
                readonly description: "The membership change in progress removes this member.";
            };
            readonly release: {
                readonly type: "string";
                readonly description: "The member's Holdfast version. Absent if it is disconnected, or runs 0.7.0 or older.";
            };
            readonly match: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly lagEntries: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly fetchedBytes: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Download progress, in bytes, of the snapshot that the member needs to catch up.";
            };
            readonly lastContactMs: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly lapses: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "How often the reporting node has lost contact with this member in the last ten minutes. Absent if never.";
            };
            readonly certificateExpiresAt: {
                readonly type: "string";
                readonly description: "RFC 3339 timestamp. Informational only.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("id" | "incarnation" | "role" | "state")[];
    };
    readonly HandOver: {
        readonly type: "object";
        readonly properties: {
            readonly state: {
                readonly type: "string";
                readonly enum: readonly ["started", "done"];
            };
            readonly target: {
                readonly type: "string";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("state" | "target")[];
    };
    readonly Settings: {
        readonly type: "object";
        readonly properties: {
            readonly settings: {
                readonly type: "object";
                readonly additionalProperties: {
                    readonly type: "integer";
                };
            };
            readonly revision: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Log index at which the change was made or the state was read.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("revision" | "settings")[];
    };
    readonly Health: {
        readonly type: "object";
        readonly properties: {
            readonly status: {
                readonly type: "string";
                readonly enum: readonly ["ok", "ready"];
            };
        } & Record<never, Schema>;
        readonly required: readonly "status"[];
    };
    readonly Unready: {
        readonly type: "object";
        readonly properties: {
            readonly status: {
                readonly type: "string";
                readonly enum: readonly ["unready"];
            };
            readonly reasons: {
                readonly type: "array";
                readonly items: {
                    readonly type: "string";
                };
            };
        } & Record<never, Schema>;
        readonly required: readonly ("reasons" | "status")[];
    };
    /** `Metrics`, `Page`, `PageFile` and `Backup` are not JSON responses. */
    readonly Metrics: {
        readonly type: "string";
    };
    readonly Page: {
        readonly type: "string";
    };
    readonly PageFile: {
        readonly type: "string";
    };
    /** Binary data. */
    readonly Backup: {
        readonly type: "string";
    };
    readonly BackupConfirmation: {
        readonly type: "object";
        readonly properties: {
            readonly node: {
                readonly type: "string";
            };
        } & Record<never, Schema>;
        readonly required: readonly "node"[];
    };
    readonly Snapshot: {
        readonly type: "object";
        readonly properties: {
            readonly node: {
                readonly type: "string";
            };
            readonly index: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Index of the last log entry that the snapshot includes.";
            };
            readonly bytes: {
                readonly type: "integer";
                readonly minimum: 0;
            };
        } & Record<never, Schema>;
        readonly required: readonly ("bytes" | "index" | "node")[];
    };
    readonly Oldest: {
        readonly type: "object";
        readonly properties: {
            readonly held: {
                readonly type: "array";
                readonly items: {
                    readonly oneOf: readonly [{
                        readonly $ref: "#/components/schemas/Lock";
                    }, {
                        readonly $ref: "#/components/schemas/Semaphore";
                    }];
                };
            };
            readonly waited: {
                readonly type: "array";
                readonly items: {
                    readonly oneOf: readonly [{
                        readonly $ref: "#/components/schemas/Lock";
                    }, {
                        readonly $ref: "#/components/schemas/Semaphore";
                    }];
                };
            };
            readonly clusterTimeMs: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly revision: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Log index at which the change was made or the state was read.";
            };
        } & {
            readonly more: {
                readonly type: "boolean";
                readonly description: "A list was truncated to fewer than `limit` entries to keep the response small.";
            };
        } & {
            readonly closed: {
                readonly type: "array";
                readonly items: {
                    readonly oneOf: readonly [{
                        readonly $ref: "#/components/schemas/Lock";
                    }, {
                        readonly $ref: "#/components/schemas/Semaphore";
                    }];
                };
                readonly description: "Resources that are not held but are unavailable, because the previous holder may still be active.";
            };
        };
        readonly required: readonly ("clusterTimeMs" | "held" | "revision" | "waited")[];
    };
    readonly Changes: {
        readonly type: "object";
        readonly properties: {
            readonly revision: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Log index at which the change was made or the state was read.";
            };
            readonly changes: {
                readonly type: "array";
                readonly items: {
                    readonly $ref: "#/components/schemas/Change";
                };
            };
        } & {
            readonly revoked: {
                readonly type: "array";
                readonly items: {
                    readonly $ref: "#/components/schemas/Revoked";
                };
                readonly description: "Holds that an operator has revoked and that are in their grace period. Absent if there are none.";
            };
            readonly notes: {
                readonly type: "array";
                readonly items: {
                    readonly $ref: "#/components/schemas/Noted";
                };
                readonly description: "Notes written by holders. Absent if there are none.";
            };
            readonly more: {
                readonly type: "boolean";
                readonly description: "More changes are available. Poll again immediately from this revision.";
            };
            readonly forgotten: {
                readonly type: "boolean";
                readonly description: "This node does not retain every change after `since`, so some changes before the first listed one are missing.";
            };
            readonly unchanged: {
                readonly type: "boolean";
                readonly description: "True if the revision still equals `since` (no writes, including renewals) and all members are up.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("changes" | "revision")[];
    };
    readonly Change: {
        readonly type: "object";
        readonly properties: {
            readonly claimId: {
                readonly type: "string";
            };
            readonly sessionRef: {
                readonly type: "string";
                readonly pattern: "^[0-9a-f]{16}$";
                readonly description: "Public identifier of the session.";
            };
            readonly revision: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Log index at which the change was made or the state was read.";
            };
            readonly at: {
                readonly type: "string";
                readonly description: "RFC 3339 timestamp. Informational only.";
            };
            readonly state: {
                readonly type: "string";
                readonly enum: readonly ["waiting", "held", "ended"];
                readonly description: "New state of the claim.";
            };
            readonly resources: {
                readonly type: "array";
                readonly items: {
                    readonly oneOf: readonly [{
                        readonly type: "object";
                        readonly properties: {
                            readonly lock: {
                                readonly type: "string";
                            };
                            readonly mode: {
                                readonly type: "string";
                                readonly enum: readonly ["exclusive", "shared"];
                            };
                        } & Record<never, Schema>;
                        readonly required: readonly ("lock" | "mode")[];
                    }, {
                        readonly type: "object";
                        readonly properties: {
                            readonly semaphore: {
                                readonly type: "string";
                            };
                        } & {
                            readonly permits: {
                                readonly type: "integer";
                                readonly minimum: 0;
                            };
                        } & Record<never, Schema>;
                        readonly required: readonly "semaphore"[];
                    }];
                };
            };
            readonly label: {
                readonly type: "string";
            };
        } & {
            readonly reason: {
                readonly type: "string";
                readonly description: "Why the claim ended.";
            };
            readonly note: {
                readonly type: "string";
                readonly description: "The operator's reason for ending the claim.";
            };
            readonly token: {
                readonly type: "string";
                readonly description: "Name of the access token that opened the session, as verified by the server. Absent for the initial admin token, anonymous callers and Redis keys.";
            };
            readonly owner: {
                readonly type: "string";
            };
            readonly fence: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Fencing token of the grant. Increases each time the resource is granted.";
            };
            readonly waitedMs: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly heldMs: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly value: {
                readonly type: "string";
                readonly description: "The new value of a Redis string, one character per byte. Requires `values=true`.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("at" | "claimId" | "label" | "resources" | "revision" | "sessionRef" | "state")[];
    };
    readonly Revoked: {
        readonly type: "object";
        readonly properties: {
            readonly claimId: {
                readonly type: "string";
            };
            readonly sessionRef: {
                readonly type: "string";
                readonly pattern: "^[0-9a-f]{16}$";
                readonly description: "Public identifier of the session.";
            };
            readonly revision: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Log index at which the change was made or the state was read.";
            };
            readonly at: {
                readonly type: "string";
                readonly description: "RFC 3339 timestamp. Informational only.";
            };
            readonly state: {
                readonly type: "string";
                readonly enum: readonly ["revoked"];
            };
            readonly revoke: {
                readonly type: "object";
                readonly properties: {
                    readonly leftMs: {
                        readonly type: "integer";
                        readonly minimum: 0;
                    };
                    readonly reason: {
                        readonly type: "string";
                        readonly description: "The operator's reason for revoking this hold.";
                    };
                } & Record<never, Schema>;
                readonly required: readonly ("leftMs" | "reason")[];
            };
            readonly resources: {
                readonly type: "array";
                readonly items: {
                    readonly oneOf: readonly [{
                        readonly type: "object";
                        readonly properties: {
                            readonly lock: {
                                readonly type: "string";
                            };
                            readonly mode: {
                                readonly type: "string";
                                readonly enum: readonly ["exclusive", "shared"];
                            };
                        } & Record<never, Schema>;
                        readonly required: readonly ("lock" | "mode")[];
                    }, {
                        readonly type: "object";
                        readonly properties: {
                            readonly semaphore: {
                                readonly type: "string";
                            };
                        } & {
                            readonly permits: {
                                readonly type: "integer";
                                readonly minimum: 0;
                            };
                        } & Record<never, Schema>;
                        readonly required: readonly "semaphore"[];
                    }];
                };
            };
            readonly label: {
                readonly type: "string";
            };
        } & {
            readonly token: {
                readonly type: "string";
                readonly description: "Name of the access token that opened the session, as verified by the server. Absent for the initial admin token, anonymous callers and Redis keys.";
            };
            readonly owner: {
                readonly type: "string";
            };
            readonly fence: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Fencing token of the grant. Increases each time the resource is granted.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("at" | "claimId" | "label" | "resources" | "revision" | "revoke" | "sessionRef" | "state")[];
    };
    readonly Noted: {
        readonly type: "object";
        readonly properties: {
            readonly claimId: {
                readonly type: "string";
            };
            readonly sessionRef: {
                readonly type: "string";
                readonly pattern: "^[0-9a-f]{16}$";
                readonly description: "Public identifier of the session.";
            };
            readonly revision: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Log index at which the change was made or the state was read.";
            };
            readonly at: {
                readonly type: "string";
                readonly description: "RFC 3339 timestamp. Informational only.";
            };
            readonly state: {
                readonly type: "string";
                readonly enum: readonly ["noted"];
            };
            readonly resources: {
                readonly type: "array";
                readonly items: {
                    readonly type: "object";
                    readonly properties: {
                        readonly lock: {
                            readonly type: "string";
                        };
                        readonly mode: {
                            readonly type: "string";
                            readonly enum: readonly ["exclusive", "shared"];
                        };
                    } & Record<never, Schema>;
                    readonly required: readonly ("lock" | "mode")[];
                };
            };
            readonly note: {
                readonly type: "string";
                readonly description: "The new note. Empty if the note was removed.";
            };
            readonly label: {
                readonly type: "string";
            };
            readonly fence: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Fencing token of the grant. Increases each time the resource is granted.";
            };
        } & {
            readonly token: {
                readonly type: "string";
                readonly description: "Name of the access token that opened the session, as verified by the server. Absent for the initial admin token, anonymous callers and Redis keys.";
            };
            readonly owner: {
                readonly type: "string";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("at" | "claimId" | "fence" | "label" | "note" | "resources" | "revision" | "sessionRef" | "state")[];
    };
    readonly History: {
        readonly type: "object";
        readonly properties: {
            readonly node: {
                readonly type: "string";
                readonly description: "The node that responded.";
            };
            readonly revision: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Log index at which the change was made or the state was read.";
            };
            readonly at: {
                readonly type: "string";
                readonly description: "The node's time when it began to read.";
            };
            readonly omitted: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Number of short, uneventful claims on the requested names that are left out.";
            };
            readonly gaps: {
                readonly type: "array";
                readonly items: {
                    readonly $ref: "#/components/schemas/HistoryGap";
                };
                readonly description: "Periods from which this response may lack claims.";
            };
            readonly items: {
                readonly type: "array";
                readonly items: {
                    readonly $ref: "#/components/schemas/FinishedClaim";
                };
            };
        } & {
            readonly completeUntil: {
                readonly type: "string";
                readonly description: "The node may not know what happened after this time.";
            };
            readonly mayOmitMore: {
                readonly type: "boolean";
                readonly description: "`omitted` is a lower bound.";
            };
            readonly mayOmitLive: {
                readonly type: "boolean";
                readonly description: "Live claims may be missing: there are too many, or the node is catching up.";
            };
            readonly live: {
                readonly type: "array";
                readonly items: {
                    readonly $ref: "#/components/schemas/LiveClaim";
                };
                readonly description: "Present on the first page, with `live=true`.";
            };
            readonly cursor: {
                readonly type: "string";
                readonly description: "Cursor for the next page, valid on any node. Even an empty page may have one.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("at" | "gaps" | "items" | "node" | "omitted" | "revision")[];
    };
    readonly HistoryStats: {
        readonly type: "object";
        readonly properties: {
            readonly node: {
                readonly type: "string";
                readonly description: "The node that responded.";
            };
            readonly revision: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Log index at which the change was made or the state was read.";
            };
            readonly at: {
                readonly type: "string";
                readonly description: "The node's time when it began to read.";
            };
            readonly omitted: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Number of short, uneventful claims on the requested names that are left out.";
            };
            readonly gaps: {
                readonly type: "array";
                readonly items: {
                    readonly $ref: "#/components/schemas/HistoryGap";
                };
                readonly description: "Periods from which this response may lack claims.";
            };
            readonly items: {
                readonly type: "array";
                readonly items: {
                    readonly $ref: "#/components/schemas/NameStats";
                };
            };
            readonly more: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Number of rows beyond `limit`.";
            };
        } & {
            readonly completeUntil: {
                readonly type: "string";
                readonly description: "The node may not know what happened after this time.";
            };
            readonly mayOmitMore: {
                readonly type: "boolean";
                readonly description: "`omitted` is a lower bound.";
            };
            readonly mayOmitLive: {
                readonly type: "boolean";
                readonly description: "Live claims may be missing: there are too many, or the node is catching up.";
            };
            readonly countedSince: {
                readonly type: "string";
                readonly description: "Some claims between this time and `since` are counted too.";
            };
            readonly countedUntil: {
                readonly type: "string";
                readonly description: "Some claims between `until` and this time are counted too.";
            };
            readonly mayOmitRefusals: {
                readonly type: "boolean";
                readonly description: "`refusals` is a lower bound.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("at" | "gaps" | "items" | "more" | "node" | "omitted" | "revision")[];
    };
    readonly NameStats: {
        readonly type: "object";
        readonly properties: {
            readonly name: {
                readonly type: "string";
            };
            readonly kind: {
                readonly type: "string";
                readonly enum: readonly ["name", "group", "others"];
                readonly description: "One name, names that differ in an ID (`orders/*`), or the rest of a prefix (`users/**`).";
            };
            readonly holds: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly heldMs: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly waitedMs: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "The sum of all waits, except those of standbys.";
            };
            readonly medianWaitMs: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Accurate to 7% if there are many different waits.";
            };
            readonly longestWaitMs: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly timeouts: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly losses: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly failures: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Number of holds whose work failed or was terminated.";
            };
            readonly refusals: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Number of failed try-locks.";
            };
            readonly live: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Number of counted claims that have not ended.";
            };
        } & {
            readonly partial: {
                readonly type: "boolean";
                readonly description: "A row of kind `others` may count some of this row's claims instead.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("failures" | "heldMs" | "holds" | "kind" | "live" | "longestWaitMs" | "losses" | "medianWaitMs" | "name" | "refusals" | "timeouts" | "waitedMs")[];
    };
    readonly LiveClaim: {
        readonly type: "object";
        readonly properties: {
            readonly claimId: {
                readonly type: "string";
            };
            readonly sessionRef: {
                readonly type: "string";
                readonly pattern: "^[0-9a-f]{16}$";
                readonly description: "Public identifier of the session.";
            };
            readonly resources: {
                readonly type: "array";
                readonly items: {
                    readonly oneOf: readonly [{
                        readonly type: "object";
                        readonly properties: {
                            readonly lock: {
                                readonly type: "string";
                            };
                            readonly mode: {
                                readonly type: "string";
                                readonly enum: readonly ["exclusive", "shared"];
                            };
                        } & Record<never, Schema>;
                        readonly required: readonly ("lock" | "mode")[];
                    }, {
                        readonly type: "object";
                        readonly properties: {
                            readonly semaphore: {
                                readonly type: "string";
                            };
                            readonly permits: {
                                readonly type: "integer";
                                readonly minimum: 0;
                            };
                        } & Record<never, Schema>;
                        readonly required: readonly ("permits" | "semaphore")[];
                    }];
                };
            };
            readonly label: {
                readonly type: "string";
            };
            readonly requestedAt: {
                readonly type: "string";
                readonly description: "RFC 3339 timestamp. Informational only.";
            };
            readonly waitedMs: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly state: {
                readonly type: "string";
                readonly enum: readonly ["waiting", "held"];
            };
        } & {
            readonly token: {
                readonly type: "string";
                readonly description: "Name of the access token that opened the session, as verified by the server. Absent for the initial admin token, anonymous callers and Redis keys.";
            };
            readonly fence: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Fencing token of the grant. Increases each time the resource is granted.";
            };
            readonly heldSince: {
                readonly type: "string";
                readonly description: "RFC 3339 timestamp. Informational only.";
            };
            readonly heldMs: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly standby: {
                readonly type: "boolean";
                readonly description: "The claim waited as a standby.";
            };
            readonly estimated: {
                readonly type: "boolean";
                readonly description: "The node did not see the request, so `requestedAt` may be off by the length of an outage.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("claimId" | "label" | "requestedAt" | "resources" | "sessionRef" | "state" | "waitedMs")[];
    };
    readonly FinishedClaim: {
        readonly type: "object";
        readonly properties: {
            readonly claimId: {
                readonly type: "string";
            };
            readonly sessionRef: {
                readonly type: "string";
                readonly pattern: "^[0-9a-f]{16}$";
                readonly description: "Public identifier of the session.";
            };
            readonly resources: {
                readonly type: "array";
                readonly items: {
                    readonly oneOf: readonly [{
                        readonly type: "object";
                        readonly properties: {
                            readonly lock: {
                                readonly type: "string";
                            };
                            readonly mode: {
                                readonly type: "string";
                                readonly enum: readonly ["exclusive", "shared"];
                            };
                        } & Record<never, Schema>;
                        readonly required: readonly ("lock" | "mode")[];
                    }, {
                        readonly type: "object";
                        readonly properties: {
                            readonly semaphore: {
                                readonly type: "string";
                            };
                            readonly permits: {
                                readonly type: "integer";
                                readonly minimum: 0;
                            };
                        } & Record<never, Schema>;
                        readonly required: readonly ("permits" | "semaphore")[];
                    }];
                };
            };
            readonly label: {
                readonly type: "string";
            };
            readonly requestedAt: {
                readonly type: "string";
                readonly description: "RFC 3339 timestamp. Informational only.";
            };
            readonly waitedMs: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly endedAt: {
                readonly type: "string";
                readonly description: "RFC 3339 timestamp. Informational only.";
            };
            readonly reason: {
                readonly type: "string";
                readonly description: "Why the claim ended.";
            };
            readonly revision: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Log index at which the change was made or the state was read.";
            };
        } & {
            readonly token: {
                readonly type: "string";
                readonly description: "Name of the access token that opened the session, as verified by the server. Absent for the initial admin token, anonymous callers and Redis keys.";
            };
            readonly fence: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Fencing token of the grant. Increases each time the resource is granted.";
            };
            readonly heldSince: {
                readonly type: "string";
                readonly description: "RFC 3339 timestamp. Informational only.";
            };
            readonly heldMs: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly standby: {
                readonly type: "boolean";
                readonly description: "The claim waited as a standby.";
            };
            readonly estimated: {
                readonly type: "boolean";
                readonly description: "The node did not see the request, so `requestedAt` may be off by the length of an outage.";
            };
            readonly exitCode: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "The exit code that the holder reported with its release.";
            };
            readonly outcome: {
                readonly type: "string";
                readonly enum: readonly ["succeeded", "failed", "terminated", "skipped", "lost"];
                readonly description: "How the work ended.";
            };
            readonly cause: {
                readonly type: "string";
                readonly description: "Why the work was terminated: `max-hold`, `revoked`, `signal` or `shutdown`.";
            };
            readonly jobKey: {
                readonly type: "string";
                readonly description: "The key of a job that runs once.";
            };
            readonly revokeReason: {
                readonly type: "string";
                readonly description: "The operator's reason for revoking the claim, followed by the name of the operator's token.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("claimId" | "endedAt" | "label" | "reason" | "requestedAt" | "resources" | "revision" | "sessionRef" | "waitedMs")[];
    };
    readonly Job: {
        readonly type: "object";
        readonly properties: {
            readonly name: {
                readonly type: "string";
            };
            readonly state: {
                readonly type: "string";
                readonly enum: readonly ["overdue", "failing", "running", "ok"];
            };
            readonly overdueAfterMs: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Measured from the last success, or from the schedule's `dueAt`.";
            };
            readonly overdueAt: {
                readonly type: "string";
                readonly description: "The job is overdue after this time, unless it succeeds.";
            };
            readonly failures: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "The number of unsuccessful runs since the last success.";
            };
            readonly runs: {
                readonly type: "array";
                readonly items: {
                    readonly $ref: "#/components/schemas/JobRun";
                };
                readonly description: "The most recent runs, newest first. Skips are left out.";
            };
        } & {
            readonly lastSuccessAt: {
                readonly type: "string";
                readonly description: "RFC 3339 timestamp. Informational only.";
            };
            readonly lastOutcome: {
                readonly type: "string";
                readonly enum: readonly ["succeeded", "failed", "terminated", "skipped", "lost"];
                readonly description: "How the work ended.";
            };
            readonly lastDurationMs: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly runningSince: {
                readonly type: "string";
                readonly description: "RFC 3339 timestamp. Informational only.";
            };
            readonly running: {
                readonly type: "array";
                readonly items: {
                    readonly $ref: "#/components/schemas/RunningAttempt";
                };
                readonly description: "The latest attempts in progress, newest first. Those of 0.5.0's clients are left out.";
            };
            readonly schedule: {
                readonly $ref: "#/components/schemas/JobSchedule";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("failures" | "name" | "overdueAfterMs" | "overdueAt" | "runs" | "state")[];
    };
    readonly JobSchedule: {
        readonly type: "object";
        readonly properties: {
            readonly expression: {
                readonly type: "string";
            };
            readonly timeZone: {
                readonly type: "string";
            };
            readonly dueAt: {
                readonly type: "string";
                readonly description: "The scheduled time for which the job must succeed next.";
            };
        } & {
            readonly doneKey: {
                readonly type: "string";
                readonly description: "The highest key that has succeeded.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("dueAt" | "expression" | "timeZone")[];
    };
    readonly RunningAttempt: {
        readonly type: "object";
        readonly properties: {
            readonly attemptId: {
                readonly type: "string";
            };
            readonly host: {
                readonly type: "string";
                readonly description: "The label of the session in which the attempt ran.";
            };
            readonly startedAt: {
                readonly type: "string";
                readonly description: "RFC 3339 timestamp. Informational only.";
            };
        } & {
            readonly jobKey: {
                readonly type: "string";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("attemptId" | "host" | "startedAt")[];
    };
    readonly AttemptStart: {
        readonly type: "object";
        readonly properties: {
            readonly claimId: {
                readonly type: "string";
            };
            readonly due: {
                readonly type: "boolean";
                readonly description: "False if the scheduled time is done. The work must be skipped then.";
            };
            readonly warnings: {
                readonly type: "array";
                readonly items: {
                    readonly type: "object";
                    readonly properties: {
                        readonly code: {
                            readonly type: "string";
                        };
                        readonly message: {
                            readonly type: "string";
                        };
                    } & Record<never, Schema>;
                    readonly required: readonly ("code" | "message")[];
                };
            };
        } & {
            readonly jobKey: {
                readonly type: "string";
                readonly description: "With a schedule, the key to record with `:note` after a success.";
            };
            readonly note: {
                readonly type: "string";
                readonly description: "With a schedule, the lock's note.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("claimId" | "due" | "warnings")[];
    };
    readonly JobRun: {
        readonly type: "object";
        readonly properties: {
            readonly outcome: {
                readonly type: "string";
                readonly enum: readonly ["succeeded", "failed", "terminated", "skipped", "lost"];
                readonly description: "How the work ended.";
            };
            readonly startedAt: {
                readonly type: "string";
                readonly description: "RFC 3339 timestamp. Informational only.";
            };
            readonly durationMs: {
                readonly type: "integer";
                readonly minimum: 0;
            };
        } & {
            readonly cause: {
                readonly type: "string";
                readonly description: "Why the work was terminated: `max-hold`, `revoked`, `signal` or `shutdown`.";
            };
            readonly exitCode: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly attemptId: {
                readonly type: "string";
            };
            readonly jobKey: {
                readonly type: "string";
            };
            readonly host: {
                readonly type: "string";
                readonly description: "The label of the session in which the attempt ran.";
            };
            readonly manual: {
                readonly type: "boolean";
                readonly description: "True for work under the job's lock that was not declared as the job.";
            };
            readonly error: {
                readonly type: "string";
                readonly description: "The end of the latest unsuccessful run's stderr, if it was kept.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("durationMs" | "outcome" | "startedAt")[];
    };
    readonly Jobs: {
        readonly type: "object";
        readonly properties: {
            readonly items: {
                readonly type: "array";
                readonly items: {
                    readonly $ref: "#/components/schemas/Job";
                };
            };
            readonly counts: {
                readonly type: "object";
                readonly properties: {
                    readonly overdue: {
                        readonly type: "integer";
                        readonly minimum: 0;
                    };
                    readonly failing: {
                        readonly type: "integer";
                        readonly minimum: 0;
                    };
                    readonly running: {
                        readonly type: "integer";
                        readonly minimum: 0;
                    };
                    readonly ok: {
                        readonly type: "integer";
                        readonly minimum: 0;
                    };
                } & Record<never, Schema>;
                readonly required: readonly ("failing" | "ok" | "overdue" | "running")[];
                readonly description: "The number of matching jobs in each state, on all pages.";
            };
            readonly at: {
                readonly type: "string";
                readonly description: "The time for which the states were computed.";
            };
        } & {
            readonly cursor: {
                readonly type: "string";
                readonly description: "Cursor for the next page. Absent on the last page.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("at" | "counts" | "items")[];
    };
    readonly RemovedJob: {
        readonly type: "object";
        readonly properties: {
            readonly name: {
                readonly type: "string";
            };
            readonly removed: {
                readonly type: "boolean";
                readonly description: "False if there was no such job.";
            };
            readonly revision: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Log index at which the change was made or the state was read.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("name" | "removed" | "revision")[];
    };
    readonly HistoryGap: {
        readonly type: "object";
        readonly properties: {
            readonly reason: {
                readonly type: "string";
                readonly description: "`snapshot`, `restored`, `write-error`, `overload`, `damaged`, `rotated` or `rotated-short`.";
            };
            readonly to: {
                readonly type: "string";
                readonly description: "RFC 3339 timestamp. Informational only.";
            };
            readonly afterRevision: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly throughRevision: {
                readonly type: "integer";
                readonly minimum: 0;
            };
        } & {
            readonly from: {
                readonly type: "string";
                readonly description: "Absent if the gap reaches back to the beginning.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("afterRevision" | "reason" | "throughRevision" | "to")[];
    };
    readonly Token: {
        readonly type: "object";
        readonly properties: {
            readonly name: {
                readonly type: "string";
            };
            readonly grants: {
                readonly type: "array";
                readonly items: {
                    readonly type: "object";
                    readonly properties: {
                        readonly role: {
                            readonly type: "string";
                            readonly enum: readonly ["none", "monitor", "read", "acquire", "operate", "admin", "backup"];
                        };
                        readonly names: {
                            readonly type: "string";
                        };
                    } & Record<never, Schema>;
                    readonly required: readonly ("names" | "role")[];
                };
            };
            readonly createdAt: {
                readonly type: "string";
                readonly description: "RFC 3339 timestamp. Informational only.";
            };
            readonly revision: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Log index at which the change was made or the state was read.";
            };
        } & {
            readonly expiresAt: {
                readonly type: "string";
                readonly description: "RFC 3339 timestamp. Informational only.";
            };
            readonly oldSecretUntil: {
                readonly type: "string";
                readonly description: "The previous secret is also accepted until this time.";
            };
            readonly token: {
                readonly type: "string";
                readonly description: "The secret. Returned only by the request that generates it.";
            };
        } & {
            readonly sessionsMax: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Maximum number of live sessions for this token.";
            };
            readonly claimsMax: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Maximum number of live claims for this token.";
            };
            readonly counts: {
                readonly type: "object";
                readonly properties: {
                    readonly sessions: {
                        readonly type: "integer";
                        readonly minimum: 0;
                    };
                    readonly claims: {
                        readonly type: "integer";
                        readonly minimum: 0;
                    };
                } & Record<never, Schema>;
                readonly required: readonly ("claims" | "sessions")[];
                readonly description: "Current usage. `claims` includes ended claims whose resources are still unavailable.";
            };
        };
        readonly required: readonly ("createdAt" | "grants" | "name" | "revision")[];
    };
    readonly DeletedToken: {
        readonly type: "object";
        readonly properties: {
            readonly name: {
                readonly type: "string";
            };
            readonly state: {
                readonly type: "string";
                readonly enum: readonly ["deleted"];
            };
            readonly revision: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Log index at which the change was made or the state was read.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("name" | "revision" | "state")[];
    };
    readonly Tokens: {
        readonly type: "object";
        readonly properties: {
            readonly items: {
                readonly type: "array";
                readonly items: {
                    readonly $ref: "#/components/schemas/Token";
                };
            };
        } & {
            readonly cursor: {
                readonly type: "string";
                readonly description: "Cursor for the next page. Absent on the last page.";
            };
        } & Record<never, Schema>;
        readonly required: readonly "items"[];
    };
    readonly EndedSessions: {
        readonly type: "object";
        readonly properties: {
            readonly name: {
                readonly type: "string";
            };
            readonly ended: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Number of sessions that this request ended.";
            };
            readonly left: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Number of sessions remaining. Send the request again until it is 0.";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("ended" | "left" | "name")[];
    };
    readonly Whoami: {
        readonly type: "object";
        readonly properties: {
            readonly grants: {
                readonly type: "array";
                readonly items: {
                    readonly type: "object";
                    readonly properties: {
                        readonly role: {
                            readonly type: "string";
                            readonly enum: readonly ["none", "monitor", "read", "acquire", "operate", "admin", "backup"];
                        };
                        readonly names: {
                            readonly type: "string";
                        };
                    } & Record<never, Schema>;
                    readonly required: readonly ("names" | "role")[];
                };
            };
        } & {
            readonly name: {
                readonly type: "string";
            };
            readonly id: {
                readonly type: "string";
                readonly description: "Public part of the token, shown in listings and logs.";
            };
            readonly subject: {
                readonly type: "string";
                readonly description: "The `sub` claim, if the caller sent a JWT.";
            };
            readonly expiresAt: {
                readonly type: "string";
                readonly description: "RFC 3339 timestamp. Informational only.";
            };
        } & Record<never, Schema>;
        readonly required: readonly "grants"[];
    };
    readonly OpenApi: {
        readonly type: "object";
        readonly properties: {
            readonly openapi: {
                readonly type: "string";
            };
            readonly info: {
                readonly type: "object";
            };
            readonly paths: {
                readonly type: "object";
            };
        } & Record<never, Schema>;
        readonly required: readonly ("info" | "openapi" | "paths")[];
    };
    readonly Problem: {
        readonly type: "object";
        readonly properties: {
            readonly type: {
                readonly type: "string";
            };
            readonly title: {
                readonly type: "string";
            };
            readonly status: {
                readonly type: "integer";
            };
            readonly detail: {
                readonly type: "string";
                readonly description: "Human-readable explanation, including how to resolve the problem.";
            };
            readonly instance: {
                readonly type: "string";
                readonly description: "The request ID.";
            };
            readonly code: {
                readonly type: "string";
                readonly enum: readonly ("already-held" | "already-waiting" | "bad-request" | "capacity-conflict" | "claim-conflict" | "claim-ended" | "claim-lost" | "config-conflict" | "deadlock" | "exceeds-capacity" | "forbidden" | "foreign-origin" | "headers-too-large" | "in-use" | "indeterminate" | "internal" | "invalid" | "kind-mismatch" | "locked" | "method-not-allowed" | "no-leader" | "not-found" | "not-holder" | "not-leader" | "note-changed" | "note-conflict" | "overloaded" | "quota" | "request-timeout" | "session-conflict" | "session-expired" | "shutting-down" | "superseded" | "tls-required" | "too-large" | "unauthenticated" | "unknown-host" | "unsupported-media-type" | "upgrade-required" | "uri-too-long" | "wait-timeout" | "wrong-cluster")[];
            };
            readonly retryable: {
                readonly type: "boolean";
            };
        } & {
            readonly retryAfterMs: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly errors: {
                readonly type: "array";
                readonly items: {
                    readonly type: "object";
                    readonly properties: {
                        readonly path: {
                            readonly type: "string";
                        };
                        readonly message: {
                            readonly type: "string";
                        };
                    } & {
                        readonly unknown: {
                            readonly type: "boolean";
                            readonly description: "True if this node does not recognize the field.";
                        };
                        readonly max: {
                            readonly type: "integer";
                            readonly minimum: 0;
                            readonly description: "The limit that the value exceeds.";
                        };
                    } & Record<never, Schema>;
                    readonly required: readonly ("message" | "path")[];
                };
            };
            readonly missing: {
                readonly type: "string";
                readonly enum: readonly ["session", "claim", "semaphore"];
            };
            readonly reason: {
                readonly type: "string";
            };
            readonly claimId: {
                readonly type: "string";
            };
            readonly sessionId: {
                readonly type: "string";
                readonly description: "The session ID that the server generated for this request.";
            };
            readonly claim: {
                readonly $ref: "#/components/schemas/Claim";
            };
            readonly ended: {
                readonly $ref: "#/components/schemas/EndedSession";
            };
            readonly blockedBy: {
                readonly type: "array";
                readonly items: {
                    readonly $ref: "#/components/schemas/Blocker";
                };
            };
            readonly queueLength: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly availableInMs: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "Time remaining in the lock-delay or hand-back period.";
            };
            readonly delayedBy: {
                readonly type: "object";
                readonly properties: {
                    readonly claimId: {
                        readonly type: "string";
                    };
                    readonly sessionRef: {
                        readonly type: "string";
                        readonly pattern: "^[0-9a-f]{16}$";
                        readonly description: "Public identifier of the session.";
                    };
                    readonly label: {
                        readonly type: "string";
                    };
                    readonly reason: {
                        readonly type: "string";
                    };
                } & {
                    readonly token: {
                        readonly type: "string";
                        readonly description: "Name of the access token that opened the session, as verified by the server. Absent for the initial admin token, anonymous callers and Redis keys.";
                    };
                    readonly owner: {
                        readonly type: "string";
                    };
                    readonly note: {
                        readonly type: "string";
                    };
                } & Record<never, Schema>;
                readonly required: readonly ("claimId" | "label" | "reason" | "sessionRef")[];
                readonly description: "The ended hold that is delaying the next grant, and the reason it ended.";
            };
            readonly verbs: {
                readonly type: "array";
                readonly items: {
                    readonly type: "string";
                };
            };
            readonly allow: {
                readonly type: "array";
                readonly items: {
                    readonly type: "string";
                };
            };
            readonly leader: {
                readonly type: "string";
            };
            readonly leaderUrl: {
                readonly type: "string";
            };
            readonly forgotten: {
                readonly type: "boolean";
            };
            readonly ack: {
                readonly type: "integer";
                readonly minimum: 0;
                readonly description: "The claim has ended. Send this number in the `acks` of the session's next acquire.";
            };
            readonly limit: {
                readonly type: "string";
            };
            readonly max: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly name: {
                readonly type: "string";
            };
            readonly is: {
                readonly type: "string";
                readonly enum: readonly ["lock", "semaphore"];
            };
            readonly permits: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly capacity: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly holders: {
                readonly type: "integer";
                readonly minimum: 0;
            };
            readonly needs: {
                readonly type: "object";
                readonly properties: {
                    readonly role: {
                        readonly type: "string";
                        readonly enum: readonly ["none", "monitor", "read", "acquire", "operate", "admin", "backup"];
                    };
                } & {
                    readonly names: {
                        readonly type: "string";
                    };
                } & Record<never, Schema>;
                readonly required: readonly "role"[];
            };
        } & Record<never, Schema>;
        readonly required: readonly ("code" | "detail" | "instance" | "retryable" | "status" | "title" | "type")[];
    };
};
export type ResponseName = keyof typeof responseSchemas;
