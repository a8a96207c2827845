apiVersion: shop.example.com/v1
kind: Promotion
metadata:
  name: {{ .Release.Name }}
spec:
  percent: {{ .Values.discount }}
