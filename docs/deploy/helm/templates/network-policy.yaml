# Takes effect only with a network plugin that enforces policies, such as Calico or Cilium.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "holdfast.metadata" . }}
spec:
  podSelector: { matchLabels: { app: {{ include "holdfast.name" . }} } }
  policyTypes: [Ingress]
  ingress:
    - from: [{ podSelector: { matchLabels: { app: {{ include "holdfast.name" . }} } } }]
    {{- /* A rule with an empty `from` would admit every source. */}}
    {{- with .Values.allowFrom }}
    - from: {{ toJson . }}
      ports: [{ port: http }{{ range $.Values.extraPolicyPorts }}, { port: {{ int . }} }{{ end }}]
    {{- end }}
    {{- if (.Values.backup).claimName }}
    - from: [{ podSelector: { matchLabels: { app: {{ include "holdfast.name" . }}-backup } } }]
      ports: [{ port: http }{{ range $.Values.extraPolicyPorts }}, { port: {{ int . }} }{{ end }}]
    {{- end }}
