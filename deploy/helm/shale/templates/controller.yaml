{{- $controller := .Values.controller | default dict }}
{{- if $controller.enabled }}
{{- $release := include "shale.name" . }}
{{- $name := printf "%s-controller" $release }}
{{- /* A name without a namespace must differ between releases of the same name. */}}
{{- $clusterName := printf "%s.%s" $name .Release.Namespace }}
{{- $component := set (omit . "component") "component" "controller" }}
{{- $labels := include "shale.labels" $component }}
{{- $adminTLS := (.Values.admin | default dict).tlsSecretName }}
{{- $endpoint := printf "http%s://%s.%s.svc:%d" (.Values.tls.secretName | default "" | empty | ternary "" "s") $release .Release.Namespace (int .Values.service.port) }}
{{- $pod := (include "shale.pod" (omit . "component") | fromYaml).spec }}
# The admin listeners of the ready pods, for the controller.
apiVersion: v1
kind: Service
metadata:
  name: {{ $release }}-admin
  labels:
    {{- include "shale.labels" . | nindent 4 }}
  {{- include "shale.annotations" (list $) }}
spec:
  selector:
    {{- include "shale.clientSelector" . | nindent 4 }}
  ports:
    - name: admin
      port: 9001
      targetPort: admin
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels:
    {{- $labels | nindent 4 }}
  {{- include "shale.annotations" (list $) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $clusterName }}
  labels:
    {{- $labels | nindent 4 }}
  {{- include "shale.annotations" (list $) }}
rules:
  - {apiGroups: [shale.internal], resources: [buckets, bucketaccesses], verbs: [list, watch]}
  - {apiGroups: [shale.internal], resources: [buckets/status, bucketaccesses/status], verbs: [update]}
  - {apiGroups: [""], resources: [namespaces], verbs: [get, list, watch]}
  {{- /* RBAC cannot limit these to the Secrets that the controller has created. It deletes none, but
  OpenShift requires that right to change the owner of a restored Secret. */}}
  {{- $secrets := `{apiGroups: [""], resources: [secrets], verbs: [get, list, watch, create, update, delete]}` }}
  {{- if not $controller.namespaces }}
  - {{ $secrets }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $clusterName }}
  labels:
    {{- $labels | nindent 4 }}
  {{- include "shale.annotations" (list $) }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $clusterName }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace | quote }}}
{{- range $controller.namespaces }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $clusterName }}
  namespace: {{ . | quote }}
  labels:
    {{- $labels | nindent 4 }}
  {{- include "shale.annotations" (list $) }}
rules:
  - {{ $secrets }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $clusterName }}
  namespace: {{ . | quote }}
  labels:
    {{- $labels | nindent 4 }}
  {{- include "shale.annotations" (list $) }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $clusterName }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ $.Release.Namespace | quote }}}
{{- end }}
{{- range $role, $verbs := dict "view" "get, list, watch" "edit" "get, list, watch, create, update, patch, delete, deletecollection" }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $release }}-{{ $role }}.{{ $.Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
    {{- if dig "aggregateRoles" true $controller }}
    rbac.authorization.k8s.io/aggregate-to-{{ $role }}: "true"
    {{- end }}
  {{- include "shale.annotations" (list $) }}
rules:
  - {apiGroups: [shale.internal], resources: [buckets, bucketaccesses], verbs: [{{ $verbs }}]}
{{- end }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels:
    {{- $labels | nindent 4 }}
  {{- include "shale.annotations" (list $) }}
spec:
  replicas: {{ dig "replicas" 1 $controller | int }}
  # Controllers with different lists of namespaces would revoke each other's keys.
  strategy: {rollingUpdate: {maxSurge: 0, maxUnavailable: 100%}}
  selector:
    matchLabels:
      {{- include "shale.selector" $component | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "shale.podLabels" $component | nindent 8 }}
      {{- with merge (include "shale.secretChecksum" . | fromYaml) ($controller.podAnnotations | default .Values.podAnnotations | default dict) }}
      annotations:
        {{- include "shale.texts" . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ $name }}
      {{- pick $pod "enableServiceLinks" "imagePullSecrets" "priorityClassName" "securityContext" | toYaml | nindent 6 }}
      {{- with $controller.nodeSelector | default .Values.nodeSelector }}
      nodeSelector:
        {{- include "shale.texts" . | nindent 8 }}
      {{- end }}
      {{- with $controller.tolerations | default .Values.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with include "shale.givenAffinity" $component | fromYaml }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: controller
          {{- pick (first $pod.containers) "image" "imagePullPolicy" "securityContext" | toYaml | nindent 10 }}
          args:
            - controller
            - {{ printf "--endpoint=%s" ($controller.endpoint | default $endpoint) | quote }}
            - --class={{ $controller.className | default "default" }}
            - --namespace-limit={{ $controller.namespaceLimit | default 100 | int }}
            {{- with $controller.namespaces }}
            - --namespaces={{ join "," . }}
            {{- end }}
            {{- with $controller.bucketQuota }}
            - --bucket-quota={{ . }}
            {{- end }}
            - --admin-address=http{{ if $adminTLS }}s{{ end }}://{{ include "shale.adminHost" . }}:9001
            {{- if $adminTLS }}
            - --ca=/admin-ca/ca.crt
            {{- end }}
          env:
            - name: SHALE_ROOT_USER
              valueFrom: {secretKeyRef: {name: {{ include "shale.secret" . | quote }}, key: root-user}}
            - name: SHALE_ROOT_PASSWORD
              valueFrom: {secretKeyRef: {name: {{ include "shale.secret" . | quote }}, key: root-password}}
          resources:
            {{- $controller.resources | default (fromYaml "{requests: {cpu: 10m, memory: 32Mi}, limits: {memory: 512Mi}}") | toYaml | nindent 12 }}
          {{- with $adminTLS }}
          volumeMounts:
            - {name: admin-ca, mountPath: /admin-ca, readOnly: true}
      volumes:
        - name: admin-ca
          secret: {secretName: {{ . | quote }}, items: [{key: ca.crt, path: ca.crt}]}
          {{- end }}
{{- end }}
