apiVersion: v1
kind: Service
metadata:
  name: {{ include "rollcall.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "rollcall.labels" . | nindent 4 }}
  annotations: {{- toYaml .Values.service.annotations | nindent 4 }}
spec:
  type: {{ .Values.service.type }}
  {{- if ne .Values.service.type "ClusterIP" }}
  externalTrafficPolicy: Local # preserves client addresses, which the connection limits use
  {{- end }}
  selector: {{- include "rollcall.clientSelector" . | nindent 4 }}
  ports:
    - {name: {{ empty .Values.tlsSecret | ternary "http" "https" }}, port: {{ .Values.service.port }}, targetPort: clients}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "rollcall.name" . }}-nodes
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "rollcall.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # a pod is ready only after it has found the others by this name
  selector: {{- include "rollcall.selector" . | nindent 4 }}
  ports:
    - {name: admin, port: 8081}
    - {name: gossip, port: 7946}
    - {name: gossip-udp, port: 7946, protocol: UDP}
    - {name: peer, port: 7947}
