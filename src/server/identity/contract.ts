/** What a node needs in order to accept a JWT in place of a token's secret. Types only. */
import type { KeysMessage } from "../../core/codec/message.ts";

/** Sends a message to one member or, by default, to all others. */
export type SendKeys = (message: KeysMessage, to?: string) => void;

export interface IssuerStatus {
  readonly url: string;
  /** True if this node's last fetch failed. */
  readonly isFailing: boolean;
  /** True if this node has a key that is not withdrawn, from any source. */
  readonly hasKeys: boolean;
}

/** The check that a JWT failed. It is the `reason` of the 401 response, after `jwt-`. */
export type JwtCheck =
  | "malformed"
  | "algorithm"
  | "issuer"
  | "signature"
  | "audience"
  | "not-yet-valid"
  | "expired"
  | "claims";

export type JwtVerdict =
  | {
      readonly kind: "accepted";
      readonly tokenName: string;
      readonly subject: string;
      /** From this time, the JWT can only continue and release existing claims. */
      readonly expiresWallMs: number;
      /** From this time, the JWT is rejected. */
      readonly untilWallMs: number;
    }
  /** `detail` never quotes the JWT, so it is safe to log. */
  | { readonly kind: "rejected"; readonly check: JwtCheck; readonly detail: string }
  /** The issuer may have a key that this node has not fetched yet. */
  | { readonly kind: "unknown-key"; readonly issuer: string };

export interface JwtVerifier {
  /** Changes whenever the issuers or their keys do, which invalidates earlier verdicts. */
  readonly revision: number;
  verify(jwt: string, nowMs: number): JwtVerdict;
}
