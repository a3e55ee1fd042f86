/** Validates a node's certificates, and moves newly delivered ones to where the node reads them. */
import { existsSync, readdirSync, readFileSync, rmdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { readNodeFolder } from "../../server/certs/folder.ts";
import { handshakeErrorOf } from "../../server/certs/handshake.ts";
import { nameMismatchOf } from "../../server/certs/names.ts";
import { replaceFile } from "../../server/storage/files.ts";
import type { Output } from "../output.ts";
import { rejection, type Step } from "./step.ts";
import { asServiceUser, createServiceDirectory } from "./system.ts";
import type { Target } from "./target.ts";

/** Nothing else is installed, least of all a `ca.key` that was copied by mistake. */
const fileNames = ["ca.crt", "admin.hash", "sequencer.key", "http.crt", "http.key", "node.crt", "node.key"];

/** Throws CertificateError if the node, or its peers, would reject the certificates. */
export async function planCertificates(
  { config, self, certificatesPath, deliveryPath }: Target,
  output: Pick<Output, "note">,
): Promise<readonly Step[]> {
  if (certificatesPath === undefined) return [];
  const { memberIdentity, hosts } = config.security;
  const isDelivered = deliveryPath !== certificatesPath && existsSync(join(deliveryPath, "node.key"));
  if (!isDelivered && !existsSync(certificatesPath))
    throw rejection(
      `${self.id} has no certificates on this host`,
      memberIdentity !== undefined
        ? `Put ca.crt, node.crt and node.key from your CA in ${deliveryPath}, with the files of \`holdfast cert --external\`.`
        : `Run \`holdfast cert\` on the host that has ca.key, and copy its directory ${self.id} to ${deliveryPath}.`,
    );
  const member = { clusterName: config.clusterName, id: self.id, memberIdentity };
  const folder = isDelivered ? deliveryPath : certificatesPath;
  const certificates = readNodeFolder(folder, member, new Date());
  const chainError = await handshakeErrorOf(folder, certificates);
  if (chainError !== undefined) {
    if (config.members.length > 1) throw chainError;
    output.note("warning", `warning: ${chainError.message}`);
  }
  const mismatch = nameMismatchOf(folder, certificates, { host: self.http.host, hosts });
  if (mismatch !== undefined) output.note("warning", `warning: ${mismatch.text}`);
  if (!isDelivered) return [];
  const text = `move the certificates from ${deliveryPath} to ${certificatesPath}`;
  return [{ text, run: () => moveCertificates(deliveryPath, certificatesPath) }];
}

/** Removes the originals, so that no key is left behind and a later run cannot reinstall outdated files. */
function moveCertificates(from: string, to: string): void {
  const names = fileNames.filter((name) => existsSync(join(from, name)));
  createServiceDirectory(to);
  for (const name of names) {
    const content = readFileSync(join(from, name));
    asServiceUser(() => replaceFile(join(to, name), content));
  }
  // node.key goes first, because it marks a delivery.
  for (const name of names.reverse()) rmSync(join(from, name));
  if (readdirSync(from).length === 0) rmdirSync(from);
}
