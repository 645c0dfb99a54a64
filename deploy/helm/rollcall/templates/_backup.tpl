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

{{/* The pod template of all Jobs. It ends within the container, to which the caller adds its own fields. */}}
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
      {{- include "rollcall.backupContainer" . | nindent 6 }}
{{- end }}

{{- define "rollcall.backupContainer" -}}
image: {{ include "rollcall.image" . | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
{{- end }}

{{- define "rollcall.adminEnv" -}}
- {name: ROLLCALL_ADMIN, value: "http{{ if .Values.adminTLSSecret }}s{{ end }}://{{ include "rollcall.name" . }}-admin:8081"}
{{- if .Values.adminTLSSecret }}
- {name: ROLLCALL_ADMIN_CA_FILE, value: /etc/rollcall/admin-tls/ca.crt}
{{- end }}
{{- end }}

{{/* The pod template of the scheduled backups and of the first one. */}}
{{- define "rollcall.backupJobPod" -}}
{{ include "rollcall.backupPod" . }}
      args:
        - backup
        - --dir=/backups
        - --keep={{ int .Values.backup.keep }}
        {{- range .Values.backup.recipients }}
        - --recipient={{ . }}
        {{- end }}
      env:
        {{- include "rollcall.adminEnv" . | nindent 8 }}
        - {name: ROLLCALL_ADMIN_TOKEN_FILE, value: /etc/rollcall/secrets/admin-token}
      resources: {{- toYaml .Values.backup.resources | nindent 8 }}
      volumeMounts:
        - {name: backups, mountPath: /backups}
        - {name: secrets, mountPath: /etc/rollcall/secrets, readOnly: true}
        {{- if .Values.adminTLSSecret }}
        - {name: admin-tls, mountPath: /etc/rollcall/admin-tls, readOnly: true}
        {{- end }}
  volumes:
    {{- with .Values.adminTLSSecret }}
    - name: admin-tls
      secret:
        secretName: {{ quote . }}
        items: [{key: ca.crt, path: ca.crt}]
    {{- end }}
    - name: backups
      persistentVolumeClaim: {claimName: {{ include "rollcall.backupClaim" . | quote }}}
    - name: secrets
      secret:
        secretName: {{ .Values.clusterSecret | quote }}
        items: [{key: admin-token, path: admin-token}]
{{- end }}

{{/* At an installation the first backup starts together with the nodes, so it waits for one to be ready. */}}
{{- define "rollcall.firstBackupPod" -}}
{{ include "rollcall.backupJobPod" . }}
  initContainers:
    - name: wait
      {{- include "rollcall.backupContainer" . | nindent 6 }}
      args: [ready, --wait=1h]
      env: {{- include "rollcall.adminEnv" . | nindent 8 }}
      resources: {{- toYaml .Values.backup.resources | nindent 8 }}
      {{- if .Values.adminTLSSecret }}
      volumeMounts:
        - {name: admin-tls, mountPath: /etc/rollcall/admin-tls, readOnly: true}
      {{- end }}
{{- end }}

{{/* Not empty while a restore mounts the backups' claim. */}}
{{- define "rollcall.restoreReadsBackups" -}}
{{ if and .Values.restore.from (append .Values.restore.reapply .Values.restore.from | toJson | contains "\"/backups") }}true{{ end }}
{{- end }}
