{{- include "troupe.defaults" . -}}
{{- /* Rules that span several values. values.schema.json checks each value on its own. */ -}}
{{- $values := .Values -}}
{{- if not $values.image.repository }}
{{- fail "image.repository is required: build deploy/Dockerfile, push the image, and set image.repository to its name" }}
{{- end }}
{{- if and (kindIs "float64" $values.image.tag) (ge (float64 $values.image.tag) 1e15) }}
{{- fail "image.tag is a number that has lost digits: put it in quotes" }}
{{- end }}
{{- if not (regexMatch "^[a-z]([-a-z0-9]*[a-z0-9])?$" (include "troupe.name" .)) }}
{{- fail (printf "`%s` cannot name a Service: set fullnameOverride to a letter followed by letters, digits and dashes" (include "troupe.name" .)) }}
{{- end }}
{{- if not (regexMatch "^[A-Za-z0-9_-]+$" (include "troupe.cluster" .)) }}
{{- fail "the release's name is not a valid cluster name: set cluster to a name of letters, digits, - and _" }}
{{- end }}
{{- if eq (int $values.replicas) 2 }}
{{- fail "replicas is 2, but two nodes cannot tolerate the loss of one: use 3 or more, or 1 for development" }}
{{- end }}

{{- if $values.open }}
{{- if $values.secrets.existingSecret }}
{{- fail "open and secrets.existingSecret are both set: unset open to secure the cluster" }}
{{- end }}
{{- if $values.tls.enabled }}
{{- fail "tls.enabled requires a secrets directory: unset open, and set secrets.existingSecret" }}
{{- end }}
{{- if or $values.ingress.enabled (ne $values.service.type "ClusterIP") }}
{{- fail "open with an Ingress or an external Service would give everyone full access: set secrets.existingSecret instead" }}
{{- end }}
{{- else if not $values.secrets.existingSecret }}
{{- fail "secrets.existingSecret is required: run `troupe secrets new secrets --admin NAME` and store the directory in a Secret (see docs/operate/kubernetes.md), or set open=true to run without authentication" }}
{{- end }}

{{- with $values.tls }}
{{- if and .enabled (eq (empty .existingSecret) (empty .issuerRef)) }}
{{- fail "tls.enabled requires exactly one of tls.existingSecret and tls.issuerRef" }}
{{- end }}
{{- if and .issuerRef (not .issuerRef.name) }}
{{- fail "tls.issuerRef requires tls.issuerRef.name" }}
{{- end }}
{{- if and (not .enabled) (or .existingSecret .issuerRef .serverName) }}
{{- fail "tls.existingSecret, tls.issuerRef and tls.serverName have no effect: set tls.enabled=true" }}
{{- end }}
{{- if and .enabled (not .privateCA) (not .serverName) }}
{{- fail "tls.privateCA=false requires tls.serverName: set it to a name in the certificate" }}
{{- end }}
{{- if and .enabled (not .privateCA) (eq (toString $values.direct) "true") }}
{{- fail "direct=true requires a certificate that names the pods: set tls.privateCA=true or direct=auto" }}
{{- end }}
{{- end }}

{{- if and .Release.IsInstall (not (or $values.open $values.tls.enabled $values.plainHttp)) }}
{{- fail "tokens would cross the network unencrypted: set tls.enabled, or plainHttp=true if the network encrypts" }}
{{- end }}
{{- if and $values.ingress.enabled (not $values.ingress.host) }}
{{- fail "ingress.enabled requires ingress.host" }}
{{- end }}
{{- if and (or $values.backup.to $values.restore.from) (not $values.s3.existingSecret) (not $values.s3.workloadIdentity) }}
{{- fail "backup.to and restore.from need credentials: set s3.existingSecret or s3.workloadIdentity" }}
{{- end }}
{{- if and $values.backup.recipients (not $values.backup.to) }}
{{- fail "backup.recipients is set, but no backups are taken: set backup.to" }}
{{- end }}
{{- if and .Release.IsInstall $values.backup.to (not $values.backup.recipients) }}
{{- fail "backups would not be encrypted: set backup.recipients to a public key from `age-keygen`, or to [none]" }}
{{- end }}
{{- if le (int $values.terminationGracePeriodSeconds) (int $values.shutdownDelaySeconds) }}
{{- fail "terminationGracePeriodSeconds must exceed shutdownDelaySeconds, or nodes are killed before they hand over" }}
{{- end }}

{{- $owners := dict "cluster" "cluster" "bus" "nats.url" "http" "bindAddress" "expect" "replicas" "open" "open" "plain_http" "plainHttp" "secrets" "secrets.existingSecret" "zone" "zone.source" "data" "persistence" "name" "fullnameOverride" "replace_member" "replicas" "hold_upgrade" "holdUpgrade" }}
{{- range $name, $_ := $values.settings }}
{{- $owner := get $owners $name }}
{{- if hasPrefix "direct" $name }}{{ $owner = "direct" }}{{ end }}
{{- if has $name (list "backup_to" "backup_schedule" "backup_keep" "backup_recipients") }}{{ $owner = replace "_" "." $name }}{{ end }}
{{- if $owner }}
{{- fail (printf "settings.%s is set by the chart: remove it, and see the value %s" $name $owner) }}
{{- end }}
{{- end }}
