{{- /* The defaults, followed by the settings. A name may be in both, and in extraEnv, which follows them. */ -}}
{{- define "trunkline.defaultsAndSettings" -}}
- name: TRUNKLINE_ADMIN_HOST
  value: 0.0.0.0
- name: TRUNKLINE_ADMIN_PORT
  value: "9325"
{{- if or .Values.queues .Values.topics .Values.schedules }}
- name: TRUNKLINE_QUEUES_FILE
  value: /etc/trunkline/queues.yaml
{{- end }}
{{- range $name, $value := .Values.settings }}
- name: {{ $name }}
  value: {{ $value | quote }}
{{- end }}
{{- end -}}

{{- /* Takes a list of variables, and returns the values of each name in order, with false for a valueFrom. */ -}}
{{- define "trunkline.valuesByName" -}}
{{- $values := dict -}}
{{- range . -}}
{{- $value := ternary (.value | default "") false (empty .valueFrom) -}}
{{- $_ := set $values .name (append (get $values .name | default list) $value) -}}
{{- end -}}
{{- toYaml $values -}}
{{- end -}}

{{- /* This is empty for a new release, and for `helm template`, which does not ask the cluster. */ -}}
{{- define "trunkline.runningValues" -}}
{{- $deployment := lookup "apps/v1" "Deployment" .Release.Namespace (include "trunkline.name" .) -}}
{{- range dig "spec" "template" "spec" "containers" list $deployment -}}
{{- if eq .name "trunkline" -}}
{{- include "trunkline.valuesByName" .env -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- /*
The container's variables. A default or setting that a later entry replaces is left out, because server-side apply, which
Helm 4 uses, refuses a name that is listed twice. It stays in two cases:
- The later entry refers to it, as in "$(NODE_OPTIONS) --trace-warnings".
- The running Deployment lists the name twice, as charts up to 1.0.0 did. Otherwise a rollback to such a revision would
  merge the two entries, and keep the default or setting that was overridden.
*/ -}}
{{- define "trunkline.variables" -}}
{{- $listed := include "trunkline.defaultsAndSettings" . | fromYamlArray -}}
{{- range $index, $variable := $listed -}}
{{- $later := concat (slice $listed $index | rest) ($.Values.extraEnv | default list) -}}
{{- $replacements := get (include "trunkline.valuesByName" $later | fromYaml) .name -}}
{{- $isKept := or (empty $replacements) (contains (printf "$(%s)" .name) (toString $replacements)) -}}
{{- if not $isKept -}}
{{- $running := include "trunkline.runningValues" $ | fromYaml -}}
{{- $isKept = gt (len (get $running .name)) 1 -}}
{{- end -}}
{{- if $isKept }}
- name: {{ .name }}
  value: {{ .value | quote }}
{{- end -}}
{{- end -}}
{{- with .Values.extraEnv }}
{{ toYaml . }}
{{- end -}}
{{- end -}}

{{- /*
The values that replace a default or a setting, by name. When an upgrade drops one of two entries with the same name,
Kubernetes removes both until the next upgrade. Meanwhile, the container gets the value from a ConfigMap of these.
A ConfigMap cannot hold a valueFrom or "$(NAME)". The admin address, which the probes need, then gets its last literal
value. Other names are left out, because the overridden value could name another database.
*/ -}}
{{- define "trunkline.overrides" -}}
{{- $listed := include "trunkline.defaultsAndSettings" . | fromYamlArray -}}
{{- $overrides := dict -}}
{{- range $name, $values := include "trunkline.valuesByName" (concat $listed (.Values.extraEnv | default list)) | fromYaml -}}
{{- if gt (len $values) 1 -}}
{{- range $value := ternary $values (list (last $values)) (has $name (list "TRUNKLINE_ADMIN_HOST" "TRUNKLINE_ADMIN_PORT")) -}}
{{- if and (kindIs "string" $value) (not (contains "$(" $value)) -}}
{{- $_ := set $overrides $name $value -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- toYaml $overrides -}}
{{- end -}}
