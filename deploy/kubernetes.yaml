# A four-pod cluster for plain kubectl, generated from the chart in deploy/helm/shale. Create the Secret first:
#   kubectl create secret generic shale --from-literal=root-user=operator \
#       --from-literal=root-password=$(openssl rand -hex 20) --from-literal=cluster-secret=$(openssl rand -hex 32)
---
# Source: shale/templates/policies.yaml
# Only Shale pods can reach the cluster port.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: shale
  labels:
    app.kubernetes.io/name: shale
    app.kubernetes.io/instance: "shale"
    app.kubernetes.io/version: "0.15.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: shale-0.15.0
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: shale
      app.kubernetes.io/instance: "shale"
  policyTypes: [Ingress]
  ingress:
    - ports:
        - {port: s3}
        - {port: admin}
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: shale
              app.kubernetes.io/instance: "shale"
      ports:
        - {port: hosts}
---
# Source: shale/templates/policies.yaml
# Nodes are drained one at a time. One or two pods cannot stay available, and must not block a drain.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: shale
  labels:
    app.kubernetes.io/name: shale
    app.kubernetes.io/instance: "shale"
    app.kubernetes.io/version: "0.15.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: shale-0.15.0
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: shale
      app.kubernetes.io/instance: "shale"
---
# Source: shale/templates/services.yaml
# The client service, which routes to ready pods.
apiVersion: v1
kind: Service
metadata:
  name: shale
  labels:
    app.kubernetes.io/name: shale
    app.kubernetes.io/instance: "shale"
    app.kubernetes.io/version: "0.15.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: shale-0.15.0
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: shale
    app.kubernetes.io/instance: "shale"
  ports:
    - name: s3
      port: 9000
      targetPort: s3
---
# Source: shale/templates/services.yaml
# The headless service, through which pods find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: shale-hosts
  labels:
    app.kubernetes.io/name: shale
    app.kubernetes.io/instance: "shale"
    app.kubernetes.io/version: "0.15.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: shale-0.15.0
    "app.kubernetes.io/component": "hosts"
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: shale
    app.kubernetes.io/instance: "shale"
  ports:
    - name: s3
      port: 9000
      targetPort: s3
    - name: admin
      port: 9001
      targetPort: admin
    - name: hosts
      port: 9100
      targetPort: hosts

---
# Source: shale/templates/statefulset.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: shale
  labels:
    app.kubernetes.io/name: shale
    app.kubernetes.io/instance: "shale"
    app.kubernetes.io/version: "0.15.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: shale-0.15.0
spec:
  replicas: 4
  serviceName: shale-hosts
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app.kubernetes.io/name: shale
      app.kubernetes.io/instance: "shale"
  template:
    metadata:
      labels:
        app.kubernetes.io/name: shale
        app.kubernetes.io/instance: "shale"
        app.kubernetes.io/version: "0.15.0"
        app.kubernetes.io/managed-by: Helm
        helm.sh/chart: shale-0.15.0
      annotations:
        "shale/if-terminating": "A deleted pod keeps running while the data needs it. Its events, or else `kubectl logs`, give the reason and the remedy."
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 86460
      securityContext:
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/instance: shale
                  app.kubernetes.io/name: shale
              topologyKey: kubernetes.io/hostname
            weight: 100
      topologySpreadConstraints:
        - labelSelector:
            matchLabels:
              app.kubernetes.io/instance: shale
              app.kubernetes.io/name: shale
          maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
      containers:
        - name: shale
          image: "shale:0.15.0"
          imagePullPolicy: IfNotPresent
          args:
            - server
            - --cluster=shale-{0...3}.shale-hosts.default.svc:9100
            - --cluster-address=$(POD_NAME).shale-hosts.default.svc:9100
            - /data/{0...0}/drive
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: SHALE_WAIT_IF_REMOVED
              value: "1"
            - name: SHALE_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            - name: SHALE_RACK
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - name: SHALE_ADDRESS
              value: ":9000"
            - name: SHALE_ADMIN_ADDRESS
              value: ":9001"
            - name: SHALE_ADMIN_HOST
              value: shale-hosts,shale-hosts.default,shale-hosts.default.svc,shale-admin.default.svc
            - name: SHALE_ROOT_USER
              valueFrom: {secretKeyRef: {name: "shale", key: root-user}}
            - name: SHALE_ROOT_PASSWORD
              valueFrom: {secretKeyRef: {name: "shale", key: root-password}}
            - name: SHALE_CLUSTER_SECRET
              valueFrom: {secretKeyRef: {name: "shale", key: cluster-secret}}
          ports:
            - {name: s3, containerPort: 9000}
            - {name: admin, containerPort: 9001}
            - {name: hosts, containerPort: 9100}
          # The kubelet reports 25 warnings about a pod, and then one every five minutes. A start would use
          # them up in failed readiness probes. This probe fails once a minute at most, and says why.
          startupProbe:
            exec: {command: [shale, admin, hosts, post-start, --timeout=60]}
            periodSeconds: 1
            timeoutSeconds: 120
            failureThreshold: 1000000
            terminationGracePeriodSeconds: 60
          # A pod that is waiting for other pods counts as live: a restart would not help.
          livenessProbe:
            httpGet: {path: /health/live, port: admin}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 60
          # While the data needs some pod, one that it does not need fails this probe, which blocks evictions.
          readinessProbe:
            httpGet: {path: "/health/ready?budget=true", port: admin}
            periodSeconds: 1
            timeoutSeconds: 3
            failureThreshold: 3
          # A rolling update ignores the disruption budget, so a pod keeps running while the data needs it.
          lifecycle:
            preStop:
              exec: {command: [shale, admin, hosts, pre-stop, --timeout=86400]}
          resources:
            limits:
              memory: 4Gi
            requests:
              cpu: 500m
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - {name: drive-0, mountPath: /data/0}
  volumeClaimTemplates:
    - metadata:
        name: drive-0
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 100Gi}
