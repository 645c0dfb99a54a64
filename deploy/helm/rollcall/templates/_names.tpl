{{/* A StatefulSet's name has at most 52 characters: a label holds it with a hash. */}}
{{- define "rollcall.name" -}}
{{ .Values.fullnameOverride | default (contains "rollcall" .Release.Name | ternary .Release.Name (printf "%s-rollcall" .Release.Name)) | trunc 52 | trimSuffix "-" }}
{{- end }}

{{- define "rollcall.selector" -}}
app.kubernetes.io/name: rollcall
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "rollcall.labels" -}}
{{ include "rollcall.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- with omit .Values.commonLabels "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/managed-by" }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- define "rollcall.image" -}}
{{ required "image.repository is required" .Values.image.repository }}
{{- if .Values.image.digest }}@{{ .Values.image.digest }}
{{- else }}:{{ .Values.image.tag | default .Chart.AppVersion | replace "+" "_" }}
{{- end }}
{{- end }}

{{- define "rollcall.serviceAccount" -}}
{{ .Values.serviceAccount.name | default (ternary (include "rollcall.name" .) "default" .Values.serviceAccount.create) }}
{{- end }}

{{/* The connectors' pods have another name, so that the nodes' Services and budget do not select them. */}}
{{- define "rollcall.connectorSelector" -}}
app.kubernetes.io/name: rollcall-connectors
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "rollcall.connectorLabels" -}}
{{ merge (include "rollcall.connectorSelector" . | fromYaml) (include "rollcall.labels" . | fromYaml) | toYaml }}
{{- end }}
