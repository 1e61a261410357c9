{{/*
Helm deletes a value that is left empty, as in `ingress:`, together with its default. This puts such defaults back, and
adds those that `--reuse-values` lacks. It changes .Values, and every template calls it because their order is not fixed.
*/}}
{{- define "troupe.defaults" -}}
{{- $defaults := .Files.Get "files/defaults.yaml" | fromYaml -}}
{{- if not (hasKey $defaults "image") -}}
{{- fail "files/defaults.yaml has no values: it must be a symbolic link to values.yaml, or a copy" -}}
{{- end -}}
{{- include "troupe.fill" (list .Values $defaults "") -}}
{{- end -}}

{{/* Takes (list VALUES DEFAULTS PREFIX). */}}
{{- define "troupe.fill" -}}
{{- $values := first . -}}
{{- $prefix := last . -}}
{{- /* These values are turned off by being left empty. */ -}}
{{- $off := dict "resources" dict "nats.resources" dict "podSecurityContext" dict "securityContext" dict "monitoring.dashboard.labels" dict "direct" false "zone.source" "none" "spread.hosts" "preferred" "podDisruptionBudget.enabled" false "minReadySeconds" 0 "shutdownDelaySeconds" 0 -}}
{{- range $key, $default := index . 1 -}}
  {{- $path := print $prefix $key -}}
  {{- $value := index $values $key -}}
  {{- if or (kindIs "invalid" $value) (eq (toString $value) "") -}}
    {{- $_ := set $values $key (ternary (get $off $path) $default (hasKey $off $path)) -}}
  {{- else if and (kindIs "map" $default) (not (hasKey $off $path)) (ne $path "settings") -}}
    {{- include "troupe.fill" (list $value $default (print $path ".")) -}}
  {{- end -}}
  {{- /* Helm keeps an empty value that has no default. */ -}}
  {{- if kindIs "map" $value -}}
    {{- range $name, $entry := $value }}{{ if kindIs "invalid" $entry }}{{ $_ := unset $value $name }}{{ end }}{{ end -}}
  {{- end -}}
{{- end -}}
{{- end -}}
