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
      template: {{- include "rollcall.backupPod" . | nindent 8 }}
              args:
                - backup
                - --dir=/backups
                - --keep={{ int .Values.backup.keep }}
                {{- range .Values.backup.recipients }}
                - --recipient={{ . }}
                {{- end }}
              env:
                - {name: ROLLCALL_ADMIN, value: "http{{ if .Values.adminTLSSecret }}s{{ end }}://{{ $name }}-admin:8081"}
                {{- if .Values.adminTLSSecret }}
                - {name: ROLLCALL_ADMIN_CA_FILE, value: /etc/rollcall/admin-tls/ca.crt}
                {{- end }}
                - {name: ROLLCALL_ADMIN_TOKEN_FILE, value: /etc/rollcall/secrets/admin-token}
              resources: {{- toYaml .Values.backup.resources | nindent 16 }}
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
