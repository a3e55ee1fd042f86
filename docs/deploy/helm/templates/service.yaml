apiVersion: v1
kind: Service
metadata: { name: {{ .Release.Name }} }
spec:
  clusterIP: None
  selector: { app: {{ .Release.Name }} }
  # Members must find each other before any of them is ready.
  publishNotReadyAddresses: true
  ports:
    - { name: http, port: 7400 }
    - { name: peer, port: 7410 }
