{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "rollcall.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "rollcall.labels" . | nindent 4 }}
spec:
  podSelector: {{- include "rollcall.allNodes" . | nindent 4 }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - {port: 8080, protocol: TCP}
    - from:
        - podSelector: {{- include "rollcall.allNodes" . | nindent 12 }}
      ports:
        - {port: 7946, protocol: TCP}
        - {port: 7946, protocol: UDP}
        - {port: 7947, protocol: TCP}
        - {port: 8081, protocol: TCP}
    {{- if .Values.backup.enabled }}
    - from:
        - podSelector:
            matchLabels: {{- include "rollcall.backupSelector" . | nindent 14 }}
      ports:
        - {port: 8081, protocol: TCP}
    {{- end }}
    {{- with .Values.networkPolicy.adminFrom }}
    - from: {{- toYaml . | nindent 8 }}
      ports:
        - {port: 8081, protocol: TCP}
    {{- end }}
{{- end }}
