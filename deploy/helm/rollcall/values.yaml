replicas: 3
fullnameOverride: "" # the name of the objects; default: the release's name, with "rollcall"
commonLabels: {} # for all objects and pods

image:
  repository: "" # required: where you have pushed the image
  tag: "" # default: the chart's version
  digest: "" # such as sha256:0123...; used instead of the tag
  pullPolicy: IfNotPresent
  pullSecrets: []

# The nodes' configuration file: any flag of "rollcall serve" but addresses, paths and the drain, which the chart sets.
# issuer, audience and public-url are required, and tenant with every provider but Entra. With own tokens alone, only public-url is.
# Quote a text that looks like a number or a boolean, such as a numeric audience.
# With expect set to 0 or 1, a pod serves without the others, even if its data may be old.
config:
  log: json

# Secret with ca.pem, node.pem, node-key.pem and gossip.keys of "rollcall certs", and admin-token.
# Commands in the pods and the backup send the first token of admin-token, so give that one the role full.
clusterSecret: rollcall
# Secret of type kubernetes.io/tls. Without it, nodes serve plain HTTP, for use behind an ingress.
tlsSecret: ""
# TLS for the admin port. The secret has tls.crt, tls.key and the authority in ca.crt, as cert-manager writes them.
# The certificate must name NAME-nodes, *.NAME-nodes and, for backups, NAME-admin, where NAME is the StatefulSet's name.
adminTLSSecret: ""
# Secret whose key client-secret holds the secret of the page's client. The page itself is turned on in config:
# page: true and page-client-id.
pageSecret: ""
# For a backend that signs its own tokens: a secret whose key token-key holds its public keys, or one whose key
# token-secret holds its shared secrets. The nodes follow changes without a restart.
tokenKeySecret: ""
tokenSecret: ""
# ConfigMap with additional CA certificates in PEM, for an issuer or a webhook receiver that has a private certificate.
caConfigMap: ""

drain:
  delaySeconds: 5 # a terminating pod keeps serving this long, until Services and load balancers stop routing to it
  timeoutSeconds: 30
  handoverSeconds: 90 # the timeout while other pods keep fetching its data, as when several pods are removed at once

storage:
  size: 10Gi
  className: "" # default: the cluster's

# A node uses up to 90 % of the memory limit. Avoid a CPU limit: throttling pauses the node, and the others then suspect
# that it has failed.
resources:
  requests: {cpu: 500m, memory: 1Gi}
  limits: {memory: 1Gi}

# Pods that only serve clients, and have no volume. With any, the service leads to them alone, and the other pods only store
# users. Run at least two, since they are replaced one at a time.
gateways:
  replicas: 0
  # Each of these replaces the value of the same name, unless it is empty.
  resources: {}
  antiAffinity: ""
  nodeSelector: {}
  tolerations: []

service:
  type: ClusterIP
  port: 8080
  annotations: {}

# required: never two pods on one machine. preferred: for a cluster with fewer machines than replicas.
antiAffinity: required
# Spreads the pods evenly over the zones and gives each node its zone, so that a user's copies are in different zones.
# The zone comes from the pod's label topology.kubernetes.io/zone: see "Zones" in deploy/README.md.
zoneAware: false
# These replace the constraint that zoneAware adds. One without a labelSelector applies to the chart's nodes.
topologySpreadConstraints: []
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

# Added to the node's container and pod as they are, such as {name: HTTPS_PROXY, value: "http://proxy:3128"}.
extraEnv: []
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []

# A node does not use the Kubernetes API, so the account needs no permissions.
serviceAccount:
  create: false
  name: "" # default: the objects' name if it is created, else the namespace's default account
  annotations: {}
  mountToken: false

# Routes the host of config.public-url to the service. Name the controller's addresses in config.trusted-proxy.
ingress:
  enabled: false
  className: ""
  annotations: {}
  tlsSecret: "" # the controller's certificate for that host

# The Deployment of "rollcall connectors". It exists only if list is not empty.
connectors:
  # The connectors, as in docs/connectors.md: [{name: links, type: calendar-links}]. Quote a text that looks like a number.
  list: []
  # Secret whose entry "key" holds the output of "rollcall keys create connectors --scope connector". Its other entries
  # are the connectors' secrets, which they find in /etc/rollcall/connectors/.
  secret: rollcall-connectors
  server: "" # default: the chart's Service, or config.public-url if there is a tlsSecret
  extraEnv: [] # as for the nodes
  replicas: 1 # a second one is harmless, and doubles the requests to calendar servers and telephone systems
  resources:
    requests: {cpu: 100m, memory: 256Mi}
    limits: {memory: 512Mi}

# A CronJob that backs up all nodes into a volume of its own. If the chart creates the claim, a Job makes the first backup at once.
backup:
  enabled: false
  schedule: "0 2 * * *" # the alert RollcallBackupOld expects at least one a day
  keep: 14 # number of complete backups to keep
  recipients: [] # public keys of age-keygen (age1...); without one the files are not encrypted
  existingClaim: "" # default: a claim that the chart creates, and keeps when it is uninstalled
  size: 20Gi
  className: ""
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 512Mi}

# While from is set, all nodes are stopped and a Job replaces the data of one: see "Backup and restore" in deploy/README.md.
restore:
  from: "" # /backups for the newest complete backup, /backups/NAME for another, or - for the Job's standard input
  pod: 0 # the number of the pod whose volume is filled; it must be in the zone of the backups' volume
  # The erasures, lock-outs and privacy choices in the replaced data stay in force.
  reapply: [] # further newer data whose restrictions stay in force, such as /backups/NAME
  undoRestrictions: false # do not keep those of the replaced data, as after a mistaken erasure
  incomplete: false # accept an incomplete backup, if no other is left
  identitySecret: "" # Secret whose entry "identity" holds the secret key of encrypted backups

networkPolicy:
  enabled: true
  # Who may reach the admin port, which has the metrics. Default: every pod.
  adminFrom:
    - namespaceSelector: {}

# For the Prometheus operator.
podMonitor:
  enabled: false
  labels: {}
prometheusRule:
  enabled: false
  labels: {}
# A ConfigMap with the dashboard, for Grafana's sidecar.
dashboard:
  enabled: false
  labels: {grafana_dashboard: "1"}
