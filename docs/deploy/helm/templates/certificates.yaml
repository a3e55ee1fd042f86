{{- if and ((.Values.certManager).issuerRef).name (ne .Values.tls "disabled") }}
{{- $name := include "holdfast.name" . }}
{{- $service := include "holdfast.service" . }}
{{- range $id := splitList " " (include "holdfast.ids" .) }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ . }}
  labels:
    {{- include "holdfast.labels" $ | nindent 4 }}
spec:
  secretName: {{ . }}-tls
  issuerRef: {{ toJson $.Values.certManager.issuerRef }}
  {{- $names := list . (printf "%s.%s" . $name) (printf "%s.%s" . $service) $name $service }}
  {{- $more := (($.Values.config).security).hosts | default "" | nospace | splitList "," }}
  {{- $spec := dict "commonName" . "dnsNames" (concat $names $more | compact | uniq) }}
  {{- /* Peers identify a member by this name. */}}
  {{- $_ := set $spec "uris" (list (printf "holdfast://%v/%s" $.Values.clusterName .)) }}
  {{- $_ = set $spec "usages" (list "digital signature" "server auth" "client auth") }}
  {{- $_ = set $spec "privateKey" (dict "algorithm" "ECDSA" "size" 256 "rotationPolicy" "Always") }}
  {{- range $key, $value := $.Values.certManager.spec }}{{ $_ = set $spec $key $value }}{{ end }}
  {{- range $key, $value := $spec }}
  {{ $key }}: {{ toJson $value | replace "{id}" $id }}
  {{- end }}
{{- end }}
{{- end }}
