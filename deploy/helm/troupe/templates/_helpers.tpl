{{/* The limit leaves room for suffixes, and for the revision hash that Kubernetes appends to a StatefulSet's name. */}}
{{- define "troupe.name" -}}
{{- $name := ternary .Release.Name (printf "%s-troupe" .Release.Name) (contains "troupe" .Release.Name) -}}
{{- .Values.fullnameOverride | default $name | trunc 46 | trimSuffix "-" -}}
{{- end -}}

{{- define "troupe.cluster" -}}
{{- .Values.cluster | default .Release.Name -}}
{{- end -}}

{{- define "troupe.domain" -}}
{{- .Release.Namespace }}.svc.{{ .Values.clusterDomain -}}
{{- end -}}

{{/* The domain under which each node's pod has a name. */}}
{{- define "troupe.peerDomain" -}}
{{- include "troupe.name" . }}-nodes.{{ include "troupe.domain" . -}}
{{- end -}}

{{- define "troupe.scheme" -}}
{{- ternary "https" "http" .Values.tls.enabled -}}
{{- end -}}

{{- define "troupe.serverName" -}}
{{- .Values.tls.serverName | default (printf "%s.%s" (include "troupe.name" .) (include "troupe.domain" .)) -}}
{{- end -}}

{{- define "troupe.url" -}}
{{- include "troupe.scheme" . }}://{{ include "troupe.serverName" . }}:{{ .Values.service.port -}}
{{- end -}}

{{- define "troupe.tlsSecret" -}}
{{- .Values.tls.existingSecret | default (printf "%s-tls" (include "troupe.name" .)) -}}
{{- end -}}

{{/* Not empty if the certificate names the pods and the Secret has its CA. */}}
{{- define "troupe.internalTls" -}}
{{- if and .Values.tls.enabled .Values.tls.privateCA }}true{{ end -}}
{{- end -}}

{{/* Not empty if nodes connect to each other directly. */}}
{{- define "troupe.direct" -}}
{{- $direct := toString .Values.direct -}}
{{- if or (eq $direct "true") (and (eq $direct "auto") (or .Values.open (include "troupe.internalTls" .))) -}}
true
{{- end -}}
{{- end -}}

{{- define "troupe.serviceAccount" -}}
{{- .Values.serviceAccount.name | default (ternary (include "troupe.name" .) "default" .Values.serviceAccount.create) -}}
{{- end -}}

{{/* Takes (list $ COMPONENT). */}}
{{- define "troupe.selector" -}}
app.kubernetes.io/name: troupe
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end -}}

{{/* Takes (list $ COMPONENT). */}}
{{- define "troupe.labels" -}}
{{- $root := first . -}}
{{ include "troupe.selector" . }}
app.kubernetes.io/version: {{ $root.Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ $root.Release.Service }}
helm.sh/chart: {{ printf "%s-%s" $root.Chart.Name $root.Chart.Version | replace "+" "_" }}
{{- end -}}

{{/* The name, namespace and labels of an object. Takes (list $ COMPONENT SUFFIX). */}}
{{- define "troupe.metadata" -}}
{{- $root := first . -}}
name: {{ include "troupe.name" $root }}{{ last . }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- include "troupe.labels" (initial .) | nindent 2 }}
{{- end -}}
