{{- define "shop.password" -}}
valueFrom:
  secretKeyRef: { name: {{ .Release.Name }}-database, key: password }
{{- end }}
