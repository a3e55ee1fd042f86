import { rootCertificates } from "node:tls";
import { expect, it } from "vitest";
import { caFor } from "../../../../src/clients/typescript/transport/credentials.ts";
import { distinctCa } from "./independent.ts";

it("two clients' CAs still differ after the library has read them", () => {
  const ca = rootCertificates[0] as string;

  expect(caFor(distinctCa(ca))).not.toBe(caFor(distinctCa(ca)));
});
