{{- if and .Values.maintenance (.Values.backup).claimName }}
# Lets `kubectl exec` read the backups during a restore.
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "holdfast.name" . }}-backup-reader
  {{- include "holdfast.auxiliaryMetadata" (list . (include "holdfast.labels" . | fromYaml)) | nindent 2 }}
spec:
  {{- include "holdfast.pod" . | nindent 2 }}
  terminationGracePeriodSeconds: 1
  containers:
    - name: reader
      {{- include "holdfast.auxiliaryContainer" . | nindent 6 }}
      command: [sleep, infinity]
      volumeMounts: [{ name: backups, mountPath: /backups, readOnly: true }]
  volumes:
    - { name: backups, persistentVolumeClaim: { claimName: {{ quote .Values.backup.claimName }} } }
{{- end }}
