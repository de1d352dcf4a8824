{{- define "shale.name" -}}
{{- $name := .Values.nameOverride | default .Chart.Name -}}
{{- if .Values.fullnameOverride -}}
{{- .Values.fullnameOverride -}}
{{- else if contains $name .Release.Name -}}
{{- .Release.Name | trunc 40 | trimSuffix "-" -}}
{{- else -}}
{{- printf "%s-%s" .Release.Name $name | trunc 40 | trimSuffix "-" -}}
{{- end -}}
{{- end -}}

{{/*
A release has up to three components: "", whose pods store the data, "meta" and "gateway". The
templates below describe the one in `.component`. Each has an application name of its own, because
the selector of the first is immutable and must not match the pods of the others.
*/}}
{{- define "shale.components" -}}
{{- if eq (toString .Values.enabled) "false" }}
{{- fail "cannot use enabled=false: only a parent chart can leave this one out; give the dependency a `condition` that names this value" }}
{{- end }}
{{- $gateways := .Values.gateways | default dict }}
{{- $meta := .Values.meta | default dict }}
{{- if and $meta.enabled (not $gateways.enabled) }}
{{- fail "cannot use meta.enabled without gateways.enabled: no pod would serve S3" }}
{{- end }}
{{- if and $meta.enabled (not (dig "takeTraffic" true $gateways)) }}
{{- fail "cannot use meta.enabled with gateways.takeTraffic=false: only the gateways serve S3" }}
{{- end }}
{{- if and (dig "autoscaling" "enabled" false $gateways) (not $gateways.enabled) }}
{{- fail "cannot use gateways.autoscaling without gateways.enabled" }}
{{- end }}
- ""
{{- if $meta.enabled }}
- meta
{{- end }}
{{- if $gateways.enabled }}
- gateway
{{- end }}
{{- end -}}

{{- define "shale.componentValues" -}}
{{- get .Values (get (dict "meta" "meta" "gateway" "gateways" "controller" "controller") (.component | default "")) | default dict | toYaml -}}
{{- end -}}

{{- define "shale.command" -}}
{{- .component | default (and (.Values.meta | default dict).enabled "storaged") | default "server" -}}
{{- end -}}

{{/* The name of the StatefulSet or Deployment. */}}
{{- define "shale.workload" -}}
{{ include "shale.name" . }}{{ with .component }}-{{ . }}{{ end }}
{{- end -}}

{{- define "shale.replicas" -}}
{{- if .component -}}
{{- (include "shale.componentValues" . | fromYaml).replicas | default (eq .component "meta" | ternary 3 2) -}}
{{- else -}}
{{- .Values.replicas -}}
{{- end -}}
{{- end -}}

{{- define "shale.headless" -}}
{{ include "shale.name" . }}-{{ .component | default "hosts" }}
{{- end -}}

{{/* The --cluster list. Gateways are not members, and use it to find the cluster. */}}
{{- define "shale.members" -}}
{{- $ranges := list }}
{{- $count := 0 }}
{{- range $component := without (include "shale.components" . | fromYamlArray) "gateway" | reverse }}
{{- with set (omit $ "component") "component" $component }}
{{- $replicas := include "shale.replicas" . | int }}
{{- $count = add $count $replicas }}
{{- $ranges = append $ranges (printf "%s-{0...%d}.%s:9100" (include "shale.workload" .) (sub $replicas 1) (include "shale.domain" .)) }}
{{- end }}
{{- end }}
{{- if gt $count 128 }}
{{- fail (printf "cannot run %d hosts: replicas and meta.replicas together must not exceed 128" $count) }}
{{- end }}
{{- join "," $ranges }}
{{- end -}}

{{/* The pods that get the requests of clients. */}}
{{- define "shale.clientSelector" -}}
{{- $gateways := .Values.gateways | default dict }}
{{- $component := and $gateways.enabled (dig "takeTraffic" true $gateways) "gateway" | default "" }}
{{- include "shale.selector" (set (omit . "component") "component" $component) }}
{{- end -}}

{{- define "shale.selector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}{{ with .component }}-{{ . }}{{ end }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{/*
A version as the value of a label. Build metadata, such as the +DIGEST that Flux appends, is left
out: a label cannot have a plus sign, and every new digest would restart the pods.
*/}}
{{- define "shale.versionLabel" -}}
{{- regexReplaceAll "[^-_.A-Za-z0-9]" (splitList "+" . | first) "_" | trunc 63 | trimAll "-_." -}}
{{- end -}}

{{- define "shale.ownLabels" -}}
{{ include "shale.selector" . }}
app.kubernetes.io/version: {{ include "shale.versionLabel" .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ include "shale.versionLabel" (printf "%s-%s" .Chart.Name .Chart.Version) }}
{{- end -}}

