{{- /*
Many storage classes bind a claim only when a pod mounts it, and helm --wait waits for the claim. A hook would not do:
it runs before the claim exists, or after the wait. Once the claim is bound the Job is left out, because each further
backup displaces an older one. For a tool that only renders the chart, lookup finds nothing and the Job stays.
*/}}
{{- if and .Values.backup.enabled (not .Values.backup.existingClaim) }}
{{- $claim := lookup "v1" "PersistentVolumeClaim" .Release.Namespace (include "rollcall.backupClaim" .) }}
{{- if ne (dig "status" "phase" "" $claim) "Bound" }}
{{- $pod := include "rollcall.firstBackupPod" . }}
apiVersion: batch/v1
kind: Job
metadata:
  # A Job's pod cannot be changed, so another pod needs another name.
  name: {{ include "rollcall.name" . | trunc 41 | trimSuffix "-" }}-first-backup-{{ sha256sum $pod | trunc 8 }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "rollcall.backupLabels" . | nindent 4 }}
spec:
  # While it waits for a node, its pod would keep the volume from the restore's machine.
  suspend: {{ not (empty (include "rollcall.restoreReadsBackups" .)) }}
  template: {{- $pod | nindent 4 }}
{{- end }}
{{- end }}
