apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-migration
  annotations:
    helm.sh/hook: post-install,pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  template:
    spec:
      restartPolicy: Never
      containers:
      - name: migration
        image: {{ .Values.database.image | quote }}
        command: [redis-cli, -e, -h, {{ .Release.Name }}-database, set, schema, {{ .Release.Revision | quote }}]
        env:
        - name: REDISCLI_AUTH
          {{- include "shop.password" . | nindent 10 }}
