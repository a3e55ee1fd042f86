{{- /*
`helm upgrade --reuse-values` does not read the new values.yaml, so the templates must work with the values of chart 0.8.0
alone. A key that was added since then needs its default in the template too.
*/}}

{{- /*
The name of the objects, and the value of the selector `app`. Member IDs, volumes and the immutable selector derive from it, so a
dependency that release 0.3.0 installed under its parent's name keeps that name.
*/}}
{{- define "holdfast.name" }}
{{- if .Values.fullnameOverride }}
{{- .Values.fullnameOverride }}
{{- else if or (not (contains "/charts/" .Template.BasePath)) (include "holdfast.hasParentName" .) }}
{{- .Release.Name }}
{{- else }}
{{- printf "%s-%s" .Release.Name .Chart.Name | lower }}
{{- end }}
{{- end }}

{{- define "holdfast.hasParentName" }}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
{{- range dig "spec" "template" "spec" "containers" list $installed }}
{{- if eq .name "holdfast" }}true{{ end }}
{{- end }}
{{- end }}

{{- /* The name of the Service for clients. */}}
{{- define "holdfast.service" }}
{{- trimSuffix "." (printf "%s.%s" (include "holdfast.name" .) (.Values.domain | default "")) }}
{{- end }}

{{- /* The member IDs, separated by spaces. */}}
{{- define "holdfast.ids" }}
{{- $name := include "holdfast.name" . }}
{{- range until (int .Values.replicas) }}{{ if . }} {{ end }}{{ $name }}-{{ . }}{{ end }}
{{- end }}

{{- /* The members' client URLs, separated by commas. */}}
{{- define "holdfast.endpoints" }}
{{- range $index, $id := splitList " " (include "holdfast.ids" .) }}
{{- if $index }},{{ end }}{{ eq $.Values.tls "disabled" | ternary "http" "https" }}://{{ $id }}.{{ include "holdfast.service" $ }}:7400
{{- end }}
{{- end }}

{{- define "holdfast.labels" -}}
app.kubernetes.io/name: holdfast
app.kubernetes.io/instance: {{ quote .Release.Name }}
{{- end }}

{{- define "holdfast.metadata" -}}
metadata:
  name: {{ include "holdfast.name" . }}
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
{{- end }}

{{- /* The metadata of a pod that runs no member. Takes the root context and the pod's own labels. */}}
{{- define "holdfast.auxiliaryMetadata" -}}
{{- $root := index . 0 -}}
{{- $mesh := include "holdfast.meshOptOut" $root | fromYaml -}}
labels: {{ merge (index . 1) ($root.Values.auxiliaryPodLabels | default dict) ($mesh.labels | default dict) | toJson }}
{{- with merge dict ($root.Values.auxiliaryPodAnnotations | default dict) ($mesh.annotations | default dict) }}
annotations: {{ toJson . }}
{{- end }}
{{- end }}

{{- /* The NetworkPolicy does not admit a mesh's tunnel. A cluster that accepts plain connections may rely on the mesh's encryption. */}}
{{- define "holdfast.meshOptOut" }}
{{- if eq .Values.tls "required" }}
labels: { sidecar.istio.io/inject: "false", istio.io/dataplane-mode: none }
annotations: { linkerd.io/inject: disabled }
{{- end }}
{{- end }}

{{- /* The members' resources. Helm merges a low limit with the default request, and Kubernetes rejects a request above its limit. */}}
{{- define "holdfast.resources" }}
{{- $resources := deepCopy (.Values.resources | default dict) }}
{{- range $key, $limit := $resources.limits }}
{{- $request := get ($resources.requests | default dict) $key }}
{{- if and $limit $request (gt (include "holdfast.quantity" $request | float64) (include "holdfast.quantity" $limit | float64)) }}
{{- $_ := set $resources.requests $key $limit }}
{{- end }}
{{- end }}
{{- toJson $resources }}
{{- end }}

{{- /* The value of a quantity such as 500m or 1Gi. */}}
{{- define "holdfast.quantity" }}
{{- $units := dict "" 1 "m" 0.001 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 }}
{{- $unit := regexFind "[a-zA-Z]*$" (toString .) }}
{{- mulf (trimSuffix $unit (toString .)) (get $units $unit) }}
{{- end }}

{{- /* The fields that all pods share. */}}
{{- define "holdfast.pod" -}}
automountServiceAccountToken: false
# Service links would define HOLDFAST_* variables.
enableServiceLinks: false
{{- $context := .Values.podSecurityContext }}
{{- if .Values.openShift }}{{ $context = omit $context "runAsUser" "runAsGroup" "fsGroup" }}{{ end }}
securityContext: {{ toJson $context }}
{{- range $key, $value := pick .Values "imagePullSecrets" "serviceAccountName" "priorityClassName" "nodeSelector" "tolerations" }}
{{- if $value }}
{{ $key }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{- /* The fields that all containers share. */}}
{{- define "holdfast.container" -}}
image: {{ .Values.image | quote }}
imagePullPolicy: {{ .Values.imagePullPolicy }}
securityContext: {{ toJson .Values.securityContext }}
{{- end }}

{{- /* The same, for the containers that run no member. */}}
{{- define "holdfast.auxiliaryContainer" -}}
{{ include "holdfast.container" . }}
resources: {{ .Values.auxiliaryResources | default (dict "requests" (dict "cpu" "100m" "memory" "128Mi")) | toJson }}
{{- end }}

{{- /* A projected volume's source for the trust bundle. Takes the bundle's values and the file's path. */}}
{{- define "holdfast.trustBundle" }}
{{- $bundle := index . 0 -}}
configMap: { name: {{ quote $bundle.configMap }}, items: [{ key: {{ quote $bundle.key }}, path: {{ index . 1 }} }] }
{{- end }}
