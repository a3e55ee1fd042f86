{{- /* The pods of release 0.3.0 have no preStop hook, so the rollout that replaces them must start with all of them ready. */}}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "holdfast.name" .) }}
{{- $ready := dig "status" "readyReplicas" 0 $installed | int }}
{{- $replicas := dig "spec" "replicas" 0 $installed | int }}
{{- $isOld := not (dig "metadata" "labels" "app.kubernetes.io/name" "" $installed) }}
{{- if and $isOld (gt $ready 0) (lt $ready $replicas) (not .Values.maintenance) }}
{{- fail (printf "Only %d of %d pods are ready, and replacing the pods of chart 0.3.0 now could lose the quorum. Upgrade when all are ready." $ready $replicas) }}
{{- end }}
