{{- $name := .Release.Name }}
{{- $service := trimSuffix "." (printf "%s.%s" $name .Values.domain) }}
apiVersion: v1
kind: ConfigMap
metadata: { name: {{ $name }} }
data:
  cluster.yaml: |
    clusterName: {{ .Values.clusterName | quote }}
    members:
      {{- range until (int .Values.replicas) }}
      - { id: {{ $name }}-{{ . }}, peer: "{{ $name }}-{{ . }}.{{ $name }}:7410", http: "{{ $name }}-{{ . }}.{{ $service }}:7400" }
      {{- end }}
    # A pod keeps its name across restarts, but not its address.
    listen: { http: 0.0.0.0:7400, peer: 0.0.0.0:7410 }
    security:
      hosts: "{{ list $name $service | uniq | join ", " }}"
      {{- if ne .Values.tls "disabled" }}
      tls: /etc/holdfast-tls
      {{- end }}
      {{- if ne .Values.tls "required" }}
      open: true
      {{- end }}
      {{- if eq .Values.tls "optional" }}
      plain: true
      anonymous: admin
      {{- end }}
