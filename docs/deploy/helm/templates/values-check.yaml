{{- /* Without these values, the pods would silently lose their hardening, their pacing or their memory budget. */}}
{{- range list "podSecurityContext" "securityContext" "terminationGracePeriodSeconds" "minReadySeconds" "memoryBudget" }}
{{- if not (hasKey $.Values .) }}
{{- fail (printf "The value %s is missing. Do not set it to null. If you passed --reuse-values, pass --reset-then-reuse-values instead." .) }}
{{- end }}
{{- end }}
