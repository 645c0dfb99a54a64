{{/* A StatefulSet's name has at most 52 characters: a label holds it with a hash. */}}
{{- define "rollcall.name" -}}
{{ .Values.fullnameOverride | default (contains "rollcall" .Release.Name | ternary .Release.Name (printf "%s-rollcall" .Release.Name)) | trunc 52 | trimSuffix "-" }}
{{- end }}

{{/* Not empty if there are gateway-only pods. helm upgrade --reuse-values from 1.1.0 has no such values. */}}
{{- define "rollcall.gateways" -}}
{{ if (.Values.gateways | default dict).replicas }}true{{ end }}
{{- end }}

{{- define "rollcall.gatewayName" -}}
{{ include "rollcall.name" . | trunc 43 | trimSuffix "-" }}-gateways
{{- end }}

{{/* Selects the storing pods, or with .Gateways the gateway-only ones. */}}
{{- define "rollcall.selector" -}}
app.kubernetes.io/name: rollcall{{ if .Gateways }}-gateways{{ end }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Selects the pods that serve clients. */}}
{{- define "rollcall.clientSelector" -}}
{{ include "rollcall.selector" (dict "Release" .Release "Gateways" (include "rollcall.gateways" .)) }}
{{- end }}

{{/* A whole label selector for the pods of both kinds. */}}
{{- define "rollcall.allNodes" -}}
{{- if include "rollcall.gateways" . -}}
matchLabels:
  app.kubernetes.io/instance: {{ .Release.Name | quote }}
matchExpressions:
  - {key: app.kubernetes.io/name, operator: In, values: [rollcall, rollcall-gateways]}
{{- else -}}
matchLabels: {{- include "rollcall.selector" . | nindent 2 }}
{{- end }}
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
