{{/*
The pod template of a component (see _helpers.tpl). Server-side apply refuses a variable that is
listed twice, so the result is checked, whichever variables the values have added.
*/}}
{{- define "shale.pod" -}}
{{- $pod := include "shale.uncheckedPod" . }}
{{- $names := list }}
{{- range dig "spec" "containers" (list dict) (fromYaml $pod) | first | dig "env" list }}
{{- if has .name $names }}
{{- fail (printf "cannot use %s in settings or extraEnv: the chart sets that variable; remove it, and see values.yaml for a value that controls it" .name) }}
{{- end }}
{{- $names = append $names .name }}
{{- end }}
{{- $pod }}
{{- end -}}

{{/* Each role gets only the settings it uses. */}}
{{- define "shale.uncheckedPod" -}}
{{- $name := include "shale.name" . }}
{{- $domain := include "shale.domain" . }}
{{- $service := include "shale.headless" . }}
{{- $adminHosts := list $service (print $service "." .Release.Namespace) $domain (include "shale.adminHost" .) | join "," }}
{{- $command := include "shale.command" . }}
{{- $servesClients := has $command (list "server" "gateway") }}
{{- $isMember := ne $command "gateway" }}
{{- $own := include "shale.componentValues" . | fromYaml }}
{{- $settings := deepCopy (.Values.settings | default dict) }}
{{- range $setting, $value := $own.settings }}
{{- $_ := set $settings $setting $value }}
{{- end }}
{{- $drives := eq $command "meta" | ternary 1 (int .Values.drives.count) }}
{{- $kinds := include "shale.driveKinds" . | fromYaml }}
{{- $fastDrives := int $kinds.fast.count }}
{{- $metadataDrives := int $kinds.metadata.count }}
{{- /* `helm upgrade --reuse-values` lacks the defaults that are newer than the release. */}}
{{- $admin := .Values.admin | default dict }}
{{- $encryption := .Values.encryption | default dict }}
{{- $vault := $encryption.vault | default dict }}
{{- if and (or $vault.secretName $vault.roleId $vault.caConfigMap) (not $vault.address) }}
{{- fail "cannot use encryption.vault without encryption.vault.address" }}
{{- end }}
{{- if and $vault.address (not $vault.secretName) }}
{{- fail "cannot use encryption.vault without encryption.vault.secretName" }}
{{- end }}
{{- $webhdfs := and $servesClients .Values.webhdfs | default dict }}
{{- $websites := and $servesClients .Values.websites | default dict }}
{{- $provision := and $servesClients .Values.provision | default dict }}
{{- $tls := and $servesClients .Values.tls.secretName }}
{{- $gcs := and $servesClients (.Values.gcs | default dict).enabled }}
{{- $console := and $servesClients (.Values.console | default dict).enabled }}
{{- $metricsSecret := include "shale.metricsSecret" . }}
{{- $identity := and $servesClients .Values.webIdentity.configMap }}
{{- $claim := and (not .component) .Values.drives.existingClaim }}
{{- $hasVolumes := or $claim $provision.content $encryption.keySecretName $vault.address $tls $admin.tlsSecretName $identity .Values.extraVolumes }}
{{- $stopWait := ternary (dig "waitSeconds" 86400 (.Values.safeStop | default dict)) 0 $isMember | int }}
{{- $variables := keys $settings }}
{{- range .Values.extraEnv }}
{{- if has .name $variables }}
{{- fail (printf "cannot use %s twice: it is in extraEnv and %s; remove one of them" .name (hasKey $settings .name | ternary "in settings" "repeated there")) }}
{{- end }}
{{- $variables = append $variables .name }}
{{- end }}
{{- /* A variable that is given directly would override these values, or be overridden by them. */}}
{{- range list
  (list "SHALE_ROOT_USER" "root.user" (.Values.root).user)
  (list "SHALE_ROOT_PASSWORD" "root.password" (.Values.root).password)
  (list "SHALE_CLUSTER_SECRET" "clusterSecret" .Values.clusterSecret)
  (list "SHALE_METRICS_TOKEN" "the token of admin.metricsSecretName or serviceMonitor" $metricsSecret)
  (list "SHALE_HOLD_UPGRADE" "holdUpgrade" (and $isMember .Values.holdUpgrade))
  (list "SHALE_RACK" "nodeAsRack" (and $isMember (eq (toString .Values.nodeAsRack) "true")))
  (list "SHALE_FAST_DRIVE" "fastDrives.count" $fastDrives)
  (list "SHALE_TLS_CERT" "tls.secretName" $tls)
  (list "SHALE_ADMIN_TLS_CERT" "admin.tlsSecretName" $admin.tlsSecretName)
  (list "SHALE_WEB_IDENTITY_KEYS" "webIdentity.configMap" $identity)
  (list "SHALE_WEB_IDENTITY_ISSUER" "webIdentity.issuer" (and $identity .Values.webIdentity.issuer))
  (list "SHALE_WEB_IDENTITY_DISCOVERY" "webIdentity.issuer" (and $identity .Values.webIdentity.issuer))
  (list "SHALE_KMS_KEY_FILE" "encryption.keySecretName" $encryption.keySecretName)
  (list "SHALE_KMS_VAULT_ADDRESS" "encryption.vault.address" $vault.address)
  (list "SHALE_PROVISION" "provision.content" $provision.content)
  (list "SHALE_TRUSTED_PROXY" "trustedProxies" (and $servesClients .Values.trustedProxies))
  (list "SHALE_DEFAULT_OWNERSHIP" "defaultOwnership" (and $servesClients .Values.defaultOwnership))
  (list "SHALE_CORS_ORIGIN" "corsOrigins" (and $servesClients .Values.corsOrigins))
  (list "SHALE_CONSOLE_ADDRESS" "console.enabled" $console)
  (list "SHALE_GCS_ADDRESS" "gcs.enabled" $gcs)
  (list "SHALE_WEBHDFS_ADDRESS" "webhdfs.enabled" $webhdfs.enabled)
  (list "SHALE_WEBSITE_ADDRESS" "websites.enabled" $websites.enabled)
  (list "SHALE_WEBSITE_DOMAIN" "websites.domain" $websites.domain) }}
{{- if and (last .) (has (first .) $variables) }}
{{- fail (printf "cannot use both %s and %s.%s; remove one of them" (index . 1) (hasKey $settings (first .) | ternary "settings" "extraEnv") (first .)) }}
{{- end }}
{{- end }}
{{- $annotations := merge (include "shale.secretChecksum" . | fromYaml) ($own.podAnnotations | default .Values.podAnnotations | default dict) }}
{{- if $stopWait }}
{{- $_ := set $annotations "shale/if-terminating" "A deleted pod keeps running while the data needs it. Its events, or else `kubectl logs`, give the reason and the remedy." }}
{{- end }}
{{- with include "shale.metricsToken" . }}
{{- $_ := set $annotations "shale/metrics-checksum" (sha256sum .) }}
{{- end -}}
metadata:
  labels:
    {{- include "shale.podLabels" . | nindent 4 }}
  {{- if or $annotations $provision.content }}
  annotations:
    {{- with $annotations }}
    {{- include "shale.texts" . | nindent 4 }}
    {{- end }}
    {{- with $provision.content }}
    # Pods apply the file when they start, so a change must restart them.
    shale/provision-checksum: {{ toJson . | sha256sum | quote }}
    {{- end }}
  {{- end }}
