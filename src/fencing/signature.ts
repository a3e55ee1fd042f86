/**
 * Signed sequencers. With a cluster's public keys, a resource can verify offline that the cluster issued a
 * grant. Only fencing tokens or the cluster can show whether the grant is still current (Guarantees §6). All
 * nodes use the same Ed25519 key, derived from the CA key.
 *
 *     hf2.<fields as in hf1>.<first 8 digits of the key's SHA-256>.<signature of the preceding part, base64url>
 */
import {
  createHash,
  createPrivateKey,
  createPublicKey,
  hkdfSync,
  type KeyObject,
  sign,
  verify,
} from "node:crypto";

/** The DER prefix of a 32-byte Ed25519 private key (RFC 8410). */
const privateHeader = Buffer.from("302e020100300506032b657004220420", "hex");

/** Derives the sequencer signing key from the CA key, and returns it as PEM. */
export function sequencerKeyOf(caKey: string): string {
  const secret = createPrivateKey(caKey).export({ type: "pkcs8", format: "der" });
  const seed = Buffer.from(hkdfSync("sha256", secret, "", "holdfast sequencers", 32));
  const key = Buffer.concat([privateHeader, seed]);
  return createPrivateKey({ key, type: "pkcs8", format: "der" })
    .export({ type: "pkcs8", format: "pem" })
    .toString();
}

export const publicKeyBlock = /-----BEGIN PUBLIC KEY-----[^-]+-----END PUBLIC KEY-----/g;

/** Returns the public key for a private key, as PEM. */
export function publicPartOf(key: string): string {
  return createPublicKey(key).export({ type: "spki", format: "pem" }).toString();
}

/** Returns the signed form of a sequencer. `key` is a PEM private key. */
export function signSequencer(sequencer: string, key: string): string {
  const [, fields = ""] = sequencer.split(".");
  const payload = `hf2.${fields}.${idOf(createPublicKey(key))}`;
  return `${payload}.${sign(null, Buffer.from(payload), key).toString("base64url")}`;
}

/**
 * Creates a function that verifies signed sequencers. `keys` contains one or more PEM public keys, such as
 * the contents of `sequencer.pub`. Throws if `keys` contains no public key.
 */
export function createVerifier(keys: string): (sequencer: string) => boolean {
  const blocks = keys.match(publicKeyBlock) ?? [];
  if (blocks.length === 0)
    throw new TypeError(
      "keys: no PEM public key found; use the sequencer.pub file written by `holdfast cert`",
    );
  const known = new Map(blocks.map((block) => createPublicKey(block)).map((key) => [idOf(key), key]));
  return (sequencer) => {
    const [, payload = "", id = "", signature = ""] =
      /^(hf2\.[A-Za-z0-9_-]+\.([0-9a-f]{8}))\.([A-Za-z0-9_-]{86})$/.exec(sequencer) ?? [];
    const key = known.get(id);
    return key !== undefined && verify(null, Buffer.from(payload), key, Buffer.from(signature, "base64url"));
  };
}

function idOf(key: KeyObject): string {
  const bytes = key.export({ type: "spki", format: "der" });
  return createHash("sha256").update(bytes).digest("hex").slice(0, 8);
}
