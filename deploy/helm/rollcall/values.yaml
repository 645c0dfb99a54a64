replicas: 3

image:
  repository: "" # required: where you have pushed the image
  tag: "" # default: the chart's version
  pullPolicy: IfNotPresent
  pullSecrets: []

# The nodes' configuration file: any flag of "rollcall serve" but addresses, paths and the drain, which the chart sets.
# issuer, audience and public-url are required, and tenant with every provider but Entra.
# Quote a text that looks like a number or a boolean, such as a numeric audience.
# With three replicas or more, expect is 2 unless it is set here.
config:
  log: json

# Secret with ca.pem, node.pem, node-key.pem and gossip.keys of "rollcall certs", and admin-token.
clusterSecret: rollcall
# Secret of type kubernetes.io/tls. Without it, nodes serve plain HTTP, for use behind an ingress.
tlsSecret: ""
# Secret whose key client-secret holds the secret of the page's client. The page itself is turned on in config:
# page: true and page-client-id.
pageSecret: ""
# ConfigMap with additional CA certificates in PEM, for an issuer or a webhook receiver that has a private certificate.
caConfigMap: ""

drain:
  delaySeconds: 5 # a terminating pod keeps serving this long, until Services and load balancers stop routing to it
  timeoutSeconds: 30

storage:
  size: 10Gi
  className: "" # default: the cluster's

# A node uses up to 90 % of the memory limit. Avoid a CPU limit: throttling pauses the node, and the others then suspect
# that it has failed.
resources:
  requests: {cpu: 500m, memory: 1Gi}
  limits: {memory: 1Gi}

service:
  type: ClusterIP
  port: 8080
  annotations: {}

# required: never two pods on one machine. preferred: for a cluster with fewer machines than replicas.
antiAffinity: required
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

networkPolicy:
  enabled: true
  # Who may reach the admin port, which has the metrics. Default: every pod.
  adminFrom:
    - namespaceSelector: {}

# For the Prometheus operator.
podMonitor:
  enabled: false
  labels: {}
