/** The parts of Kubernetes' objects that the tests read. */

export interface Container {
  readonly command: readonly string[];
  readonly readinessProbe?: { readonly httpGet: { readonly scheme: string; readonly path: string } };
}

export interface Volume {
  readonly name: string;
  readonly projected?: {
    readonly sources: readonly {
      readonly secret: {
        readonly name: string;
        readonly items: readonly { readonly key: string; readonly path: string }[];
      };
    }[];
  };
}

export interface Pod {
  readonly kind: "Pod";
  readonly metadata: { readonly name: string; readonly uid: string; readonly deletionTimestamp?: string };
  readonly spec: {
    readonly containers: readonly [Container];
    readonly volumes: readonly Volume[];
  };
  readonly status: {
    readonly phase: string;
    readonly containerStatuses?: readonly { readonly restartCount: number }[];
  };
}

export interface DataObject {
  readonly kind: "ConfigMap" | "Secret";
  readonly metadata: { readonly name: string };
  readonly data: Readonly<Record<string, string>>;
}

/** Returns a volume's files by path, or undefined if a secret or key that it needs does not exist. */
export function filesOf(
  { projected }: Volume,
  secrets: readonly DataObject[],
): ReadonlyMap<string, string> | undefined {
  const files = new Map<string, string>();
  for (const { secret } of projected?.sources ?? [])
    for (const { key, path } of secret.items) {
      const encoded = secrets.find(({ metadata }) => metadata.name === secret.name)?.data[key];
      if (encoded === undefined) return undefined;
      files.set(path, Buffer.from(encoded, "base64").toString());
    }
  return files;
}
