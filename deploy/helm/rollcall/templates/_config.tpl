{{/* The nodes' settings, checked and completed, as JSON. */}}
{{- define "rollcall.config" -}}
{{- $ownTokens := or .Values.tokenKeySecret .Values.tokenSecret (get .Values.config "token-key") (get .Values.config "token-secret-file") }}
{{- range and $ownTokens (not .Values.config.issuer) | empty | ternary (list "issuer" "audience" "public-url") (list "public-url") }}
  {{- if not (get $.Values.config .) }}{{ fail (printf "config.%s is required" .) }}{{ end }}
{{- end }}
{{- $own := dict
  "listen" ":8080"
  "admin-listen" ":8081"
  "admin-token-file" "/etc/rollcall/secrets/admin-token"
  "secrets" "/etc/rollcall/secrets"
  "join" (list (printf "dns:%s-nodes:7946" (include "rollcall.name" .)) "file:/etc/rollcall/config/seeds")
  "drain-delay" (printf "%ds" (int .Values.drain.delaySeconds))
  "drain-timeout" (printf "%ds" (int .Values.drain.timeoutSeconds))
}}
{{- $reserved := concat (keys $own) (list "data" "name" "expect-file" "handover-timeout" "gossip-listen" "peer-listen" "tls-cert" "tls-key" "admin-tls-cert" "admin-tls-key" "page-client-secret-file") }}
{{- if .Values.zoneAware }}{{ $reserved = append $reserved "zone" }}{{ end }}
{{- if include "rollcall.gateways" . }}{{ $reserved = append $reserved "roles" }}{{ end }}
{{- $numbers := list "ack" "expect" "max-app-reads" "max-handshakes" "max-sockets" "max-sockets-per-address" "min-copies" "trace-ratio" }}
{{- $switches := list "acme" "dev" "directory-on" "fsync" "ldap-ignore-referrals" "ldap-starttls" "log-requests" "page" "place-clients" "proxy-protocol" "reset-data" "store-names" "token-strict" }}
{{- $config := dict }}
{{- range $key, $value := .Values.config }}
  {{- $name := $key | trim | lower | replace "_" "-" }}
  {{- if has $name $reserved }}{{ fail (printf "config.%s is set by the chart: see values.yaml" $key) }}{{ end }}
  {{- if hasKey $config $name }}{{ fail (printf "config.%s is given in two spellings: keep one" $name) }}{{ end }}
  {{- /* Helm has already parsed unquoted values: 0123 became 83, no became false, and long numbers were rounded. */}}
  {{- range kindIs "slice" $value | ternary $value (list $value) }}
    {{- if and (has (kindOf .) (list "float64" "bool")) (not (has $name (concat $numbers $switches))) }}
      {{- fail (printf "config.%s is a text, but Helm has read it as %v: quote it, or use --set-string" $key .) }}
    {{- end }}
  {{- end }}
  {{- /* An empty expect must not turn the chart's default off. */}}
  {{- if or (ne $name "expect") (not (has (toJson $value) (list "null" "\"\""))) }}{{ $config = set $config $name $value }}{{ end }}
{{- end }}
{{- if .Values.tlsSecret }}
  {{- $own = merge $own (dict "tls-cert" "/etc/rollcall/tls/tls.crt" "tls-key" "/etc/rollcall/tls/tls.key") }}
{{- end }}
{{- if .Values.adminTLSSecret }}
  {{- $own = merge $own (dict "admin-tls-cert" "/etc/rollcall/admin-tls/tls.crt" "admin-tls-key" "/etc/rollcall/admin-tls/tls.key") }}
{{- end }}
{{- if .Values.pageSecret }}
  {{- $own = set $own "page-client-secret-file" "/etc/rollcall/page/client-secret" }}
{{- end }}
{{- if .Values.tokenKeySecret }}
  {{- $own = set $own "token-key" "/etc/rollcall/token-key/token-key" }}
{{- end }}
{{- if .Values.tokenSecret }}
  {{- $own = set $own "token-secret-file" "/etc/rollcall/token-secret/token-secret" }}
{{- end }}
{{- $replicas := int .Values.replicas }}
{{- if not (hasKey $config "expect") }}
  {{- /* A single pod does not wait for those that were removed. Otherwise the nodes decide. */}}
  {{- $own = set $own "expect" (le $replicas 1 | ternary 1 0) }}
{{- else if eq (int $config.expect) 0 }}
  {{- $own = set $own "expect" 1 }}
{{- else if and $replicas (gt (int $config.expect) (max 1 (sub $replicas 1))) }}
  {{- fail "config.expect must be less than replicas: else no pod is ready while one restarts" }}
{{- end }}
{{- merge $own $config | toJson }}
{{- end }}

{{/* The default of values.yaml is repeated, because helm upgrade --reuse-values from 1.0.0 does not read that file. */}}
{{- define "rollcall.handoverSeconds" -}}
{{ dig "handoverSeconds" 90 .Values.drain | int }}
{{- end }}
