# See docs/operations/containers.md. Unknown keys are rejected.

# A published chart names its release's image. Otherwise build one with ../containers/Dockerfile, and push it to your registry.
image: holdfast
imagePullPolicy: IfNotPresent
imagePullSecrets: []

# Names the objects, and so the members: do not change it after the first start.
# The default is the release's name, or RELEASE-holdfast if this chart is a dependency.
fullnameOverride: ""

# Stored in the data directories: do not change it after the first start.
clusterName: kubernetes

# Each member needs its own machine. Changing this does not change the voters: follow "Scale up" or "Scale down" in the manual.
replicas: 3

# required: TLS and tokens. Each pod needs a secret with its own name, unless certManager is set.
# optional: also accepts plain connections and anonymous callers, while a running cluster is being secured.
# disabled: no TLS or authentication. Only the NetworkPolicy restricts access.
tls: required

certManager:
  # Requests a certificate for each member from this issuer. Example: { name: company-ca, kind: ClusterIssuer }
  issuerRef: {}
  # Replaces fields of each Certificate's spec. {id} stands for the member.
  # Example: { privateKey: { algorithm: RSA, size: 3072 }, commonName: "{id}.holdfast", dnsNames: ["{id}.holdfast"] }
  spec: {}

# A ConfigMap with the CAs that members and backups trust, in place of each secret's ca.crt. It can list two roots during a change.
trustBundle: { configMap: "", key: ca.crt }

# Appended to the members' client addresses, for clients in other namespaces. Example: locks.svc.cluster.local
# On a running cluster, the certificates must cover the new names first.
domain: ""

# Added to the cluster file: see docs/reference/configuration-keys.md. Example: { timing: { electionTimeoutMs: 1500 } }
config: {}

# NetworkPolicy peers that may reach the client port. Add your Prometheus.
allowFrom:
  - podSelector: { matchLabels: { holdfast-client: "true" } }
# Further ports that these peers and the backups may reach, such as a service mesh's tunnel. Example: [4143]
extraPolicyPorts: []

# A request above its limit is lowered to the limit.
# See docs/operations/sizing.md. Set a memory limit. A CPU limit would throttle heartbeats and cause elections.
resources:
  requests: { cpu: "1", memory: 1Gi }
# Which memory a member stays within: `requests`, or `limits`, which without a limit is all that the machine can allocate.
memoryBudget: limits
# For the pods of backups. The default requests 100m and 128Mi. A backup needs memory for one copy of the state.
auxiliaryResources: {}
# For the same pods. See "Service meshes" in the manual.
auxiliaryPodLabels: {}
auxiliaryPodAnnotations: {}

storage: 2Gi
storageClassName: ""

backup:
  # An existing PersistentVolumeClaim. Setting it creates the CronJob.
  claimName: ""
  # The alert HoldfastBackupOverdue expects a backup every day.
  schedule: "17 3 * * *"
  keep: 14

# Runs idle pods in place of the nodes, so that you can restore a backup into their volumes.
maintenance: false

# The longest time that a terminating pod keeps running because the quorum needs it.
terminationGracePeriodSeconds: 86400
# Delays a pod's readiness, so that the peers and clients resolve its new address before the next pod stops.
minReadySeconds: 30

# For all pods, including those of backups.
podSecurityContext:
  { runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000, runAsNonRoot: true, seccompProfile: { type: RuntimeDefault } }
securityContext: { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: [ALL] } }
# Leaves the user and group IDs to the platform, as OpenShift requires.
openShift: false
serviceAccountName: ""
priorityClassName: ""
nodeSelector: {}
tolerations: []

# For the members' pods.
podLabels: {}
podAnnotations: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
# Replaces the rule that keeps two members off one machine.
affinity: {}
# Replaces the preference for different zones.
topologySpreadConstraints: []
