{{/* A StatefulSet's name has at most 52 characters: a label holds it with a hash. */}}
{{- define "rollcall.name" -}}
{{ contains "rollcall" .Release.Name | ternary .Release.Name (printf "%s-rollcall" .Release.Name) | trunc 52 | trimSuffix "-" }}
{{- end }}

{{- define "rollcall.selector" -}}
app.kubernetes.io/name: rollcall
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "rollcall.labels" -}}
{{ include "rollcall.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}
