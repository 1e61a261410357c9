{{- include "troupe.defaults" . -}}
{{- if and .Values.tls.enabled .Values.tls.issuerRef }}
{{- $name := include "troupe.name" . }}
{{- $domain := include "troupe.domain" . }}
{{- $names := prepend .Values.tls.extraDnsNames (include "troupe.serverName" .) }}
{{- if .Values.tls.privateCA }}
{{- /* localhost is for `kubectl port-forward`. */}}
{{- $names = concat $names (list "localhost" (printf "*.%s" (include "troupe.peerDomain" .))) }}
{{- $services := list $name }}
{{- if not .Values.nats.url }}
{{- $services = append $services (printf "%s-nats" $name) }}
{{- $names = append $names (printf "*.%s-nats-routes.%s" $name $domain) }}
{{- end }}
{{- range $services }}
{{- $namespaced := printf "%s.%s" . $.Release.Namespace }}
{{- $names = concat $names (list . $namespaced (printf "%s.svc" $namespaced) (printf "%s.%s" . $domain)) }}
{{- end }}
{{- end }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "troupe.metadata" (list . "node" "") | nindent 2 }}
spec:
  secretName: {{ include "troupe.tlsSecret" . | quote }}
  issuerRef: {{ toJson .Values.tls.issuerRef }}
  privateKey:
    algorithm: ECDSA
  usages: [digital signature, server auth{{ if .Values.tls.privateCA }}, client auth{{ end }}]
  dnsNames:
    {{- uniq $names | toYaml | nindent 4 }}
{{- end }}
