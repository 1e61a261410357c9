{{/* The configuration of the bundled NATS. Takes (dict "root" $ "routes" HOSTS). */}}
{{- define "troupe.natsConfig" -}}
{{- $values := .root.Values -}}
{{- $tls := include "troupe.internalTls" .root -}}
# With --name instead, the server would refuse to reload.
server_name: $POD_NAME
port: 4222
http_port: 8222
{{- if not $values.open }}
pid_file: "/run/nats/pid"
# NATS resolves an include relative to this file.
include "../../run/nats/users.conf"
{{- end }}
{{- if $tls }}
tls { cert_file: "/secrets/tls.crt", key_file: "/secrets/tls.key" }
{{- end }}
{{- if gt (len .routes) 1 }}
cluster {
  name: {{ include "troupe.name" .root | quote }}
  port: 6222
  # Clients reconnect through the Service, because pod addresses change.
  no_advertise: true
  {{- if $tls }}
  tls { cert_file: "/secrets/tls.crt", key_file: "/secrets/tls.key", ca_file: "/secrets/ca.crt" }
  {{- end }}
  {{- if $values.open }}
  routes: [
    {{- range .routes }}
    "nats://{{ . }}:6222"
    {{- end }}
  ]
  {{- else }}
  include "../../run/nats/routes.conf"
  {{- end }}
}
{{- end }}
{{- with $values.nats.extraConfig }}
{{ . }}
{{- end }}
{{- end -}}

{{/* A container that generates the included files. Takes the same argument. */}}
{{- define "troupe.natsUsers" -}}
{{ include "troupe.container" .root }}
{{ include "troupe.script" (list .root "nats-users") }}
{{ include "troupe.scriptResources" .root }}
env:
  - name: TROUPE_CLUSTER
    value: {{ include "troupe.cluster" .root | quote }}
  - name: ROUTES
    value: {{ join " " .routes }}
volumeMounts:
  - name: run
    mountPath: /run/nats
  - name: secrets
    mountPath: /secrets
    readOnly: true
{{- end -}}
