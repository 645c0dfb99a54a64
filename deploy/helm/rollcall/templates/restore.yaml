{{- with .Values.restore }}
{{- if .from }}
{{- if ge (int .pod) (int $.Values.replicas) }}{{ fail "restore.pod must be less than replicas" }}{{ end }}
{{- $readsBackups := include "rollcall.restoreReadsBackups" $ }}
# The Job fails while the pod's node is still draining, and Kubernetes then runs it again.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "rollcall.name" $ }}-restore
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "rollcall.backupLabels" $ | nindent 4 }}
spec:
  template: {{- include "rollcall.backupPod" $ | nindent 4 }}
          args:
            - restore
            - --data=/var/lib/rollcall/data
            - --replace
            {{- if .undoRestrictions }}
            - --undo-restrictions
            {{- end }}
            {{- if .incomplete }}
            - --incomplete
            {{- end }}
            {{- /* helm upgrade --reuse-values from 1.1.0 names the replaced data here, which undoRestrictions decides. */}}
            {{- range without (.reapply | default list) "/var/lib/rollcall/data" }}
            - {{ printf "--reapply=%s" . | quote }}
            {{- end }}
            {{- if .identitySecret }}
            - --identity=/etc/rollcall/age/identity
            {{- end }}
            - {{ quote .from }}
          stdin: {{ eq .from "-" }}
          stdinOnce: true
          resources: {{- toYaml $.Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/rollcall}
            {{- if $readsBackups }}
            - {name: backups, mountPath: /backups, readOnly: true}
            {{- end }}
            {{- if .identitySecret }}
            - {name: age, mountPath: /etc/rollcall/age, readOnly: true}
            {{- end }}
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: data-{{ include "rollcall.name" $ }}-{{ int .pod }}}
        {{- if $readsBackups }}
        - name: backups
          persistentVolumeClaim: {claimName: {{ include "rollcall.backupClaim" $ | quote }}}
        {{- end }}
        {{- with .identitySecret }}
        - name: age
          secret: {secretName: {{ quote . }}}
        {{- end }}
{{- end }}
{{- end }}