spec:
  automountServiceAccountToken: false
  enableServiceLinks: false
  terminationGracePeriodSeconds: {{ add (int .Values.terminationGracePeriodSeconds) $stopWait }}
  {{- with .Values.serviceAccountName }}
  serviceAccountName: {{ . | quote }}
  {{- end }}
  {{- with .Values.priorityClassName }}
  priorityClassName: {{ . | quote }}
  {{- end }}
  {{- with .Values.image.pullSecrets }}
  imagePullSecrets:
    {{- range . }}
    - name: {{ . | quote }}
    {{- end }}
  {{- end }}
  {{- with $own.nodeSelector | default .Values.nodeSelector }}
  nodeSelector:
    {{- include "shale.texts" . | nindent 4 }}
  {{- end }}
  {{- with $own.tolerations | default .Values.tolerations }}
  tolerations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  securityContext:
    {{- include "shale.podSecurityContext" . | nindent 4 }}
  affinity:
    {{- include "shale.affinity" . | nindent 4 }}
  topologySpreadConstraints:
    {{- $overZones := dict "maxSkew" 1 "topologyKey" .Values.topologyKey "whenUnsatisfiable" "ScheduleAnyway" }}
    {{- $ownPods := dict "labelSelector" (dict "matchLabels" (include "shale.selector" . | fromYaml)) }}
    {{- range .Values.topologySpreadConstraints | default (list $overZones) }}
    - {{ include "shale.overlay" (dict "defaults" (deepCopy $ownPods) "given" .) | indent 6 | trim }}
    {{- end }}
  containers:
    - name: shale
      image: {{ include "shale.image" . | quote }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      args:
        - {{ $command }}
        - --cluster={{ include "shale.members" . }}
        {{- if $isMember }}
        - --cluster-address=$(POD_NAME).{{ $domain }}:9100
        {{- end }}
        {{- if $tls }}
        - --tls-cert=/tls/tls.crt
        - --tls-key=/tls/tls.key
        {{- end }}
        {{- /* The flag adds to a given variable. Prometheus and the controller need these names. */}}
        {{- if has "SHALE_ADMIN_HOST" $variables }}
        - --admin-host={{ $adminHosts }}
        {{- end }}
        {{- if $admin.requireCredentials }}
        - --admin-require-credentials
        {{- end }}
        {{- if $fastDrives }}
        - --fast-drive=/fast/{0...{{ sub $fastDrives 1 }}}/drive
        {{- end }}
        {{- range until $metadataDrives }}
        - --metadata-drive=/metadata/{{ . }}
        {{- end }}
        {{- if $isMember }}
        - /data/{0...{{ sub $drives 1 }}}/drive
        {{- end }}
      env:
        {{- if $isMember }}
        - name: POD_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        {{- /* Variables, because an earlier release would refuse the flags after a rollback. */}}
        {{- if not (has "SHALE_WAIT_IF_REMOVED" $variables) }}
        - name: SHALE_WAIT_IF_REMOVED
          value: "1"
        {{- end }}
        {{- if .Values.holdUpgrade }}
        - name: SHALE_HOLD_UPGRADE
          value: "1"
        {{- end }}
        {{- if not (has "SHALE_ZONE" $variables) }}
        - name: SHALE_ZONE
          valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
        {{- end }}
        {{- $mayShareNode := ne .Values.antiAffinity "hard" }}
        {{- $autoRack := and $mayShareNode (not (has "SHALE_RACK" $variables)) }}
        {{- if eq (toString .Values.nodeAsRack) "auto" | ternary $autoRack .Values.nodeAsRack }}
        - name: SHALE_RACK
          valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
        {{- end }}
        {{- end }}
        {{- if $servesClients }}
        - name: SHALE_ADDRESS
          value: ":9000"
        {{- end }}
        - name: SHALE_ADMIN_ADDRESS
          value: ":9001"
        {{- if not (has "SHALE_ADMIN_HOST" $variables) }}
        - name: SHALE_ADMIN_HOST
          value: {{ $adminHosts }}
        {{- end }}
        - name: SHALE_ROOT_USER
          valueFrom: {secretKeyRef: {name: {{ include "shale.secret" . | quote }}, key: root-user}}
        - name: SHALE_ROOT_PASSWORD
          valueFrom: {secretKeyRef: {name: {{ include "shale.secret" . | quote }}, key: root-password}}
        - name: SHALE_CLUSTER_SECRET
          valueFrom: {secretKeyRef: {name: {{ include "shale.secret" . | quote }}, key: cluster-secret}}
        {{- with $metricsSecret }}
        - name: SHALE_METRICS_TOKEN
          valueFrom: {secretKeyRef: {name: {{ . | quote }}, key: token}}
        {{- end }}
        {{- if $admin.tlsSecretName }}
        # Variables rather than flags, so that `shale admin` in the pod trusts the certificate.
        - name: SHALE_ADMIN_TLS_CERT
          value: /admin-tls/tls.crt
        - name: SHALE_ADMIN_TLS_KEY
          value: /admin-tls/tls.key
        {{- end }}
        {{- if $identity }}
        - name: SHALE_WEB_IDENTITY_KEYS
          value: /identity/keys.json
        {{- if not (or (has "SHALE_WEB_IDENTITY_ISSUER" $variables) (has "SHALE_WEB_IDENTITY_DISCOVERY" $variables)) }}
        - name: SHALE_WEB_IDENTITY_ISSUER
          value: {{ .Values.webIdentity.issuer | default "https://kubernetes.default.svc.cluster.local" | quote }}
        {{- end }}
        {{- end }}
        {{- if $encryption.keySecretName }}
        - name: SHALE_KMS_KEY_FILE
          value: /kms/master.key
        {{- end }}
        {{- if $vault.address }}
        - name: SHALE_KMS_VAULT_ADDRESS
          value: {{ $vault.address | quote }}
        {{- if $vault.roleId }}
        - name: SHALE_KMS_VAULT_ROLE_ID
          value: {{ $vault.roleId | quote }}
        - name: SHALE_KMS_VAULT_SECRET_ID_FILE
          value: /vault/secret-id
        {{- else }}
        - name: SHALE_KMS_VAULT_TOKEN_PATH
          value: /vault/token
        {{- end }}
        {{- if $vault.caConfigMap }}
        - name: SHALE_KMS_VAULT_CA
          value: /vault-ca/ca.crt
        {{- end }}
        {{- end }}
        {{- if $provision.content }}
        - name: SHALE_PROVISION
          value: /provision/provision.json
        {{- end }}
        {{- with and $servesClients .Values.trustedProxies }}
        - name: SHALE_TRUSTED_PROXY
          value: {{ join "," . | quote }}
        {{- end }}
        {{- with and $servesClients .Values.defaultOwnership }}
        - name: SHALE_DEFAULT_OWNERSHIP
          value: {{ . }}
        {{- end }}
        {{- if $console }}
        - name: SHALE_CONSOLE_ADDRESS
          value: ":9090"
        {{- end }}
        {{- if $gcs }}
        - name: SHALE_GCS_ADDRESS
          value: ":9004"
        {{- end }}
        {{- with and $servesClients .Values.corsOrigins }}
        - name: SHALE_CORS_ORIGIN
          value: {{ join "," . | quote }}
        {{- end }}
        {{- if $webhdfs.enabled }}
        - name: SHALE_WEBHDFS_ADDRESS
          value: ":9870"
        {{- end }}
        {{- if $websites.enabled }}
        - name: SHALE_WEBSITE_ADDRESS
          value: ":9002"
        {{- end }}
        {{- with $websites.domain }}
        - name: SHALE_WEBSITE_DOMAIN
          value: {{ . | quote }}
        {{- end }}
        {{- range $setting, $value := $settings }}
        - name: {{ $setting }}
          value: {{ include "shale.text" $value }}
        {{- end }}
        {{- with .Values.extraEnv }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with .Values.extraEnvFrom }}
      envFrom:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      ports:
        {{- if $servesClients }}
        - {name: s3, containerPort: 9000}
        {{- end }}
        {{- if $gcs }}
        - {name: gcs, containerPort: 9004}
        {{- end }}
        - {name: admin, containerPort: 9001}
        {{- if $console }}
        - {name: console, containerPort: 9090}
        {{- end }}
        {{- if $webhdfs.enabled }}
        - {name: webhdfs, containerPort: 9870}
        {{- end }}
        {{- if $websites.enabled }}
        - {name: websites, containerPort: 9002}
        {{- end }}
        {{- if $isMember }}
        - {name: hosts, containerPort: 9100}
        {{- end }}
      {{- /* Images before 0.14 lack `hosts post-start`. */}}
      {{- if and $isMember (not (regexMatch `^0\.([0-9]|1[0-3])\.` (.Values.image.tag | default ""))) }}
      # The kubelet reports 25 warnings about a pod, and then one every five minutes. A start would use
      # them up in failed readiness probes. This probe fails once a minute at most, and says why.
      startupProbe:
        exec: {command: [shale, admin, hosts, post-start, --timeout=60]}
        periodSeconds: 1
        timeoutSeconds: 120
        failureThreshold: 1000000
        terminationGracePeriodSeconds: {{ int .Values.terminationGracePeriodSeconds }}
      {{- end }}
      # A pod that is waiting for other pods counts as live: a restart would not help.
      livenessProbe:
        httpGet: {path: /health/live, port: admin{{ if $admin.tlsSecretName }}, scheme: HTTPS{{ end }}}
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 6
        {{- if $stopWait }}
        terminationGracePeriodSeconds: {{ int .Values.terminationGracePeriodSeconds }}
      # While the data needs some pod, one that it does not need fails this probe, which blocks evictions.
        {{- end }}
      readinessProbe:
        httpGet: {path: {{ if $stopWait }}"/health/ready?budget=true"{{ else }}/health/ready{{ end }}, port: admin{{ if $admin.tlsSecretName }}, scheme: HTTPS{{ end }}}
        periodSeconds: 1
        timeoutSeconds: 3
        failureThreshold: 3
      {{- if $stopWait }}
      # A rolling update ignores the disruption budget, so a pod keeps running while the data needs it.
      lifecycle:
        preStop:
          exec: {command: [shale, admin, hosts, pre-stop, --timeout={{ $stopWait }}]}
      {{- else if semverCompare ">=1.30-0" .Capabilities.KubeVersion.Version }}
      # Let the pod be removed from the service endpoints before it shuts down.
      lifecycle:
        preStop:
          sleep: {seconds: 3}
      {{- end }}
      resources:
        {{- $own.resources | default .Values.resources | toYaml | nindent 8 }}
      securityContext:
        {{- $restricted := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) }}
        {{- include "shale.overlay" (dict "defaults" $restricted "given" .Values.containerSecurityContext) | nindent 8 }}
      {{- if or $isMember $hasVolumes .Values.extraVolumeMounts }}
      volumeMounts:
      {{- end }}
        {{- range $drive := until (ternary $drives 0 $isMember) }}
        - {name: drive-{{ $drive }}, mountPath: /data/{{ $drive }}}
        {{- end }}
        {{- range until $fastDrives }}
        - {name: fast-{{ . }}, mountPath: /fast/{{ . }}}
        {{- end }}
        {{- range until $metadataDrives }}
        - {name: metadata-{{ . }}, mountPath: /metadata/{{ . }}}
        {{- end }}
        {{- if $tls }}
        - {name: tls, mountPath: /tls, readOnly: true}
        {{- end }}
        {{- if $encryption.keySecretName }}
        - {name: kms, mountPath: /kms, readOnly: true}
        {{- end }}
        {{- if $vault.secretName }}
        - {name: vault, mountPath: /vault, readOnly: true}
        {{- end }}
        {{- if $vault.caConfigMap }}
        - {name: vault-ca, mountPath: /vault-ca, readOnly: true}
        {{- end }}
        {{- if $admin.tlsSecretName }}
        - {name: admin-tls, mountPath: /admin-tls, readOnly: true}
        {{- end }}
        {{- if $identity }}
        - {name: identity, mountPath: /identity, readOnly: true}
        {{- end }}
        {{- if $provision.content }}
        - {name: provision, mountPath: /provision, readOnly: true}
        {{- end }}
        {{- if $provision.secretName }}
        - {name: provision-secrets, mountPath: /secrets, readOnly: true}
        {{- end }}
        {{- with .Values.extraVolumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  {{- if $hasVolumes }}
  volumes:
    {{- with $claim }}
    - name: drive-0
      persistentVolumeClaim: {claimName: {{ . | quote }}}
    {{- end }}
    {{- with .Values.extraVolumes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    {{- if $provision.content }}
    - name: provision
      secret: {secretName: {{ $name }}-provision, defaultMode: 0440}
    {{- end }}
    {{- with $provision.secretName }}
    - name: provision-secrets
      secret: {secretName: {{ . | quote }}, defaultMode: 0440}
    {{- end }}
    {{- if $tls }}
    - name: tls
      secret: {secretName: {{ $tls | quote }}, defaultMode: 0440}
    {{- end }}
    {{- with $encryption.keySecretName }}
    - name: kms
      secret: {secretName: {{ . | quote }}, defaultMode: 0440}
    {{- end }}
    {{- with $vault.secretName }}
    - name: vault
      secret: {secretName: {{ . | quote }}, defaultMode: 0440}
    {{- end }}
    {{- with $vault.caConfigMap }}
    - name: vault-ca
      configMap: {name: {{ . | quote }}}
    {{- end }}
    {{- with $admin.tlsSecretName }}
    - name: admin-tls
      secret: {secretName: {{ . | quote }}, defaultMode: 0440}
    {{- end }}
    {{- if $identity }}
    - name: identity
      configMap: {name: {{ $identity | quote }}}
    {{- end }}
  {{- end }}
{{- end -}}
