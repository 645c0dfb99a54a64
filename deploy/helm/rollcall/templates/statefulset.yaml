{{ include "rollcall.statefulSet" . }}
{{- if include "rollcall.gateways" . }}
{{- /* The gateways are the same set with their own labels, and with their own values in place of the storing nodes'. */}}
{{- $values := deepCopy .Values }}
{{- range $name, $value := .Values.gateways }}
  {{- if $value }}{{ $values = set $values $name $value }}{{ end }}
{{- end }}
---
{{ include "rollcall.statefulSet" (dict "Values" $values "Release" .Release "Chart" .Chart "Gateways" true "Stores" .) }}
{{- end }}

{{- define "rollcall.statefulSet" -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include (.Gateways | empty | ternary "rollcall.name" "rollcall.gatewayName") . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "rollcall.labels" . | nindent 4 }}
spec:
  replicas: {{ empty .Values.restore.from | ternary .Values.replicas 0 }}
  serviceName: {{ include "rollcall.name" . }}-nodes
  podManagementPolicy: Parallel # the first pod is not ready without a second
  minReadySeconds: 15 # time for a pod to catch up before a rolling update stops the next one
  selector:
    matchLabels: {{- include "rollcall.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (include "rollcall.labels" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      annotations:
        checksum/config: {{ omit (include "rollcall.config" (.Stores | default .) | fromJson) "expect" | toJson | sha256sum | quote }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      terminationGracePeriodSeconds: {{ add .Values.drain.delaySeconds (max .Values.drain.timeoutSeconds (include "rollcall.handoverSeconds" .)) 15 }}
      serviceAccountName: {{ include "rollcall.serviceAccount" . | quote }}
      automountServiceAccountToken: {{ .Values.serviceAccount.mountToken }}
      enableServiceLinks: false # service variables would start with ROLLCALL_ and be read as settings
      securityContext: {{- toYaml .Values.podSecurityContext | nindent 8 }}
      imagePullSecrets: {{- toYaml .Values.image.pullSecrets | nindent 8 }}
      nodeSelector: {{- toYaml .Values.nodeSelector | nindent 8 }}
      tolerations: {{- toYaml .Values.tolerations | nindent 8 }}
      priorityClassName: {{ .Values.priorityClassName | quote }}
      {{- $spread := list }}
      {{- range .Values.topologySpreadConstraints }}{{ $spread = append $spread . }}{{ end }}
      {{- if and .Values.zoneAware (not $spread) }}
        {{- $spread = list (dict "topologyKey" "topology.kubernetes.io/zone" "maxSkew" 1 "whenUnsatisfiable" "DoNotSchedule") }}
      {{- end }}
      {{- with $spread }}
      topologySpreadConstraints:
        {{- range . }}
        - {{ merge (deepCopy .) (hasKey . "labelSelector" | ternary dict (dict "labelSelector" (dict "matchLabels" (include "rollcall.selector" $ | fromYaml)))) | toJson }}
        {{- end }}
      {{- end }}
      affinity:
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "rollcall.selector" . | nindent 18 }}
          {{- end }}
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
            - weight: 100
              podAffinityTerm:
                topologyKey: {{ . }}
                labelSelector:
                  matchLabels: {{- include "rollcall.selector" $ | nindent 20 }}
            {{- end }}
      containers:
        - name: rollcall
          image: {{ include "rollcall.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [serve]
          env:
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: ROLLCALL_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - {name: ROLLCALL_GOSSIP_LISTEN, value: "[$(POD_IP)]:7946"}
            - {name: ROLLCALL_PEER_LISTEN, value: "[$(POD_IP)]:7947"}
            - {name: ROLLCALL_CONFIG, value: /etc/rollcall/config/rollcall.yaml}
            - {name: ROLLCALL_EXPECT_FILE, value: /etc/rollcall/config/expect}
            - {name: ROLLCALL_HANDOVER_TIMEOUT, value: "{{ include "rollcall.handoverSeconds" . }}s"}
            {{- if include "rollcall.gateways" . }}
            - {name: ROLLCALL_ROLES, value: {{ .Gateways | empty | ternary "presence" "gateway" }}}
            {{- end }}
            {{- if .Values.zoneAware }}
            - name: ROLLCALL_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            {{- end }}
            # For commands that contact the other pods, such as backup.
            - {name: ROLLCALL_ADMIN_TOKEN_FILE, value: /etc/rollcall/secrets/admin-token}
            {{- if .Values.adminTLSSecret }}
            - {name: ROLLCALL_ADMIN_CA_FILE, value: /etc/rollcall/admin-tls/ca.crt}
            {{- end }}
            {{- if .Values.caConfigMap }}
            - {name: SSL_CERT_DIR, value: /etc/rollcall/ca}
            {{- end }}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          envFrom: {{- toYaml .Values.extraEnvFrom | nindent 12 }}
          ports:
            - {name: clients, containerPort: 8080}
            - {name: admin, containerPort: 8081}
            - {name: gossip, containerPort: 7946}
            - {name: gossip-udp, containerPort: 7946, protocol: UDP}
            - {name: peer, containerPort: 7947}
          # Probes use the admin port, so client load cannot crowd them out. /livez depends only on the process itself.
          startupProbe:
            httpGet: {path: /livez, port: admin{{ if .Values.adminTLSSecret }}, scheme: HTTPS{{ end }}}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: {path: /livez, port: admin{{ if .Values.adminTLSSecret }}, scheme: HTTPS{{ end }}}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: admin{{ if .Values.adminTLSSecret }}, scheme: HTTPS{{ end }}}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 2
          resources: {{- toYaml .Values.resources | nindent 12 }}
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/rollcall}
            - {name: config, mountPath: /etc/rollcall/config, readOnly: true}
            - {name: secrets, mountPath: /etc/rollcall/secrets, readOnly: true}
            {{- if .Values.tlsSecret }}
            - {name: tls, mountPath: /etc/rollcall/tls, readOnly: true}
            {{- end }}
            {{- if .Values.adminTLSSecret }}
            - {name: admin-tls, mountPath: /etc/rollcall/admin-tls, readOnly: true}
            {{- end }}
            {{- if .Values.tokenKeySecret }}
            - {name: token-key, mountPath: /etc/rollcall/token-key, readOnly: true}
            {{- end }}
            {{- if .Values.tokenSecret }}
            - {name: token-secret, mountPath: /etc/rollcall/token-secret, readOnly: true}
            {{- end }}
            {{- if .Values.pageSecret }}
            - {name: page, mountPath: /etc/rollcall/page, readOnly: true}
            {{- end }}
            {{- if .Values.caConfigMap }}
            - {name: ca, mountPath: /etc/rollcall/ca, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: config
          configMap: {name: {{ include "rollcall.name" . }}}
        - name: secrets
          secret: {secretName: {{ .Values.clusterSecret | quote }}}
        {{- with .Values.tlsSecret }}
        - name: tls
          secret: {secretName: {{ quote . }}}
        {{- end }}
        {{- with .Values.adminTLSSecret }}
        - name: admin-tls
          secret: {secretName: {{ quote . }}}
        {{- end }}
        {{- with .Values.tokenKeySecret }}
        - name: token-key
          secret: {secretName: {{ quote . }}}
        {{- end }}
        {{- with .Values.tokenSecret }}
        - name: token-secret
          secret: {secretName: {{ quote . }}}
        {{- end }}
        {{- with .Values.pageSecret }}
        - name: page
          secret: {secretName: {{ quote . }}}
        {{- end }}
        {{- with .Values.caConfigMap }}
        - name: ca
          configMap: {name: {{ quote . }}}
        {{- end }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  {{- if .Gateways }}
        - {name: data, emptyDir: {}} # a gateway fetches all that it keeps from the storing nodes
  {{- else }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size | quote }}}
{{- end }}
{{- end }}
