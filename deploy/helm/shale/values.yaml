# 1 to 128; three or four pods tolerate one failure, five or more two. Before you reduce it, remove
# the last pods with `shale admin hosts remove`.
replicas: 4

# Only for removed pods that cannot start: the number that `helm upgrade` gives when it refuses.
confirmScaleDown: 0

# Objects are named RELEASE-shale. nameOverride replaces "shale", and fullnameOverride the whole name.
# The name cannot be changed once the release is installed.
nameOverride: ""
fullnameOverride: ""

# For every object of the chart. Pods get the labels too; the volume claims that they create do not.
commonLabels: {}
commonAnnotations: {}

image:
  repository: shale
  tag: "" # default: the chart's appVersion
  digest: "" # sha256:...; it takes precedence over the tag
  pullPolicy: IfNotPresent
  pullSecrets: []

# Persistent volumes per pod. With several on different disks, a pod survives the loss of one.
# To raise count or size, run `helm upgrade` and follow its instructions.
drives:
  count: 1
  size: 100Gi
  storageClass: "" # default: the cluster's default class
  # A PersistentVolumeClaim to use instead of a new one of that size and class, for one pod with one drive.
  existingClaim: ""

# Further volumes per pod, on SSDs, for the storage classes that ask for fast drives
# (docs/operate/drives.md#fast-drives). They can be added and grown like `drives`, but not removed.
fastDrives:
  count: 0
  size: 100Gi
  storageClass: "" # default: the cluster's default class

# Further volumes per pod, on SSDs, for the metadata and the indexes of the drives above
# (docs/operate/metadata-drives.md). Use 1 with three or more pods, and otherwise 2 or 3.
metadataDrives:
  count: 0
  size: 20Gi
  storageClass: "" # default: the cluster's default class

# Stateless pods that serve S3 in place of the pods above. Unless they are set here, resources,
# podAnnotations, nodeSelector, tolerations and affinity.nodeAffinity are those at the end of this file.
gateways:
  enabled: false
  replicas: 2 # without autoscaling; at most 200
  # Route the S3 and website services to the gateways. When you add gateways to a release that is
  # in use, set it to false until they are ready.
  takeTraffic: true
  autoscaling:
    enabled: false # requires the metrics server
    minReplicas: 2
    maxReplicas: 10
    targetCPUUtilization: 70 # percent of the requested processor time
  settings: {} # added to `settings`
  resources: {}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}

# Pods of their own for the metadata; the `replicas` pods then store only shards. It requires
# gateways, and cannot be changed once the release is installed. Defaults are as for gateways.
meta:
  enabled: false
  replicas: 3 # three tolerate one failure, five two
  size: 20Gi # of each pod's volume, which holds all metadata and the objects stored in it
  storageClass: "" # default: drives.storageClass
  settings: {}
  resources: {}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}

# `helm install` generates the secrets that are not set here, once. `helm template` and Argo CD
# cannot see what was generated before, so they need existingSecret or all three values.
root: # a change restarts the pods, and interrupts clients that use root's key
  user: ""
  password: ""
clusterSecret: "" # 32 to 256 characters; it cannot be changed while pods run

# A Secret with the keys root-user, root-password and cluster-secret, instead of the values above.
existingSecret: ""

# Buckets, users, keys and policies that every pod that serves S3 applies before it becomes ready.
provision:
  content: {} # a provisioning file, such as {buckets: [uploads]}; see docs/use/provisioning.md
  # A Secret whose keys the content can name as {file: /secrets/KEY}.
  secretName: ""
  # Validate the content in a Job before an installation or upgrade changes anything.
  check: true

