apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "holdfast.metadata" . }}
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app: {{ include "holdfast.name" . }} } }
