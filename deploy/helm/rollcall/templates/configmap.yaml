{{- range list "issuer" "audience" "public-url" }}
  {{- if not (get $.Values.config .) }}{{ fail (printf "config.%s is required" .) }}{{ end }}
{{- end }}
{{- $own := dict
  "listen" ":8080"
  "admin-listen" ":8081"
  "admin-token-file" "/etc/rollcall/secrets/admin-token"
  "secrets" "/etc/rollcall/secrets"
  "join" (printf "dns:%s-nodes:7946" (include "rollcall.name" .))
  "drain-delay" (printf "%ds" (int .Values.drain.delaySeconds))
  "drain-timeout" (printf "%ds" (int .Values.drain.timeoutSeconds))
}}
{{- range concat (keys $own) (list "data" "name" "gossip-listen" "peer-listen" "tls-cert" "tls-key") }}
  {{- if hasKey $.Values.config . }}{{ fail (printf "config.%s is set by the chart: see values.yaml" .) }}{{ end }}
{{- end }}
{{- if .Values.tlsSecret }}
  {{- $own = merge $own (dict "tls-cert" "/etc/rollcall/tls/tls.crt" "tls-key" "/etc/rollcall/tls/tls.key") }}
{{- end }}
{{- $replicas := int .Values.replicas }}
{{- if and (ge $replicas 3) (not (hasKey .Values.config "expect")) }}
  {{- $own = set $own "expect" 2 }}
{{- else if and $replicas (gt (int .Values.config.expect) (max 1 (sub $replicas 1))) }}
  {{- fail "config.expect must be less than replicas: else no pod is ready while one restarts" }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "rollcall.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "rollcall.labels" . | nindent 4 }}
data:
  rollcall.yaml: | {{- merge $own .Values.config | toYaml | nindent 4 }}
