{{- $name := include "holdfast.name" . }}
{{- $service := include "holdfast.service" . }}
{{- $ids := splitList " " (include "holdfast.ids" .) }}
{{- $config := .Values.config | default dict }}
{{- $security := deepCopy ($config.security | default dict) }}
{{- $_ := set $security "hosts" (list $name $service $security.hosts | compact | uniq | join ", ") }}
{{- if ne .Values.tls "disabled" }}{{ $_ = set $security "tls" "/etc/holdfast-tls" }}{{ end }}
{{- if ne .Values.tls "required" }}{{ $_ = set $security "open" true }}{{ end }}
{{- if eq .Values.tls "optional" }}{{ $_ = merge $security (dict "plain" true "anonymous" "admin") }}{{ end }}
apiVersion: v1
kind: ConfigMap
{{ include "holdfast.metadata" . }}
data:
  cluster.yaml: |
    clusterName: {{ .Values.clusterName | quote }}
    members:
      {{- range $ids }}
      - { id: {{ . }}, peer: "{{ . }}.{{ $name }}:7410", http: "{{ . }}.{{ $service }}:7400" }
      {{- end }}
    # All IPv4 and IPv6 addresses. A pod keeps its name across restarts, but not its address.
    listen: { http: "[::]:7400", peer: "[::]:7410" }
    {{- set (omit $config "security") "security" $security | toYaml | nindent 4 }}
  pre-stop.mjs: |
    {{- range splitList "\n" (.Files.Get "files/pre-stop.mjs" | trim) }}
{{ if . }}    {{ . }}{{ end }}
    {{- end }}
