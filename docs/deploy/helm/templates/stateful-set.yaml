{{- $name := include "holdfast.name" . }}
{{- $hasTls := ne .Values.tls "disabled" }}
{{- $mesh := include "holdfast.meshOptOut" . | fromYaml }}
{{- $hasBundle := (.Values.trustBundle).configMap }}
apiVersion: apps/v1
kind: StatefulSet
{{ include "holdfast.metadata" . }}
spec:
  serviceName: {{ $name }}
  replicas: {{ .Values.replicas }}
  selector: { matchLabels: { app: {{ $name }} } }
  # Readiness needs a quorum, so the pods must start together. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  template:
    metadata:
      labels:
        app: {{ $name }}
        {{- merge (include "holdfast.labels" . | fromYaml) (.Values.podLabels | default dict) ($mesh.labels | default dict) | toYaml | nindent 8 }}
      annotations:
        # Restarts the pods when the cluster file changes.
        checksum/config: {{ include (print .Template.BasePath "/config.yaml") . | sha256sum | quote }}
        {{- /* Linkerd does not read a headless Service's appProtocol. */}}
        {{- mergeOverwrite (dict "config.linkerd.io/opaque-ports" "7400,7410") ($mesh.annotations | default dict) (.Values.podAnnotations | default dict) | toYaml | nindent 8 }}
    spec:
      {{- include "holdfast.pod" . | nindent 6 }}
      {{- with .Values.affinity }}
      affinity: {{ toJson . }}
      {{- else }}
      # Never two members on one machine.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: { matchLabels: { app: {{ $name }} } }
      {{- end }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints: {{ toJson . }}
      {{- else }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app: {{ $name }} } }
      {{- end }}
      terminationGracePeriodSeconds: {{ if .Values.maintenance }}1{{ else }}{{ int .Values.terminationGracePeriodSeconds }}{{ end }}
      containers:
        - name: holdfast
          {{- include "holdfast.container" . | nindent 10 }}
          {{- if .Values.maintenance }}
          command: [sleep, infinity]
          {{- else }}
          command:
            - sh
            - -c
            - |
              {{- range splitList "\n" (.Files.Get "files/supervise.sh") }}
{{ if . }}              {{ . }}{{ end }}
              {{- end }}
              # A kernel without IPv6 cannot bind [::].
              [ -e /proc/net/if_inet6 ] || export HOLDFAST_LISTEN_HTTP=0.0.0.0:7400 HOLDFAST_LISTEN_PEER=0.0.0.0:7410
              run_node -o json
              status=$?
              [ $status = 72 ] || exit $status
              echo "This member was removed. Lower replicas, or to rejoin, delete the PVC data-$HOLDFAST_ID and this pod." >&2
              supervise sleep infinity
          lifecycle:
            # Keeps the node running while the quorum needs it.
            preStop:
              exec:
                command: [sh, -c, 'PATH=/opt/holdfast/runtime:$PATH exec node /etc/holdfast/pre-stop.mjs "$HOLDFAST_ID.{{ $name }}"']
          # The probes use plain HTTP, because a TLS handshake can wait behind those of new clients.
          readinessProbe:
            httpGet: { path: /readyz, port: http, scheme: HTTP }
            # Up to Kubernetes 1.33, a rollout of parallel pods ignores the StatefulSet's own minReadySeconds.
            initialDelaySeconds: {{ int .Values.minReadySeconds }}
            periodSeconds: 2
            timeoutSeconds: 5
          startupProbe:
            httpGet: { path: /livez, port: http, scheme: HTTP }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 300
            terminationGracePeriodSeconds: 30
          livenessProbe:
            httpGet: { path: /livez, port: http, scheme: HTTP }
            # A new node may pass the startup probe, and then pause before it joins.
            initialDelaySeconds: 60
            timeoutSeconds: 5
            # A hung node must not get the pod's long grace period.
            terminationGracePeriodSeconds: 30
          {{- end }}
          resources: {{ include "holdfast.resources" . }}
          env:
            - { name: HOLDFAST_ID, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            {{- if not ((.Values.config).node).memoryBytes }}
            - { name: HOLDFAST_NODE_MEMORY_BYTES, valueFrom: { resourceFieldRef: { resource: {{ .Values.memoryBudget }}.memory, divisor: "1" } } }
            {{- end }}
            # For commands run with kubectl exec. The pod's own node comes first.
            - { name: HOLDFAST_ENDPOINTS, value: "{{ ternary "https" "http" $hasTls }}://$(HOLDFAST_ID).{{ include "holdfast.service" . }}:7400,{{ include "holdfast.endpoints" . }}" }
            {{- if $hasTls }}
            - { name: HOLDFAST_CA, value: "/etc/holdfast-tls/$(HOLDFAST_ID)/ca.crt" }
            {{- end }}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - { name: http, containerPort: 7400 }
            - { name: peer, containerPort: 7410 }
          volumeMounts:
            - { name: config, mountPath: /etc/holdfast }
            - { name: data, mountPath: /var/lib/holdfast }
            # For `holdfast doctor` and `holdfast recover`, which work on copies.
            - { name: tmp, mountPath: /tmp }
            {{- if $hasTls }}
            # The whole volume, because the kubelet does not update a part that is mounted by itself.
            - { name: tls, mountPath: /etc/holdfast-tls, readOnly: true }
            {{- end }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - { name: config, configMap: { name: {{ $name }} } }
        - { name: tmp, emptyDir: {} }
        {{- if $hasTls }}
        - name: tls
          projected:
            defaultMode: 288 # 0440
            sources:
              {{- range $id := splitList " " (include "holdfast.ids" .) }}
              {{- if $hasBundle }}
              - {{ include "holdfast.trustBundle" (list $.Values.trustBundle (print $id "/ca.crt")) }}
              {{- end }}
              {{- if (($.Values.certManager).issuerRef).name }}
              - secret:
                  name: {{ $id }}-tls
                  items:
                    {{- if not $hasBundle }}
                    - { key: ca.crt, path: {{ $id }}/ca.crt }
                    {{- end }}
                    - { key: tls.crt, path: {{ $id }}/node.crt }
                    - { key: tls.key, path: {{ $id }}/node.key }
              - secret:
                  name: {{ $name }}-keys
                  items:
                    - { key: admin.hash, path: {{ $id }}/admin.hash }
                    - { key: sequencer.key, path: {{ $id }}/sequencer.key }
              {{- else }}
              - secret:
                  name: {{ $id }}
                  items:
                    {{- range list (ternary "ca.crt" "" (not $hasBundle)) "node.crt" "node.key" "admin.hash" "sequencer.key" | compact }}
                    - { key: {{ . }}, path: {{ $id }}/{{ . }} }
                    {{- end }}
              {{- end }}
              {{- end }}
        {{- end }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storageClassName }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: { requests: { storage: {{ .Values.storage }} } }