{{/* An object's labels. It takes a list: the context, and labels that are added to commonLabels. */}}
{{- define "shale.labelsWith" -}}
{{- $own := include "shale.ownLabels" (first .) }}
{{- $given := dict }}
{{- range prepend (rest .) (first .).Values.commonLabels }}
{{- range $key, $value := . }}
{{- if hasKey (fromYaml $own) $key }}
{{- fail (printf "cannot use the label %s: the chart sets that label; remove it from the values" $key) }}
{{- end }}
{{- $_ := set $given $key $value }}
{{- end }}
{{- end }}
{{- list $own (include "shale.texts" $given) | compact | join "\n" }}
{{- end -}}

{{- define "shale.labels" -}}
{{- include "shale.labelsWith" (list .) }}
{{- end -}}

{{- define "shale.podLabels" -}}
{{- include "shale.labelsWith" (list . .Values.podLabels) }}
{{- end -}}

{{/* Likewise for commonAnnotations. It writes the field of `metadata` too, unless that would be empty. */}}
{{- define "shale.annotations" -}}
{{- $given := dict }}
{{- range prepend (rest .) (first .).Values.commonAnnotations }}
{{- $given = mergeOverwrite $given (include "shale.texts" . | fromYaml) }}
{{- end }}
{{- with $given }}
  annotations:
    {{- include "shale.texts" . | nindent 4 }}
{{- end }}
{{- end -}}

{{/* The annotations of an object that outlives the release. */}}
{{- define "shale.keep" -}}
helm.sh/resource-policy: keep
argocd.argoproj.io/sync-options: Prune=false
kustomize.toolkit.fluxcd.io/prune: disabled
{{- end -}}

{{/*
The affinity that the values give a component. The others inherit only the rules about nodes from
the pods that store the data, whose rules about pods could leave them no node.
*/}}
{{- define "shale.givenAffinity" -}}
{{- $general := .Values.affinity | default dict }}
{{- $own := (include "shale.componentValues" . | fromYaml).affinity }}
{{- $own | default (empty .component | ternary $general (pick $general "nodeAffinity")) | toYaml }}
{{- end -}}

{{/* That affinity and the rule of antiAffinity, on which nodeAsRack relies. */}}
{{- define "shale.affinity" -}}
{{- $affinity := include "shale.givenAffinity" . | fromYaml }}
{{- $rule := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "shale.selector" . | fromYaml)) }}
{{- /* A hard rule would keep gateways from scaling and surging beyond the nodes. */}}
{{- $isHard := and (ne (include "shale.command" .) "gateway") (eq .Values.antiAffinity "hard") }}
{{- $kind := print (ternary "required" "preferred" $isHard) "DuringSchedulingIgnoredDuringExecution" }}
{{- $rules := $affinity.podAntiAffinity | default dict }}
{{- $_ := ternary $rule (dict "weight" 100 "podAffinityTerm" $rule) $isHard | prepend (get $rules $kind | default list) | set $rules $kind }}
{{- set $affinity "podAntiAffinity" $rules | toYaml }}
{{- end -}}

{{- define "shale.image" -}}
{{- $image := .Values.image }}
{{- /* A tag cannot have a plus sign either. Helm writes an underscore for it in registries. */}}
{{- $tag := $image.tag | default (empty $image.digest | ternary (replace "+" "_" .Chart.AppVersion) "") }}
{{- $image.repository }}{{ with $tag }}:{{ . }}{{ end }}{{ with $image.digest }}@{{ . }}{{ end }}
{{- end -}}

{{/* The keys of `given` replace those of `defaults`, also with false or 0, and null removes them. */}}
{{- define "shale.overlay" -}}
{{- $result := .defaults }}
{{- range $key, $value := .given }}
{{- $result = kindIs "invalid" $value | ternary (omit $result $key) (set $result $key $value) }}
{{- end }}
{{- toYaml $result }}
{{- end -}}

{{- define "shale.podSecurityContext" -}}
{{- $given := .Values.podSecurityContext | default dict }}
{{- $defaults := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- /* OpenShift assigns the IDs itself, and refuses others. */}}
{{- if not (.Capabilities.APIVersions.Has "security.openshift.io/v1") }}
{{- /* Only another fsGroup makes Kubernetes give existing volumes to another user. */}}
{{- $id := $given.runAsUser | default 10001 }}
{{- $defaults = merge $defaults (dict "runAsUser" $id "runAsGroup" $id "fsGroup" $id) }}
{{- end }}
{{- include "shale.overlay" (dict "defaults" $defaults "given" $given) }}
{{- end -}}

{{- define "shale.adminHost" -}}
{{ include "shale.name" . }}-admin.{{ .Release.Namespace }}.svc
{{- end -}}

{{- define "shale.secret" -}}
{{ .Values.existingSecret | default (include "shale.name" .) }}
{{- end -}}

