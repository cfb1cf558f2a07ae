apiVersion: v1
kind: Service
metadata:
  name: {{ include "trunkline.name" . }}
  labels:
    {{- include "trunkline.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "trunkline.selector" . | nindent 4 }}
  ports:
    - name: sqs
      port: {{ .Values.service.port }}
      targetPort: sqs
{{- if .Values.serviceMonitor.enabled }}
---
# Apart, because metrics show the names of queues.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "trunkline.name" . }}-admin
  labels:
    {{- include "trunkline.labels" . | nindent 4 }}
    app.kubernetes.io/component: admin
spec:
  clusterIP: None
  selector:
    {{- include "trunkline.selector" . | nindent 4 }}
  ports:
    - name: admin
      port: 9325
      targetPort: admin
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "trunkline.name" . }}
  labels:
    {{- include "trunkline.labelsWith" (list . .Values.serviceMonitor.labels) | nindent 4 }}
spec:
  selector:
    matchLabels:
      {{- include "trunkline.selector" . | nindent 6 }}
      app.kubernetes.io/component: admin
  endpoints:
    - port: admin
      interval: {{ .Values.serviceMonitor.interval }}
      {{- with .Values.serviceMonitor.installation }}
      relabelings:
        - action: replace
          targetLabel: trunkline_installation
          replacement: {{ . | quote }}
      {{- end }}
{{- end }}
