# Three nodes as a StatefulSet: kubectl apply -f docs/containers/kubernetes.yaml
# A client is a pod with the label holdfast-client: "true". Its environment has
# HOLDFAST_ENDPOINTS=http://holdfast-0.holdfast:7400,http://holdfast-1.holdfast:7400,http://holdfast-2.holdfast:7400
#
# To close this cluster with certificates:
# 1. In cluster.yaml below, write
#      security: { tls: /etc/holdfast-tls, hosts: "holdfast" }
#    and copy that cluster.yaml into a file of its own.
# 2. Make the certificates and the secrets. The same commands renew them, and the nodes have the new ones within two minutes:
#      holdfast cert --config cluster.yaml --to tls
#      for id in holdfast-0 holdfast-1 holdfast-2; do
#        kubectl create secret generic $id --from-file=tls/$id --dry-run=client -o yaml | kubectl apply -f -
#      done
# 3. In the StatefulSet, add `scheme: HTTPS` to both probes, and one volume and one mount for each member:
#      volumeMounts:
#        - { name: tls-0, mountPath: /etc/holdfast-tls/holdfast-0 }
#      volumes:
#        - { name: tls-0, secret: { secretName: holdfast-0, defaultMode: 0440 } }
# 4. Clients need https in HOLDFAST_ENDPOINTS, and tls/ca.crt and a token from a secret of their own.
apiVersion: v1
kind: ConfigMap
metadata: { name: holdfast }
data:
  cluster.yaml: |
    clusterName: kubernetes
    # For clients in other namespaces write whole names as http, for example holdfast-0.holdfast.default.svc:7400.
    members:
      - { id: holdfast-0, peer: "holdfast-0.holdfast:7410", http: "holdfast-0.holdfast:7400" }
      - { id: holdfast-1, peer: "holdfast-1.holdfast:7410", http: "holdfast-1.holdfast:7400" }
      - { id: holdfast-2, peer: "holdfast-2.holdfast:7410", http: "holdfast-2.holdfast:7400" }
    # Pods come back under other addresses; their names stay.
    listen: { http: 0.0.0.0:7400, peer: 0.0.0.0:7410 }
    # Whoever reaches the pods may ask. The NetworkPolicy at the end keeps others out.
    security: { open: true, hosts: "holdfast" }
---
apiVersion: v1
kind: Service
metadata: { name: holdfast }
spec:
  clusterIP: None
  selector: { app: holdfast }
  # Members find each other before any of them is ready.
  publishNotReadyAddresses: true
  ports:
    - { name: http, port: 7400 }
    - { name: peer, port: 7410 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: holdfast }
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app: holdfast } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: holdfast }
spec:
  serviceName: holdfast
  replicas: 3
  selector: { matchLabels: { app: holdfast } }
  # A node is ready when a majority runs: the first would wait for ever if the others were started after it. Updates go on one by one.
  podManagementPolicy: Parallel
  template:
    metadata: { labels: { app: holdfast } }
    spec:
      securityContext:
        { runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000, runAsNonRoot: true, seccompProfile: { type: RuntimeDefault } }
      # On three machines, so that the loss of one leaves a majority.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          labelSelector: { matchLabels: { app: holdfast } }
      containers:
        - name: holdfast
          # Push the image to your registry and name it here, or load it into the nodes (minikube image load holdfast).
          image: holdfast
          imagePullPolicy: IfNotPresent
          securityContext:
            { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: [ALL] } }
          # Without requests, these pods are the first to be evicted when a machine is short of memory.
          resources: { requests: { cpu: 250m, memory: 256Mi } }
          env:
            - { name: HOLDFAST_ID, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
          ports:
            - { name: http, containerPort: 7400 }
            - { name: peer, containerPort: 7410 }
          readinessProbe: { httpGet: { path: /readyz, port: http }, periodSeconds: 2 }
          livenessProbe: { httpGet: { path: /livez, port: http }, initialDelaySeconds: 30 }
          volumeMounts:
            - { name: config, mountPath: /etc/holdfast }
            - { name: data, mountPath: /var/lib/holdfast }
      volumes:
        - { name: config, configMap: { name: holdfast } }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 2Gi } }
---
# It needs a network that enforces policies, as Calico and Cilium do. Health checks of the kubelet always pass.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: holdfast }
spec:
  podSelector: { matchLabels: { app: holdfast } }
  policyTypes: [Ingress]
  ingress:
    - from: [{ podSelector: { matchLabels: { app: holdfast } } }]
    - from: [{ podSelector: { matchLabels: { holdfast-client: "true" } } }]
      ports: [{ port: http }]