# Lets applications declare Bucket and BucketAccess resources in their own namespaces
# (docs/use/kubernetes-buckets.md). Installing it needs cluster-wide rights.
controller:
  enabled: false
  replicas: 1
  installCRDs: true # false if another release has installed them
  aggregateRoles: true # whoever can edit a namespace can declare buckets in it
  className: default # of the resources to serve; each release in a cluster needs its own
  namespaces: [] # to serve, which must exist; default: all, with access to every Secret
  endpoint: "" # for the Secrets; default: the S3 service of this release
  bucketQuota: "" # of each new bucket, such as 100Gi
  namespaceLimit: 100 # buckets, and keys, per namespace
  resources: {} # default: requests of 10m and 32Mi, and a limit of 512Mi
  # Default: those at the end of this file.
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}

# Keep the data's format when the image is upgraded, so that `helm rollback` works, until you run
# `shale admin upgrade finalize`.
holdUpgrade: false

# Additional options for all pods as environment variables, such as SHALE_REGION: eu-west-1
settings: {}

# Addresses or CIDR ranges of the proxies or ingress controllers whose forwarding headers identify
# the client. Any pod in a listed range can claim any address, so keep the ranges narrow.
trustedProxies: []

tls:
  # A Secret of type kubernetes.io/tls that enables HTTPS for S3. Renewals need no restart.
  secretName: ""

# The master key of encryption at rest (docs/operate/keys.md). Without one, a generated key on the drives is
# used. Other --kms flags go into `settings`.
encryption:
  # A Secret with the key file as master.key. Changes need no restart.
  keySecretName: ""
  vault:
    address: ""
    # A Secret with `token`, or with `secret-id` if roleId is set.
    secretName: ""
    roleId: ""
    # A ConfigMap with the CA certificates of Vault as ca.crt.
    caConfigMap: ""

# The admin port, 9001, which serves health, metrics and `shale admin`.
admin:
  # A Secret of type kubernetes.io/tls. For the ServiceMonitor it needs a ca.crt, and a certificate
  # for RELEASE-shale-hosts.NAMESPACE.svc. For the controller it needs a ca.crt, and a certificate
  # for RELEASE-shale-admin.NAMESPACE.svc.
  tlsSecretName: ""
  # Require credentials for status and metrics too. The status is then unavailable while the
  # metadata has no quorum.
  requireCredentials: false
  # A Secret whose key `token` is a bearer token of 32 to 256 characters that can only read metrics.
  # Default: RELEASE-shale-metrics, which the chart creates if the ServiceMonitor needs a token.
  metricsSecretName: ""

webIdentity:
  # A ConfigMap whose keys.json holds the JWKS of the cluster's service account issuer. It lets
  # client pods authenticate with their service account tokens instead of secret keys.
  configMap: ""
  # The `iss` claim of those tokens. Default: https://kubernetes.default.svc.cluster.local.
  issuer: ""

# The S3 service. The services of the console, WebHDFS, GCS and websites take the same values.
service:
  type: ClusterIP
  port: 9000
  nodePort: 0 # default: Kubernetes chooses one
  labels: {}
  annotations: {}
  # As in a service's spec.
  clusterIP: ""
  externalTrafficPolicy: ""
  loadBalancerClass: ""
  loadBalancerIP: ""
  loadBalancerSourceRanges: []

ingress:
  enabled: false
  className: ""
  host: s3.example.org # or a wildcard, such as "*.s3.example.org"
  # Merged over the chart's annotations, which make the nginx controllers stream bodies of any size.
  annotations: {}
  tls: [] # - {hosts: [s3.example.org], secretName: s3-tls}

# A route of the Gateway API, instead of or besides the Ingress.
httpRoute:
  enabled: false
  parentRefs: [] # - {name: public, namespace: gateways}
  hostnames: [] # - s3.example.org
  annotations: {}
  timeout: 0s # of a whole request; 0s: none; "": the Gateway's default

# The web console on a listener of its own, behind the service RELEASE-shale-console. It uses HTTPS
# if admin.tlsSecretName is set. Otherwise the console is at /console/ on the admin port.
console:
  enabled: false
  service: {type: ClusterIP, port: 9090, annotations: {}}
  ingress:
    enabled: false
    className: ""
    host: "" # such as console.example.org
    annotations: {}
    tls: []
  httpRoute: {enabled: false} # as above

