# Number of pods, each running one node. The cluster forms once all of them have started.
# When you reduce it, helm upgrade first removes the surplus nodes from the cluster.
nodes: 3

image:
  repository: ghcr.io/cachedserver/cached
  tag: "" # defaults to the chart's appVersion
  pullPolicy: IfNotPresent
# Secrets for a private registry, for example [{name: registry-login}]
imagePullSecrets: []

auth:
  # Password of the default user. If empty, one is generated on install and kept across upgrades.
  # Put the password in quotes, because YAML reads text such as 0123 or 1e3 as a different number.
  password: ""
  # Name of an existing Secret with the key "password".
  existingSecret: ""

acl:
  # Name of a Secret whose key "users.acl" is an ACL file. The file then defines all users, including the default user.
  existingSecret: ""
  # A user in that file that has all permissions. Nodes authenticate to each other as this user.
  # Set auth.password or auth.existingSecret to its password.
  user: default

tls:
  # Name of a Secret with the keys "tls.crt" and "tls.key". All client ports then accept only TLS.
  existingSecret: ""
  # Require client certificates, signed by the CA in that Secret's key "ca.crt".
  authClients: false
  cluster:
    # Name of a Secret with the keys "tls.crt", "tls.key" and "ca.crt", for mutual TLS between nodes.
    # Anyone with a certificate from that CA can join the cluster.
    existingSecret: ""

# By default, keys with a TTL and strings other than integers can be evicted, including locks and sessions. The next two values protect
# all keys that they do not select, and store them on the volume.
# Cache databases, such as 1 or [1, 2]. Their keys may be evicted, and never reach the volume.
evictDb: ""
# Key prefixes that may be evicted, in quotes, such as "cache:,page:". "none" protects all keys, and "all" protects none.
evict: ""

# Additional cached settings, for example {maxmemory-policy: allkeys-lru, appendonly: yes}
settings: {}

resources:
  requests: {cpu: 500m, memory: 1Gi}
  limits: {memory: 1Gi} # maxmemory is derived from this limit

# Volume for the node's identity, cluster metadata and data. It needs 256Mi plus maxmemory, or plus 4 times maxmemory with evict
# or appendonly. With only evictDb, it needs 256Mi plus 4 times the data outside the cache. Helm cannot change the size later.
storage:
  size: "" # defaults to 4Gi for a new release, and to the current size for an existing one
  className: "" # defaults to the cluster's default storage class

# How long a stopping node stays for its vote. A transfer of its data that makes progress gets 35 s more.
# auto is as long as a quorum depends on the node, or a transfer of its data makes progress, up to one hour.
drainSeconds: auto
# Time a stopping pod keeps serving while it is removed from the Service. Ignored before Kubernetes 1.30.
stopDelaySeconds: 5
# Let helm upgrade restart pods while others are unready or being removed. This can cost quorum and data.
forceRollout: false

service:
  type: ClusterIP
  ipFamilyPolicy: "" # PreferDualStack gives the Service an IPv4 and an IPv6 address

# Set a field to null to remove it. On OpenShift, remove runAsUser, runAsGroup and fsGroup.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}

podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
