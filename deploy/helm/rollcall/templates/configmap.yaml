{{- $config := include "rollcall.config" . | fromJson -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "rollcall.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "rollcall.labels" . | nindent 4 }}
data:
  rollcall.yaml: |
    {{- /* toYaml folds a long text over several lines, which a node refuses. */}}
    {{- range $name, $value := $config }}
    {{ $name }}: {{ toJson $value }}
    {{- end }}
  expect: {{ int $config.expect | quote }} # running pods read this file again, so that scaling restarts none
