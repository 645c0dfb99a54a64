{{- if .Values.backup.enabled }}
{{- $name := include "rollcall.name" . }}
# Unlike the headless Service, this one leads only to nodes that are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-admin
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "rollcall.labels" . | nindent 4 }}
spec:
  selector: {{- include "rollcall.selector" . | nindent 4 }}
  ports:
    - {name: admin, port: 8081}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name | trunc 45 | trimSuffix "-" }}-backup
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "rollcall.backupLabels" . | nindent 4 }}
spec:
  schedule: {{ .Values.backup.schedule | quote }}
  concurrencyPolicy: Forbid
  suspend: {{ not (empty .Values.restore.from) }}
  jobTemplate:
    spec:
      activeDeadlineSeconds: 21600 # a Job that hangs would hold up all later ones
      template: {{- include "rollcall.backupJobPod" . | nindent 8 }}
{{- if not .Values.backup.existingClaim }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ include "rollcall.backupClaim" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "rollcall.backupLabels" . | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep}
spec:
  accessModes: [ReadWriteOnce]
  {{- with .Values.backup.className }}
  storageClassName: {{ quote . }}
  {{- end }}
  resources:
    requests: {storage: {{ .Values.backup.size | quote }}}
{{- end }}
{{- end }}
