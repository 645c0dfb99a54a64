{{- if .Values.dashboard.enabled }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "rollcall.name" . }}-dashboard
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- merge (include "rollcall.labels" . | fromYaml) .Values.dashboard.labels | toYaml | nindent 4 }}
data:
  rollcall.json: {{ .Files.Get "files/dashboard.json" | toJson }}
{{- end }}
