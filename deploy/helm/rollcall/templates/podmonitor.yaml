{{- if .Values.podMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "rollcall.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "rollcall.labels" . | nindent 4 }}
    {{- with .Values.podMonitor.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector: {{- include "rollcall.allNodes" . | nindent 4 }}
  podMetricsEndpoints:
    - port: admin
      {{- with .Values.adminTLSSecret }}
      scheme: https
      tlsConfig:
        serverName: {{ include "rollcall.name" $ }}-nodes # Prometheus connects to a pod's address, which the certificate does not name
        ca: {secret: {name: {{ quote . }}, key: ca.crt}}
      {{- end }}
      relabelings: # alerts then name the pod, not its address
        - {sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance}
{{- end }}
