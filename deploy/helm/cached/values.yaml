# Number of pods, each running one node. The cluster forms once all of them have started.
nodes: 3

image:
  repository: ghcr.io/cachedserver/cached
  tag: "" # defaults to the chart's appVersion
  pullPolicy: IfNotPresent

auth:
  # Password of the default user. If empty, one is generated on install and kept across upgrades.
  # Put the password in quotes, because YAML reads text such as 0123 or 1e3 as a different number.
  password: ""
  # Name of an existing Secret with the key "password".
  existingSecret: ""

# Additional cached settings, for example {maxmemory-policy: allkeys-lru, appendonly: yes}
settings: {}

resources:
  requests: {cpu: 500m, memory: 1Gi}
  limits: {memory: 1Gi} # maxmemory is derived from this limit

# Volume for the node's identity and cluster metadata and, with appendonly, its data.
storage:
  size: 2Gi
  className: "" # defaults to the cluster's default storage class

# Time allowed for a stopping node to hand over its partitions.
drainSeconds: 30
# Time a stopping pod keeps serving while it is removed from the Service. Set to 0 before Kubernetes 1.30.
stopDelaySeconds: 5

service:
  type: ClusterIP

podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
