{{- if has "gateway" (include "shale.components" . | fromYamlArray) }}
{{- with set (omit . "component") "component" "gateway" }}
{{- $name := include "shale.workload" . }}
{{- $autoscaling := .Values.gateways.autoscaling | default dict }}
{{- $scaling := include "shale.gatewayScaling" . | fromYaml }}
{{- $hasNumber := hasKey $scaling "replicas" }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels:
    {{- include "shale.labels" . | nindent 4 }}
  {{- /* This tells the next upgrade that it has no number to drop. */}}
  {{- include "shale.annotations" (list $ (ternary dict (dict "shale/scaled-by" "autoscaler") $hasNumber)) }}
spec:
  {{- if $hasNumber }}
  replicas: {{ int $scaling.replicas }}
  {{- end }}
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxUnavailable: 0, maxSurge: 25%}
  selector:
    matchLabels:
      {{- include "shale.selector" . | nindent 6 }}
  template:
    {{- include "shale.pod" . | nindent 4 }}
{{- if $scaling.hasAutoscaler }}
{{- $min := include "shale.replicas" . | int }}
{{- $max := $min }}
{{- if $autoscaling.enabled }}
{{- $min = $autoscaling.minReplicas | default 2 | int }}
{{- $max = $autoscaling.maxReplicas | default 10 | int }}
{{- if gt $min $max }}
{{- fail (printf "cannot autoscale gateways: minReplicas (%d) exceeds maxReplicas (%d)" $min $max) }}
{{- end }}
{{- $resources := .Values.gateways.resources | default .Values.resources | default dict }}
{{- if not (or ($resources.requests | default dict).cpu ($resources.limits | default dict).cpu) }}
{{- fail "cannot autoscale gateways without a processor request; set gateways.resources.requests.cpu" }}
{{- end }}
{{- end }}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: {{ $name }}
  labels:
    {{- include "shale.labels" . | nindent 4 }}
  {{- include "shale.annotations" (list $) }}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: {{ $name }}}
  minReplicas: {{ $min }}
  maxReplicas: {{ $max }}
  metrics:
    - type: Resource
      resource:
        name: cpu
        target: {type: Utilization, averageUtilization: {{ $autoscaling.targetCPUUtilization | default 70 | int }}}
{{- end }}
{{- end }}
{{- end }}
