/** Loads a node's certificates when it starts, which may be in the middle of a renewal. */
import { setTimeout as sleep } from "node:timers/promises";
import { CertificateError } from "./folder.ts";
import { handshakeErrorOf } from "./handshake.ts";
import { CertificateReloader, type ReloaderOptions } from "./reloader.ts";

const rereadDelaysMs = [50, 250, 1_000];

/** Rejects with CertificateError if the files stay invalid. */
export async function loadCertificates(options: ReloaderOptions): Promise<CertificateReloader> {
  const reloader = await readSettled(options);
  // Only a warning, because a single node can run on a chain that peers would reject.
  const rejection = await handshakeErrorOf(options.folder, reloader.current);
  if (rejection !== undefined) options.log("warn", "tls-chain", { text: rejection.message });
  return reloader;
}

/** A renewal replaces the key and the certificate one after the other, so they can briefly mismatch. */
async function readSettled(options: ReloaderOptions): Promise<CertificateReloader> {
  for (const delayMs of rereadDelaysMs) {
    try {
      return new CertificateReloader(options);
    } catch (error) {
      if (!(error instanceof CertificateError)) throw error;
    }
    await sleep(delayMs);
  }
  return new CertificateReloader(options);
}
