{{- if and ((.Values.certManager).issuerRef).name (ne .Values.tls "disabled") }}
{{- $name := include "holdfast.name" . }}
{{- $service := include "holdfast.service" . }}
{{- range splitList " " (include "holdfast.ids" .) }}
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
  commonName: {{ . }}
  # Peers identify a member by this name.
  uris: ["holdfast://{{ $.Values.clusterName }}/{{ . }}"]
  {{- $names := list . (printf "%s.%s" . $name) (printf "%s.%s" . $service) $name $service }}
  {{- $more := (($.Values.config).security).hosts | default "" | nospace | splitList "," }}
  dnsNames: {{ concat $names $more | compact | uniq | toJson }}
  usages: [digital signature, server auth, client auth]
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Always }
{{- end }}
{{- end }}