# Object ownership of new buckets. ObjectWriter allows ACLs such as public-read.
defaultOwnership: "" # default: BucketOwnerEnforced

# Origins whose pages can call buckets that have no CORS rules, such as https://app.example.org.
corsOrigins: []

# WebHDFS for Hadoop and Spark, behind the service RELEASE-shale-webhdfs. It needs tls.secretName,
# whose certificate must name that service too, or a proxy in trustedProxies.
webhdfs:
  enabled: false
  service: {type: ClusterIP, port: 9870, annotations: {}}

# The Google Cloud Storage API (docs/use/google-cloud.md), behind the service RELEASE-shale-gcs. It needs
# tls.secretName or trustedProxies.
gcs:
  enabled: false
  service: {type: ClusterIP, port: 9004, annotations: {}}

# Static websites, over plain HTTP on port 9002 and behind the service RELEASE-shale-websites.
websites:
  enabled: false
  domain: "" # serves each bucket as BUCKET.DOMAIN
  service: {type: ClusterIP, port: 80, annotations: {}}
  ingress:
    enabled: false # routes *.DOMAIN and the hosts below
    className: ""
    hosts: [] # custom host names; each is served from the bucket of the same name
    annotations: {}
    tls: [] # - {hosts: ["*.sites.example.org"], secretName: sites-tls}
  httpRoute: {enabled: false} # as above

resources:
  requests: {cpu: 500m, memory: 1Gi}
  limits: {memory: 4Gi}

networkPolicy:
  enabled: true

serviceMonitor:
  enabled: false # requires the Prometheus Operator
  labels: {} # by which Prometheus selects it, such as {release: kube-prometheus-stack}
  annotations: {}
  # As in a ServiceMonitor's endpoint.
  interval: 30s
  scrapeTimeout: ""
  relabelings: []
  metricRelabelings: []

# The alerts of prometheus/alerts.yaml, for this release. It requires serviceMonitor.
prometheusRule:
  enabled: false
  labels: {} # as for serviceMonitor
  annotations: {}
  disabled: [] # alerts or groups to leave out; [shale-details] leaves one alert for each problem

# The dashboard of grafana/shale.json, for this release, in a ConfigMap that Grafana's sidecar loads.
# It requires serviceMonitor.
grafanaDashboard:
  enabled: false
  namespace: "" # default: that of the release
  labels: {} # added to grafana_dashboard: "1"
  annotations: {}

# Shards and voters are spread over zones and racks. A pod's zone is its label
# topology.kubernetes.io/zone, which Kubernetes 1.35 and later copy from the node.
# Treat each node as a rack, so that Shale spreads data over nodes and warns if it cannot. Node names
# must not exceed 63 characters. auto: unless antiAffinity is hard or you set SHALE_RACK.
nodeAsRack: auto

# Added to the restricted defaults. Any runAsUser works, and is also the default of runAsGroup and
# fsGroup; without it they are 10001, except on OpenShift, which assigns them. null removes a key.
podSecurityContext: {}
containerSecurityContext: {}
podLabels: {}
priorityClassName: ""

# For the pods that run Shale's roles, as in a pod's spec.
serviceAccountName: "" # its token is not mounted
extraEnv: [] # see docs/reference/helm-values.md for variables that the chart sets too
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []

podAnnotations: {}
nodeSelector: {}
tolerations: []
# hard: never schedule two pods on one node; soft: avoid it if possible
antiAffinity: soft
affinity: {} # as in a pod's spec; added to the rule of antiAffinity
topologyKey: topology.kubernetes.io/zone # spread the pods over its values if possible
topologySpreadConstraints: [] # instead of that; the default labelSelector matches the pods of the same role
terminationGracePeriodSeconds: 60
safeStop:
  # How long a deleted pod keeps running while the data needs it, in addition to the grace period.
  # With 0, neither evictions nor rolling updates wait for the data.
  waitSeconds: 86400
