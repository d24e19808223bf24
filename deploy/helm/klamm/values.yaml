# docs/operate/helm.md explains these values.

image:
  # Build it with the Dockerfile of this repository, and push it to your registry.
  repository: klamm
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# The number of nodes. Each is a broker. Decommission a broker before you lower this.
replicas: 3
# The first nodes are also controllers. This cannot be changed later.
controllers: 3
# The default is derived from the namespace and the name of the release, so a reinstalled release can use its old volumes.
clusterId: ""
clusterDomain: cluster.local

# Keys of server.properties. The chart sets the listeners, the quorum and the security keys, and refuses them here.
config: {}

persistence:
  # Without persistence, a node loses its data whenever its Pod is replaced.
  enabled: true
  size: 10Gi
  # The default is the cluster's default class.
  storageClass: null

tls:
  enabled: false
  # A Secret with tls.crt, tls.key and ca.crt. Without it, the chart generates a CA and a certificate.
  existingSecret: ""
  # The same for the HTTPS listeners of the services.
  servicesSecret: ""

sasl:
  # Also enables ACLs and the audit log, for the services too. The user `admin` is a super user; create SCRAM users for applications.
  enabled: false
  # A Secret with the key admin-password. Without it, the chart generates a password.
  existingSecret: ""

networkPolicy:
  # Only nodes may reach the controller and inter-broker ports.
  enabled: true
  # NetworkPolicy peers that may reach the other ports, monitoring included. Without any, all may.
  clients: []

rollout:
  # How long a terminating node keeps running while it is not safe to stop. Kubernetes then stops it anyway.
  timeoutSeconds: 86400

podDisruptionBudget:
  enabled: true

# `required` puts every node on another machine, `preferred` tries to, and `none` does not.
antiAffinity: preferred

metrics:
  # A PodMonitor of the Prometheus operator. The Pods always have the prometheus.io annotations.
  podMonitor: false

console:
  enabled: false

resources:
  requests: {cpu: 250m, memory: 512Mi}
nodeSelector: {}
tolerations: []
podAnnotations: {}
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}

# `config` has the keys of the service's properties file. `existingSecret` names a Secret whose keys become environment variables,
# such as SCHEMA_REGISTRY_KAFKASTORE_SASL_JAAS_CONFIG. Without it, the chart creates the service's Kafka user.
services:
  registry: &service
    enabled: false
    replicas: 1
    config: {}
    existingSecret: ""
    resources:
      requests: {cpu: 100m, memory: 128Mi}
    volumes: []
    volumeMounts: []
  rest: *service
  connect: *service
  sql: *service
  balancer: *service
