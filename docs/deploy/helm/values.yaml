# See docs/operations/containers.md.

# Build it with ../containers/Dockerfile, and push it to your registry or load it into the machines.
image: holdfast
imagePullPolicy: IfNotPresent

# Stored in the data directories: do not change it after the first start.
clusterName: kubernetes

# Each member needs its own machine. Raising this starts nodes that wait for `holdfast cluster add`. Before you lower it, run
# `holdfast cluster remove`.
replicas: 3

# required: TLS and tokens. Each pod needs a secret with its own name.
# optional: also accepts plain connections and anonymous callers, while a running cluster is being secured.
# disabled: no TLS or authentication. Only the NetworkPolicy restricts access.
tls: required

# Appended to the members' client addresses, for clients in other namespaces. Example: locks.svc.cluster.local
domain: ""

# NetworkPolicy peers that may reach the client port. Add your Prometheus.
allowFrom:
  - podSelector: { matchLabels: { holdfast-client: "true" } }

# See docs/operations/sizing.md. A CPU limit would throttle heartbeats and cause elections.
resources:
  requests: { cpu: "1", memory: 1Gi }

storage: 2Gi
storageClassName: ""
