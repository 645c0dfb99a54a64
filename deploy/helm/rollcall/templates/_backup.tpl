{{/* The pods that back up and restore have another name, so that the nodes' Services and budget do not select them. */}}
{{- define "rollcall.backupSelector" -}}
app.kubernetes.io/name: rollcall-backup
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "rollcall.backupLabels" -}}
{{ merge (include "rollcall.backupSelector" . | fromYaml) (include "rollcall.labels" . | fromYaml) | toYaml }}
{{- end }}

{{- define "rollcall.backupClaim" -}}
{{ .Values.backup.existingClaim | default (printf "%s-backups" (include "rollcall.name" .)) }}
{{- end }}

{{/* The pod template of both Jobs. It ends within the container, to which the caller adds its own fields. */}}
{{- define "rollcall.backupPod" -}}
metadata:
  labels: {{- merge (include "rollcall.backupLabels" . | fromYaml) .Values.podLabels | toYaml | nindent 4 }}
  annotations: {{- toYaml .Values.podAnnotations | nindent 4 }}
spec:
  restartPolicy: Never
  serviceAccountName: {{ include "rollcall.serviceAccount" . | quote }}
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext: {{- toYaml .Values.podSecurityContext | nindent 4 }}
  imagePullSecrets: {{- toYaml .Values.image.pullSecrets | nindent 4 }}
  nodeSelector: {{- toYaml .Values.nodeSelector | nindent 4 }}
  tolerations: {{- toYaml .Values.tolerations | nindent 4 }}
  containers:
    - name: rollcall
      image: {{ include "rollcall.image" . | quote }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      terminationMessagePolicy: FallbackToLogsOnError
      securityContext:
        readOnlyRootFilesystem: true
        allowPrivilegeEscalation: false
        capabilities: {drop: [ALL]}
{{- end }}
