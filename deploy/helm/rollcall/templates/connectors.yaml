{{- with .Values.connectors }}
{{- if .list }}
{{- $name := printf "%s-connectors" (include "rollcall.name" $) }}
{{- /* The nodes' certificate does not have the Service's name, so with TLS the connectors use the public address. */}}
{{- $service := printf "http://%s:%d" (include "rollcall.name" $) (int $.Values.service.port) }}
{{- $server := .server | default (empty $.Values.tlsSecret | ternary $service (get $.Values.config "public-url")) }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "rollcall.connectorLabels" $ | nindent 4 }}
data:
  connectors.yaml: |
    connectors-server: {{ toJson $server }}
    connectors-key-file: /etc/rollcall/connectors/key
    connectors-listen: ":9464"
    connectors:
    {{- range .list }}
      - {{ toJson . }}
    {{- end }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "rollcall.connectorLabels" $ | nindent 4 }}
spec:
  replicas: {{ .replicas }}
  selector:
    matchLabels: {{- include "rollcall.connectorSelector" $ | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (include "rollcall.connectorLabels" $ | fromYaml) $.Values.podLabels | toYaml | nindent 8 }}
      annotations:
        checksum/config: {{ list $server .list | toJson | sha256sum | quote }}
        {{- with $.Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      serviceAccountName: {{ include "rollcall.serviceAccount" $ | quote }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext: {{- toYaml $.Values.podSecurityContext | nindent 8 }}
      imagePullSecrets: {{- toYaml $.Values.image.pullSecrets | nindent 8 }}
      nodeSelector: {{- toYaml $.Values.nodeSelector | nindent 8 }}
      tolerations: {{- toYaml $.Values.tolerations | nindent 8 }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "rollcall.connectorSelector" $ | nindent 20 }}
      containers:
        - name: connectors
          image: {{ include "rollcall.image" $ | quote }}
          imagePullPolicy: {{ $.Values.image.pullPolicy }}
          args: [connectors, --log, json]
          env:
            - {name: ROLLCALL_CONFIG, value: /etc/rollcall/config/connectors.yaml}
            {{- if $.Values.caConfigMap }}
            - {name: SSL_CERT_DIR, value: /etc/rollcall/ca}
            {{- end }}
            {{- with .extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: metrics, containerPort: 9464}
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            timeoutSeconds: 5
          resources: {{- toYaml .resources | nindent 12 }}
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: config, mountPath: /etc/rollcall/config, readOnly: true}
            - {name: secrets, mountPath: /etc/rollcall/connectors, readOnly: true}
            {{- if $.Values.caConfigMap }}
            - {name: ca, mountPath: /etc/rollcall/ca, readOnly: true}
            {{- end }}
      volumes:
        - name: config
          configMap: {name: {{ $name }}}
        - name: secrets
          secret: {secretName: {{ .secret | quote }}}
        {{- with $.Values.caConfigMap }}
        - name: ca
          configMap: {name: {{ quote . }}}
        {{- end }}
{{- if $.Values.podMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "rollcall.connectorLabels" $ | nindent 4 }}
    {{- with $.Values.podMonitor.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels: {{- include "rollcall.connectorSelector" $ | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
      relabelings: # alerts then name the pod, not its address
        - {sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance}
{{- end }}
{{- end }}
{{- end }}
