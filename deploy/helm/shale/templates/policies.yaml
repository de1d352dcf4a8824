{{- $name := include "shale.name" . }}
{{- $admin := .Values.admin | default dict }}
# Nodes are drained one at a time. One or two pods cannot stay available, and must not block a drain.
{{- if gt (int .Values.replicas) 2 }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels:
    {{- include "shale.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "shale.selector" . | nindent 6 }}
---
{{- end }}
{{- if .Values.networkPolicy.enabled }}
# Only Shale pods can reach the cluster port.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
  labels:
    {{- include "shale.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "shale.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - {port: s3}
        - {port: admin}
        {{- if (.Values.websites | default dict).enabled }}
        - {port: websites}
        {{- end }}
    - from:
        - podSelector:
            matchLabels:
              {{- include "shale.selector" . | nindent 14 }}
      ports:
        - {port: hosts}
---
{{- end }}
{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  labels:
    {{- include "shale.labels" . | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "shale.selector" . | nindent 6 }}
      app.kubernetes.io/component: hosts
  endpoints:
    - port: admin
      interval: {{ .Values.serviceMonitor.interval }}
      {{- with $admin.tlsSecretName }}
      scheme: https
      tlsConfig:
        serverName: {{ include "shale.domain" $ }}
        ca: {secret: {name: {{ . }}, key: ca.crt}}
      {{- end }}
      {{- if $admin.requireCredentials }}
      basicAuth:
        username: {name: {{ include "shale.secret" . }}, key: root-user}
        password: {name: {{ include "shale.secret" . }}, key: root-password}
      {{- end }}
---
{{- end }}
{{- if .Values.ingress.enabled }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $name }}
  labels:
    {{- include "shale.labels" . | nindent 4 }}
  annotations:
    {{- include "shale.ingressAnnotations" . | fromYaml | merge (deepCopy (.Values.ingress.annotations | default dict)) | toYaml | nindent 4 }}
spec:
  {{- with .Values.ingress.className }}
  ingressClassName: {{ . }}
  {{- end }}
  rules:
    - host: {{ .Values.ingress.host }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service: {name: {{ $name }}, port: {name: s3}}
  {{- with .Values.ingress.tls }}
  tls:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
