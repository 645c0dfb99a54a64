apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "rollcall.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "rollcall.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1 # an acknowledged write is stored on two nodes
  selector:
    matchLabels: {{- include "rollcall.selector" . | nindent 6 }}
{{- if include "rollcall.gateways" . }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "rollcall.gatewayName" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "rollcall.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1 # the others must have room for its clients
  selector:
    matchLabels: {{- include "rollcall.clientSelector" . | nindent 6 }}
{{- end }}
