{{- with include "trunkline.overrides" . | fromYaml }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "trunkline.name" $ }}-overrides
  labels:
    {{- include "trunkline.labels" $ | nindent 4 }}
data:
  {{- toYaml . | nindent 2 }}
{{- end }}
