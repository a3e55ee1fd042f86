/** The parts of Kubernetes' objects that the tests read. */

export interface Variable {
  readonly name: string;
  readonly value?: string;
  readonly valueFrom?: {
    readonly fieldRef?: { readonly fieldPath: string };
    readonly resourceFieldRef?: { readonly resource: string };
  };
}

export interface Container {
  readonly command: readonly string[];
  readonly env?: readonly Variable[];
  readonly volumeMounts: readonly {
    readonly name: string;
    readonly mountPath: string;
    readonly subPathExpr?: string;
  }[];
  readonly readinessProbe?: { readonly httpGet: { readonly scheme: string; readonly path: string } };
  readonly lifecycle?: { readonly preStop: { readonly exec: { readonly command: readonly string[] } } };
}

export interface Volume {
  readonly name: string;
  readonly configMap?: { readonly name: string };
  readonly persistentVolumeClaim?: { readonly claimName: string };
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
    readonly nodeName?: string;
    readonly subdomain?: string;
    readonly restartPolicy: string;
    readonly containers: readonly [Container];
    readonly volumes: readonly Volume[];
  };
}

export interface DataObject {
  readonly kind: "ConfigMap" | "Secret";
  readonly metadata: { readonly name: string };
  readonly data: Readonly<Record<string, string>>;
}

/** Returns a volume's files by path, or undefined if an object or key that it needs does not exist. */
export function filesOf(
  { configMap, projected }: Volume,
  objects: readonly DataObject[],
): ReadonlyMap<string, string> | undefined {
  const dataOf = (kind: string, name: string): DataObject["data"] | undefined =>
    objects.find((object) => object.kind === kind && object.metadata.name === name)?.data;
  if (configMap !== undefined) {
    const data = dataOf("ConfigMap", configMap.name);
    return data && new Map(Object.entries(data));
  }
  const files = new Map<string, string>();
  for (const { secret } of projected?.sources ?? [])
    for (const { key, path } of secret.items) {
      const encoded = dataOf("Secret", secret.name)?.[key];
      if (encoded === undefined) return undefined;
      files.set(path, Buffer.from(encoded, "base64").toString());
    }
  return files;
}
