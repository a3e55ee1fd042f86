apiVersion: v1
kind: Service
{{ include "holdfast.metadata" . }}
spec:
  clusterIP: None
  selector: { app: {{ include "holdfast.name" . }} }
  # Members must find each other before any of them is ready.
  publishNotReadyAddresses: true
  ports:
    - { name: http, port: 7400 }
    - { name: peer, port: 7410 }
