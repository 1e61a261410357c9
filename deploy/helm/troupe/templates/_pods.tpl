{{/* The fields that all pods share. */}}
{{- define "troupe.pod" -}}
automountServiceAccountToken: false
# A Service named troupe would otherwise define TROUPE_* variables.
enableServiceLinks: false
securityContext:
  {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- range $field := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $.Values $field }}
{{ $field }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- end -}}

{{/* The fields that all containers with the Troupe image share. */}}
{{- define "troupe.container" -}}
{{- $image := .Values.image -}}
{{- if $image.digest -}}
image: "{{ $image.repository }}@{{ $image.digest }}"
{{- else -}}
{{- /* A number in a values file is a float, which would be printed with an exponent. */ -}}
{{- $tag := ternary $image.tag (toString (int64 $image.tag)) (kindIs "string" $image.tag) -}}
image: "{{ $image.repository }}:{{ $tag | default .Chart.AppVersion }}"
{{- end }}
imagePullPolicy: {{ $image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  {{- toYaml .Values.securityContext | nindent 2 }}
{{- end -}}

{{- define "troupe.shutdownDelay" -}}
{{- with .Values.shutdownDelaySeconds -}}
lifecycle:
  preStop:
    sleep:
      seconds: {{ int . }}
{{- end -}}
{{- end -}}

{{/* The resources of containers that only run a script. */}}
{{- define "troupe.scriptResources" -}}
resources:
  requests:
    cpu: 10m
    memory: 32Mi
  limits:
    memory: 256Mi
{{- end -}}

{{/* The command that runs a script from files/. Takes (list $ NAME). */}}
{{- define "troupe.script" -}}
command:
  - sh
  - -c
  - |
    {{- (first .).Files.Get (printf "files/%s.sh" (last .)) | trim | nindent 4 }}
  - {{ last . }}
{{- end -}}

{{/* Spreads a component's pods over hosts and zones. Takes (list $ COMPONENT). */}}
{{- define "troupe.spread" -}}
{{- $values := (first .).Values -}}
{{- $selector := dict "matchLabels" (include "troupe.selector" . | fromYaml) -}}
{{- $host := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $selector -}}
affinity:
  {{- with $values.nodeAffinity }}
  nodeAffinity: {{ toJson . }}
  {{- end }}
  podAntiAffinity:
    {{- if eq $values.spread.hosts "required" }}
    requiredDuringSchedulingIgnoredDuringExecution:
      {{- toYaml (list $host) | nindent 6 }}
    {{- else }}
    preferredDuringSchedulingIgnoredDuringExecution:
      {{- toYaml (list (dict "weight" 100 "podAffinityTerm" $host)) | nindent 6 }}
    {{- end }}
topologySpreadConstraints:
  - topologyKey: {{ quote $values.zone.label }}
    maxSkew: 1
    whenUnsatisfiable: {{ ternary "DoNotSchedule" "ScheduleAnyway" (eq $values.spread.zones "required") }}
    labelSelector:
      {{- toYaml $selector | nindent 6 }}
{{- end -}}

{{/* A volume with credentials for the Kubernetes API, so that only the container that needs them gets them. */}}
{{- define "troupe.kubernetesVolume" -}}
- name: kubernetes
  projected:
    sources:
      - serviceAccountToken:
          path: token
          expirationSeconds: 600
      - configMap:
          name: kube-root-ca.crt
{{- end -}}

{{/* The settings file. JSON scalars and arrays are valid TOML, whereas toToml would write 16 as 16.0. */}}
{{- define "troupe.settings" -}}
{{- $url := ternary (printf "https://%s" .Values.ingress.host) (include "troupe.url" .) .Values.ingress.enabled -}}
{{- $settings := mergeOverwrite (dict "public_url" $url) (omit .Values.settings "limits") -}}
{{- with .Values.backup }}
{{- if .to }}
{{- $_ := merge $settings (dict "backup_to" .to "backup_schedule" .schedule "backup_keep" .keep) }}
{{- with .recipients }}{{ $_ := set $settings "backup_recipients" . }}{{ end }}
{{- end }}
{{- end }}
{{- range $name, $value := $settings }}
{{- if not (kindIs "invalid" $value) }}
{{ $name }} = {{ toRawJson $value }}
{{- end }}
{{- end }}
{{- if kindIs "map" .Values.settings.limits }}
[limits]
{{- range $name, $value := .Values.settings.limits }}
{{- if not (kindIs "invalid" $value) }}
{{ $name }} = {{ toRawJson $value }}
{{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{/* The environment of a node and of its init container. */}}
{{- define "troupe.environment" -}}
{{- $name := include "troupe.name" . -}}
{{- $internalTls := include "troupe.internalTls" . -}}
{{- $bundled := printf "%s://%s-nats.%s:4222" (ternary "tls" "nats" (not (empty $internalTls))) $name (include "troupe.domain" .) -}}
- name: TROUPE_NAME
  valueFrom:
    fieldRef:
      fieldPath: metadata.name
- name: TROUPE_CLUSTER
  value: {{ include "troupe.cluster" . | quote }}
- name: TROUPE_CONFIG
  value: /run/troupe/troupe.toml
- name: TROUPE_DATA
  value: /data
- name: TROUPE_HTTP
  value: "{{ .Values.bindAddress }}:7070"
- name: TROUPE_BUS
  value: {{ .Values.nats.url | default $bundled | quote }}
{{- /* Neither this nor any other field depends on the exact number of replicas, so scaling restarts no pod. */}}
- name: TROUPE_EXPECT
  value: {{ ternary "1" "3" (eq (int .Values.replicas) 1) | quote }}
- name: TROUPE_REPLACE_MEMBER
  value: "true"
{{- /* The previous release ignores this variable, whereas it would reject the setting in its file. */}}
{{- if .Values.holdUpgrade }}
- name: TROUPE_HOLD_UPGRADE
  value: "true"
{{- end }}
{{- if not .Values.open }}
- name: TROUPE_SECRETS
  value: /secrets
{{- /* An installation has agreed to this. An upgrade continues without that, also on new volumes. */}}
{{- if not .Values.tls.enabled }}
- name: TROUPE_PLAIN_HTTP
  value: "true"
{{- end }}
{{- end }}
{{- if include "troupe.direct" . }}
- name: TROUPE_DIRECT
  value: "{{ .Values.bindAddress }}:7071"
- name: TROUPE_DIRECT_ADVERTISE
  value: $(TROUPE_NAME).{{ include "troupe.peerDomain" . }}
{{- end }}
{{- /* With a secrets directory, this only permits unencrypted direct connections. The access rules still apply. */}}
{{- if or .Values.open (and (include "troupe.direct" .) (not $internalTls)) }}
- name: TROUPE_OPEN
  value: "true"
{{- end }}
{{- with .Values.s3.region }}
- name: AWS_REGION
  value: {{ quote . }}
{{- end }}
{{- with .Values.s3.endpoint }}
- name: AWS_ENDPOINT_URL
  value: {{ quote . }}
{{- end }}
{{- /* Named one by one, so that Kubernetes reports a missing key. */}}
{{- range $key := ternary (list) (list "AWS_ACCESS_KEY_ID" "AWS_SECRET_ACCESS_KEY") (empty .Values.s3.existingSecret) }}
- name: {{ $key }}
  valueFrom:
    secretKeyRef:
      name: {{ $.Values.s3.existingSecret | quote }}
      key: {{ $key }}
{{- end }}
{{- end -}}

{{/* The mounts of a node and of its init container. */}}
{{- define "troupe.mounts" -}}
- name: data
  mountPath: /data
- name: run
  mountPath: /run/troupe
- name: tmp
  mountPath: /tmp
{{- if not .Values.open }}
- name: secrets
  mountPath: /secrets
  readOnly: true
{{- end }}
{{- with .Values.extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end -}}
