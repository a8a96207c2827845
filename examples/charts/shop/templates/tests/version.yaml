apiVersion: v1
kind: Pod
metadata:
  name: {{ .Release.Name }}-test
  annotations:
    helm.sh/hook: test
spec:
  restartPolicy: Never
  containers:
  - name: version
    image: {{ .Values.web.image | quote }}
    command: [wget, -qO-, "http://{{ .Release.Name }}-web/version"]
