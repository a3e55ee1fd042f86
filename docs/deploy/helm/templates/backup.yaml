{{- if (.Values.backup).claimName }}
{{- $name := include "holdfast.name" . }}
{{- $hasTls := ne .Values.tls "disabled" }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}-backup
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
spec:
  schedule: {{ quote .Values.backup.schedule }}
  suspend: {{ .Values.maintenance }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # A stuck job would block all later ones.
      activeDeadlineSeconds: 1800
      template:
        metadata:
          {{- $labels := set (include "holdfast.labels" . | fromYaml) "app" (printf "%s-backup" $name) }}
          {{- include "holdfast.auxiliaryMetadata" (list . $labels) | nindent 10 }}
        spec:
          {{- include "holdfast.pod" . | nindent 10 }}
          restartPolicy: Never
          containers:
            - name: backup
              {{- include "holdfast.auxiliaryContainer" . | nindent 14 }}
              command: [holdfast, cluster, backup, /backups, --keep, "{{ .Values.backup.keep }}", --timeout, 2m]
              env:
                - { name: HOLDFAST_ENDPOINTS, value: {{ include "holdfast.endpoints" . | quote }} }
                {{- if $hasTls }}
                - { name: HOLDFAST_CA, value: /etc/holdfast-client/ca.crt }
                - { name: HOLDFAST_TOKEN_FILE, value: /etc/holdfast-client/token }
                {{- end }}
              volumeMounts:
                - { name: backups, mountPath: /backups }
                {{- if $hasTls }}
                - { name: client, mountPath: /etc/holdfast-client, readOnly: true }
                {{- end }}
          volumes:
            - { name: backups, persistentVolumeClaim: { claimName: {{ quote .Values.backup.claimName }} } }
            {{- if $hasTls }}
            - name: client
              projected:
                defaultMode: 288 # 0440
                sources:
                  - secret: { name: {{ $name }}-backup, items: [{ key: token, path: token }] }
                  {{- if (.Values.trustBundle).configMap }}
                  - {{ include "holdfast.trustBundle" (list .Values.trustBundle "ca.crt") }}
                  {{- else }}
                  - secret:
                      name: {{ $name }}-0{{ if ((.Values.certManager).issuerRef).name }}-tls{{ end }}
                      items: [{ key: ca.crt, path: ca.crt }]
                  {{- end }}
            {{- end }}
{{- end }}
