# Takes effect only with a network plugin that enforces policies, such as Calico or Cilium.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: {{ .Release.Name }} }
spec:
  podSelector: { matchLabels: { app: {{ .Release.Name }} } }
  policyTypes: [Ingress]
  ingress:
    - from: [{ podSelector: { matchLabels: { app: {{ .Release.Name }} } } }]
    {{- /* A rule with an empty `from` would admit every source. */}}
    {{- with .Values.allowFrom }}
    - from: {{ toJson . }}
      ports: [{ port: http }]
    {{- end }}
