/** A company's CA, made with the `openssl` command so that none of the product's code issues its files. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

export interface Issued {
  readonly certificate: string;
  readonly key: string;
  /** The files are this path with `.crt` and `.key`. */
  readonly path: string;
}

interface Request {
  readonly by?: Issued;
  readonly days?: number;
  readonly isRsa?: boolean;
}

export class OpensslCa {
  readonly #directory: string;

  constructor(parent: string) {
    this.#directory = mkdtempSync(join(parent, "openssl-"));
    writeFileSync(join(this.#directory, "empty.cnf"), "[req]\ndistinguished_name=dn\n[dn]\n");
  }

  /** Creates a root, or an intermediate if `by` is given. */
  authority(name: string, request: Request & { readonly constraints?: readonly string[] } = {}): Issued {
    const extensions = ["basicConstraints=critical,CA:TRUE", "keyUsage=critical,keyCertSign"];
    return this.#issue(name, [...extensions, ...(request.constraints ?? [])], { days: 30, ...request });
  }

  /** `names` is in OpenSSL's syntax, such as `DNS:n1.locks.example,IP:127.0.0.1`. */
  leaf(names: string, request: Request & { readonly uses?: string }): Issued {
    const { uses = "serverAuth,clientAuth" } = request;
    return this.#issue("leaf", [`subjectAltName=${names}`, `extendedKeyUsage=${uses}`], request);
  }

  #issue(name: string, extensions: readonly string[], { by, days = 1, isRsa = false }: Request): Issued {
    const path = join(mkdtempSync(join(this.#directory, "issued-")), "it");
    const args = [
      ["req", "-x509", "-config", join(this.#directory, "empty.cnf"), "-noenc", "-days", String(days)],
      isRsa ? ["-newkey", "rsa:2048"] : ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"],
      ["-subj", `/O=Example/CN=${name}`, "-keyout", `${path}.key`, "-out", `${path}.crt`],
      by === undefined ? [] : ["-CA", `${by.path}.crt`, "-CAkey", `${by.path}.key`],
      extensions.flatMap((extension) => ["-addext", extension]),
    ];
    execFileSync("openssl", args.flat(), { stdio: "pipe" });
    return {
      certificate: readFileSync(`${path}.crt`, "utf8"),
      key: readFileSync(`${path}.key`, "utf8"),
      path,
    };
  }
}