{{/* The data of the chart's Secret. It is kept in .Values, so that all templates see the same random values. */}}
{{- define "shale.secretData" -}}
{{- if not .Values.secretData }}
{{- $old := (lookup "v1" "Secret" .Release.Namespace (include "shale.name" .)).data | default dict }}
{{- $user := .Values.root.user | default (get $old "root-user" | b64dec) | default (randAlphaNum 20) }}
{{- $password := .Values.root.password | default (get $old "root-password" | b64dec) | default (randAlphaNum 40) }}
{{- $cluster := .Values.clusterSecret | default (get $old "cluster-secret" | b64dec) | default (randAlphaNum 64) }}
{{- $_ := set .Values "secretData" (dict "root-user" (b64enc $user) "root-password" (b64enc $password) "cluster-secret" (b64enc $cluster)) }}
{{- end }}
{{- toYaml .Values.secretData }}
{{- end -}}

{{/*
A pod annotation: pods read the root credentials when they start, so a change must restart them. The
cluster secret in the checksum keeps those who can read pods from testing guessed passwords.
*/}}
{{- define "shale.secretChecksum" -}}
{{- if not .Values.existingSecret -}}
shale/secret-checksum: {{ include "shale.secretData" . | sha256sum | quote }}
{{- end }}
{{- end -}}

{{/*
A value as a quoted string. Helm reads the numbers of a values file as floats, which `quote` would
write with an exponent from 1000000 on.
*/}}
{{- define "shale.text" -}}
{{- if and (kindIs "float64" .) (ge (maxf . (mulf . -1)) 9007199254740992.0) }}
{{- fail (printf "cannot use the number %v: Helm has rounded it; put it in quotes" .) }}
{{- end }}
{{- kindIs "string" . | ternary . (toJson .) | quote }}
{{- end -}}

{{/* Annotations or labels. Kubernetes accepts only strings as their values. */}}
{{- define "shale.texts" -}}
{{- $lines := list }}
{{- range $key, $value := . }}
{{- if not (kindIs "invalid" $value) }}
{{- $lines = append $lines (printf "%q: %s" $key (include "shale.text" $value)) }}
{{- end }}
{{- end }}
{{- join "\n" $lines }}
{{- end -}}

{{/* The names of the pods' own addresses end in this. */}}
{{- define "shale.domain" -}}
{{ include "shale.headless" . }}.{{ .Release.Namespace }}.svc
{{- end -}}

{{/*
Both nginx controllers refuse bodies over 1 MiB by default and spool them to disk. Other
controllers ignore these annotations. It takes the name of a `service`, and whether that has `tls`.
*/}}
{{- define "shale.ingressAnnotations" -}}
nginx.ingress.kubernetes.io/proxy-body-size: "0"
nginx.ingress.kubernetes.io/proxy-request-buffering: "off"
nginx.ingress.kubernetes.io/proxy-buffering: "off"
nginx.ingress.kubernetes.io/proxy-read-timeout: "300"
nginx.ingress.kubernetes.io/proxy-send-timeout: "300"
nginx.org/client-max-body-size: "0"
nginx.org/proxy-buffering: "False"
nginx.org/proxy-read-timeout: 300s
nginx.org/proxy-send-timeout: 300s
{{- if .tls }}
nginx.ingress.kubernetes.io/backend-protocol: HTTPS
nginx.org/ssl-services: {{ .service | quote }}
{{- end }}
{{- end -}}

{{/*
A Service for clients. It takes the `root` context, the `suffix` of its name, the `values` of the
service, and the `name` and default number of its `port`.
*/}}
{{- define "shale.service" -}}
{{- $values := .values | default dict }}
{{- $type := $values.type | default "ClusterIP" }}
{{- range $field, $value := $values }}
{{- $needsBalancer := hasPrefix "loadBalancer" $field }}
{{- if and $value (ne $type "LoadBalancer") (or $needsBalancer (and (eq $type "ClusterIP") (has $field (list "nodePort" "externalTrafficPolicy")))) }}
{{- $prefix := list $.suffix "service" | compact | join "." }}
{{- fail (printf "cannot use %s.%s with the type %s; set %s.type=%s" $prefix $field $type $prefix (ternary "LoadBalancer" "NodePort" $needsBalancer)) }}
{{- end }}
{{- end -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "shale.name" .root }}{{ with .suffix }}-{{ . }}{{ end }}
  labels:
    {{- include "shale.labelsWith" (list .root $values.labels) | nindent 4 }}
  {{- include "shale.annotations" (list .root $values.annotations) }}
spec:
  type: {{ $type }}
  {{- range $field := list "clusterIP" "externalTrafficPolicy" "loadBalancerClass" "loadBalancerIP" "loadBalancerSourceRanges" }}
  {{- with get $values $field }}
  {{ $field }}: {{ toJson . }}
  {{- end }}
  {{- end }}
  selector:
    {{- include "shale.clientSelector" .root | nindent 4 }}
  ports:
    - name: {{ .name }}
      port: {{ $values.port | default .port }}
      targetPort: {{ .suffix | default .name }}
      {{- with $values.nodePort }}
      nodePort: {{ int . }}
      {{- end }}
{{- end -}}
