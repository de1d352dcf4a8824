{{- $name := include "shale.name" . }}
{{- $domain := include "shale.domain" . }}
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
{{- $websites := .Values.websites | default dict }}
{{- $provision := .Values.provision | default dict }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels:
    {{- include "shale.labels" . | nindent 4 }}
  {{- with include "shale.checkScaling" . | trim }}
  annotations:
    shale/removed-claims: {{ . | quote }}
  {{- end }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-hosts
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "shale.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "shale.labels" . | nindent 8 }}
      {{- if or .Values.podAnnotations $provision.content }}
      annotations:
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        {{- with $provision.content }}
        # Pods apply the file when they start, so a change must restart them.
        shale/provision-checksum: {{ toJson . | sha256sum | quote }}
        {{- end }}
      {{- end }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ . }}
        {{- end }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "hard" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  {{- include "shale.selector" . | nindent 18 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    {{- include "shale.selector" . | nindent 20 }}
          {{- end }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: {{ .Values.topologyKey }}
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "shale.selector" . | nindent 14 }}
      containers:
        - name: shale
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - server
            - --cluster={{ $name }}-{0...{{ sub .Values.replicas 1 }}}.{{ $domain }}:9100
            - --cluster-address=$(POD_NAME).{{ $domain }}:9100
            {{- if .Values.tls.secretName }}
            - --tls-cert=/tls/tls.crt
            - --tls-key=/tls/tls.key
            {{- end }}
            {{- if $admin.requireCredentials }}
            - --admin-require-credentials
            {{- end }}
            - /data/{0...{{ sub .Values.drives.count 1 }}}/drive
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            {{- if not (hasKey (.Values.settings | default dict) "SHALE_ZONE") }}
            - name: SHALE_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            {{- end }}
            {{- if .Values.nodeAsRack }}
            {{- if hasKey (.Values.settings | default dict) "SHALE_RACK" }}
            {{- fail "cannot use both nodeAsRack and settings.SHALE_RACK; remove one of them" }}
            {{- end }}
            - name: SHALE_RACK
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            {{- end }}
            - name: SHALE_ADDRESS
              value: ":9000"
            - name: SHALE_ADMIN_ADDRESS
              value: ":9001"
            - name: SHALE_ADMIN_HOST
              value: {{ $name }}-hosts,{{ $name }}-hosts.{{ .Release.Namespace }},{{ $domain }}
            - name: SHALE_ROOT_USER
              valueFrom: {secretKeyRef: {name: {{ include "shale.secret" . }}, key: root-user}}
            - name: SHALE_ROOT_PASSWORD
              valueFrom: {secretKeyRef: {name: {{ include "shale.secret" . }}, key: root-password}}
            - name: SHALE_CLUSTER_SECRET
              valueFrom: {secretKeyRef: {name: {{ include "shale.secret" . }}, key: cluster-secret}}
            {{- if $admin.tlsSecretName }}
            # Variables rather than flags, so that `shale admin` in the pod trusts the certificate.
            - name: SHALE_ADMIN_TLS_CERT
              value: /admin-tls/tls.crt
            - name: SHALE_ADMIN_TLS_KEY
              value: /admin-tls/tls.key
            {{- end }}
            {{- if .Values.webIdentity.configMap }}
            - name: SHALE_WEB_IDENTITY_KEYS
              value: /identity/keys.json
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
            {{- with .Values.trustedProxies }}
            - name: SHALE_TRUSTED_PROXY
              value: {{ join "," . | quote }}
            {{- end }}
            {{- with .Values.defaultOwnership }}
            - name: SHALE_DEFAULT_OWNERSHIP
              value: {{ . }}
            {{- end }}
            {{- with .Values.corsOrigins }}
            - name: SHALE_CORS_ORIGIN
              value: {{ join "," . | quote }}
            {{- end }}
            {{- if $websites.enabled }}
            - name: SHALE_WEBSITE_ADDRESS
              value: ":9002"
            {{- end }}
            {{- with $websites.domain }}
            - name: SHALE_WEBSITE_DOMAIN
              value: {{ . | quote }}
            {{- end }}
            {{- range $setting, $value := .Values.settings }}
            - name: {{ $setting }}
              value: {{ $value | quote }}
            {{- end }}
          ports:
            - {name: s3, containerPort: 9000}
            - {name: admin, containerPort: 9001}
            {{- if $websites.enabled }}
            - {name: websites, containerPort: 9002}
            {{- end }}
            - {name: hosts, containerPort: 9100}
          # A pod that is waiting for other pods counts as live: a restart would not help.
          livenessProbe:
            httpGet: {path: /health/live, port: admin{{ if $admin.tlsSecretName }}, scheme: HTTPS{{ end }}}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /health/ready, port: admin{{ if $admin.tlsSecretName }}, scheme: HTTPS{{ end }}}
            periodSeconds: 1
            timeoutSeconds: 3
            failureThreshold: 3
          {{- if semverCompare ">=1.30-0" .Capabilities.KubeVersion.Version }}
          # Let the pod be removed from the service endpoints before it shuts down.
          lifecycle:
            preStop:
              sleep: {seconds: 3}
          {{- end }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            {{- range $drive := until (int .Values.drives.count) }}
            - {name: drive-{{ $drive }}, mountPath: /data/{{ $drive }}}
            {{- end }}
            {{- if .Values.tls.secretName }}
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
            {{- if .Values.webIdentity.configMap }}
            - {name: identity, mountPath: /identity, readOnly: true}
            {{- end }}
            {{- if $provision.content }}
            - {name: provision, mountPath: /provision, readOnly: true}
            {{- end }}
            {{- if $provision.secretName }}
            - {name: provision-secrets, mountPath: /secrets, readOnly: true}
            {{- end }}
      {{- if or $provision.content $encryption.keySecretName $vault.address .Values.tls.secretName $admin.tlsSecretName .Values.webIdentity.configMap }}
      volumes:
        {{- if $provision.content }}
        - name: provision
          secret: {secretName: {{ $name }}-provision, defaultMode: 0440}
        {{- end }}
        {{- with $provision.secretName }}
        - name: provision-secrets
          secret: {secretName: {{ . }}, defaultMode: 0440}
        {{- end }}
        {{- if .Values.tls.secretName }}
        - name: tls
          secret: {secretName: {{ .Values.tls.secretName }}, defaultMode: 0440}
        {{- end }}
        {{- with $encryption.keySecretName }}
        - name: kms
          secret: {secretName: {{ . }}, defaultMode: 0440}
        {{- end }}
        {{- with $vault.secretName }}
        - name: vault
          secret: {secretName: {{ . }}, defaultMode: 0440}
        {{- end }}
        {{- with $vault.caConfigMap }}
        - name: vault-ca
          configMap: {name: {{ . }}}
        {{- end }}
        {{- with $admin.tlsSecretName }}
        - name: admin-tls
          secret: {secretName: {{ . }}, defaultMode: 0440}
        {{- end }}
        {{- if .Values.webIdentity.configMap }}
        - name: identity
          configMap: {name: {{ .Values.webIdentity.configMap }}}
        {{- end }}
      {{- end }}
  volumeClaimTemplates:
    {{- range $drive := until (int .Values.drives.count) }}
    - metadata:
        name: drive-{{ $drive }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $.Values.drives.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests: {storage: {{ $.Values.drives.size }}}
    {{- end }}
