{{- $name := .Release.Name }}
{{- $service := trimSuffix "." (printf "%s.%s" $name .Values.domain) }}
{{- $hasTls := ne .Values.tls "disabled" }}
{{- $scheme := ternary "HTTPS" "HTTP" $hasTls }}
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: {{ $name }} }
spec:
  serviceName: {{ $name }}
  replicas: {{ .Values.replicas }}
  selector: { matchLabels: { app: {{ $name }} } }
  # Readiness needs a quorum, so the pods must start together. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  template:
    metadata:
      labels: { app: {{ $name }} }
      # Restarts the pods when the cluster file changes.
      annotations: { checksum/config: {{ include (print .Template.BasePath "/config.yaml") . | sha256sum | quote }} }
    spec:
      automountServiceAccountToken: false
      # Service links would define HOLDFAST_* variables.
      enableServiceLinks: false
      securityContext:
        { runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000, runAsNonRoot: true, seccompProfile: { type: RuntimeDefault } }
      # Never two members on one machine, and in different zones if possible.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: { matchLabels: { app: {{ $name }} } }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app: {{ $name }} } }
      containers:
        - name: holdfast
          image: {{ .Values.image | quote }}
          imagePullPolicy: {{ .Values.imagePullPolicy }}
          command: [sh, -c, "holdfast init --if-needed && exec holdfast server -o json"]
          securityContext:
            { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: [ALL] } }
          resources: {{ toJson .Values.resources }}
          env:
            - { name: HOLDFAST_ID, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            # For commands run with kubectl exec.
            - { name: HOLDFAST_ENDPOINTS, value: "{{ lower $scheme }}://$(HOLDFAST_ID).{{ $service }}:7400" }
            {{- if $hasTls }}
            - { name: HOLDFAST_CA, value: "/etc/holdfast-tls/$(HOLDFAST_ID)/ca.crt" }
            {{- end }}
          ports:
            - { name: http, containerPort: 7400 }
            - { name: peer, containerPort: 7410 }
          readinessProbe: { httpGet: { path: /readyz, port: http, scheme: {{ $scheme }} }, periodSeconds: 2 }
          livenessProbe: { httpGet: { path: /livez, port: http, scheme: {{ $scheme }} }, initialDelaySeconds: 30 }
          volumeMounts:
            - { name: config, mountPath: /etc/holdfast }
            - { name: data, mountPath: /var/lib/holdfast }
            {{- if $hasTls }}
            # Mounts only this pod's part of the volume.
            - { name: tls, mountPath: /etc/holdfast-tls, subPathExpr: $(HOLDFAST_ID), readOnly: true }
            {{- end }}
      volumes:
        - { name: config, configMap: { name: {{ $name }} } }
        {{- if $hasTls }}
        - name: tls
          projected:
            defaultMode: 288 # 0440
            sources:
              {{- range until (int .Values.replicas) }}
              {{- $id := printf "%s-%d" $name . }}
              - secret:
                  name: {{ $id }}
                  items:
                    {{- range list "ca.crt" "node.crt" "node.key" "admin.hash" "sequencer.key" }}
                    - { key: {{ . }}, path: {{ $id }}/{{ $id }}/{{ . }} }
                    {{- end }}
              {{- end }}
        {{- end }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storageClassName }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: { requests: { storage: {{ .Values.storage }} } }
