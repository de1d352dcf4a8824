{{/* Volume claims are named after their StatefulSet, so one with another name would start empty. */}}
{{- define "shale.checkName" -}}
{{- $name := include "shale.name" . }}
{{- $selector := include "shale.selector" (omit . "component") | fromYaml }}
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
{{- if and (deepEqual .spec.selector.matchLabels $selector) (ne .metadata.name $name) }}
{{- fail (printf "cannot rename %s to %s: the new pods would get empty volumes; keep the name with --set fullnameOverride=%s" .metadata.name $name .metadata.name) }}
{{- end }}
{{- end }}
{{- end -}}

{{/*
Refuses a change of a StatefulSet that would harm the cluster, and returns the UIDs of the volume
claims that belong to removed hosts, separated by commas. It needs access to the Kubernetes cluster:
`helm template` sees no running release, and so checks nothing.
*/}}
{{- define "shale.checkScaling" -}}
{{- $name := include "shale.workload" . }}
{{- $namespace := .Release.Namespace }}
{{- $wanted := include "shale.replicas" . | int }}
{{- $value := .component | default "" | eq "meta" | ternary "meta.replicas" "replicas" }}
{{- $running := lookup "apps/v1" "StatefulSet" $namespace $name }}
{{- if $running }}
{{- $args := (index $running.spec.template.spec.containers 0).args }}
{{- if ne (first $args) (include "shale.command" .) }}
{{- fail (printf "cannot change meta.enabled of a running release: the pods of %s run `shale %s`, and the metadata would not move; install a new release and copy the data with `shale import`" $name (first $args)) }}
{{- end }}
{{- /* `kubectl scale` changes only spec.replicas. Pods that it adds join without being in the host
list, and pods that it drops remain members. */}}
{{- $list := join " " $args | regexFind (printf "[=,]%s-[{]0[.]{3}[0-9]+" (regexQuoteMeta $name)) }}
{{- $listed := regexFind "[0-9]+$" $list | atoi | add1 | int }}
{{- $hosts := max $listed $running.spec.replicas | int }}
{{- $removed := get ($running.metadata.annotations | default dict) "shale/removed-claims" | splitList "," | compact }}

{{- /* A server exits with status 3 when it learns that its host is removed. */}}
{{- $members := list }}
{{- range $ordinal := untilStep $wanted $hosts 1 }}
{{- $pod := printf "%s-%d" $name $ordinal }}
{{- $status := dig "status" "containerStatuses" (list dict) (lookup "v1" "Pod" $namespace $pod) | first }}
{{- $codes := list (dig "state" "terminated" "exitCode" 0 $status | int) (dig "lastState" "terminated" "exitCode" 0 $status | int) }}
{{- /* A pod that is ready again has rejoined with emptied volumes. */}}
{{- if or (not (has 3 $codes)) $status.ready }}
{{- $members = append $members $pod }}
{{- end }}
{{- end }}
{{- /* The generation changes with the upgrade, so --reuse-values cannot repeat a confirmation. */}}
{{- $generation := int $running.metadata.generation }}
{{- if and $members (ne (int .Values.confirmScaleDown) $generation) }}
{{- fail (printf "cannot reduce %s from %d to %d: the pods would take data with them; keep them with --set %s=%d, or first run\n\n  kubectl -n %s exec %s-0 -- shale admin hosts remove %s --wait\n\nThat keeps the parity, which can halve the usable space; --dry-run shows the result, and --allow-lower-parity avoids it. If the removal has succeeded for a pod that cannot start, or the pod never joined, add --set confirmScaleDown=%d" $value $hosts $wanted $value $hosts $namespace $name (join " " $members) $generation) }}
{{- end }}

{{- $leftover := list }}
{{- range $ordinal := concat (untilStep $wanted $hosts 1) (untilStep $listed $wanted 1) }}
{{- range $template := $running.spec.volumeClaimTemplates }}
{{- $claim := lookup "v1" "PersistentVolumeClaim" $namespace (printf "%s-%s-%d" $template.metadata.name $name $ordinal) }}
{{- if and $claim (ge $ordinal $wanted) }}
{{- $removed = append $removed $claim.metadata.uid }}
{{- else if and $claim (has $claim.metadata.uid $removed) }}
{{- $leftover = append $leftover $claim.metadata.name }}
{{- end }}
{{- end }}
{{- end }}
{{- if $leftover }}
{{- fail (printf "cannot raise %s from %d to %d: the new pods would get the volumes of removed hosts, which hold no current data; first run\n\n  kubectl -n %s delete pvc %s\n" $value $listed $wanted $namespace (join " " $leftover)) }}
{{- end }}
{{- /* Keep the annotation bounded: a cluster has at most 3072 drives. */}}
{{- $removed = uniq $removed }}
{{- slice $removed (max 0 (sub (len $removed) 3072)) | join "," }}
{{- end }}
{{- end -}}

{{/*
How the number of gateways is set: `replicas` for the Deployment, and `hasAutoscaler`. Either can be absent.

A manifest should hold no number while an autoscaler runs. A rollback applies the manifest again, and
the old number then replaces the autoscaler's, or with server-side apply conflicts with it. However,
Kubernetes resets a number that a manifest drops to 1, unless it is applied on the server and another
field manager owns it too. Therefore:

- When autoscaling is turned on, manifests repeat the current number until the autoscaler owns it.
- When it is turned off after that, the autoscaler stays, with gateways.replicas as both of its limits.
  A number would conflict with the autoscaler's, or be dropped by a rollback.
*/}}
{{- define "shale.gatewayScaling" -}}
{{- $name := include "shale.workload" . }}
{{- $running := lookup "apps/v1" "Deployment" .Release.Namespace $name }}
{{- $isServerSide := false }}
{{- $hasOtherOwner := false }}
{{- range dig "metadata" "managedFields" list $running }}
{{- /* Helm is known by its label, because programs that embed it, such as Flux, have other names. */}}
{{- if dig "fieldsV1" "f:metadata" "f:labels" dict . | keys | has "f:helm.sh/chart" }}
{{- $isServerSide = or $isServerSide (eq .operation "Apply") }}
{{- else if dig "fieldsV1" "f:spec" dict . | keys | has "f:replicas" }}
{{- $hasOtherOwner = true }}
{{- end }}
{{- end }}
{{- $isHandedOver := or (and $isServerSide $hasOtherOwner) (dig "metadata" "annotations" "shale/scaled-by" "" $running) }}
{{- if dig "autoscaling" "enabled" false .Values.gateways }}
hasAutoscaler: true
{{- if and $running (not $isHandedOver) }}
replicas: {{ int $running.spec.replicas }}
{{- end }}
{{- else if and $isHandedOver (lookup "autoscaling/v2" "HorizontalPodAutoscaler" .Release.Namespace $name | dig "metadata" "labels" "helm.sh/chart" "") }}
hasAutoscaler: true
{{- else }}
replicas: {{ include "shale.replicas" . }}
{{- end }}
{{- end -}}
