{{- if .Values.ingress.enabled }}
{{- $url := index (include "rollcall.config" . | fromJson) "public-url" | urlParse }}
{{- if trimSuffix "/" $url.path }}{{ fail "the chart's ingress needs a config.public-url without a path" }}{{ end }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ include "rollcall.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "rollcall.labels" . | nindent 4 }}
  annotations: {{- toYaml .Values.ingress.annotations | nindent 4 }}
spec:
  {{- with .Values.ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with .Values.ingress.tlsSecret }}
  tls:
    - {hosts: [{{ lower $url.hostname | quote }}], secretName: {{ quote . }}}
  {{- end }}
  rules:
    - host: {{ lower $url.hostname | quote }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service: {name: {{ include "rollcall.name" . }}, port: {number: {{ .Values.service.port }}}}
{{- end }}
