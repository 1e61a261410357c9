{{- include "troupe.defaults" . -}}
{{- with .Values.monitoring.serviceMonitor }}
{{- if .enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "troupe.metadata" (list $ "monitoring" "") | fromYaml | merge (dict "labels" .labels) | toYaml | nindent 2 }}
spec:
  # The headless Service, which also lists the pods that are not ready.
  selector:
    matchLabels:
      {{- include "troupe.selector" (list $ "node") | nindent 6 }}
  jobLabel: app.kubernetes.io/name
  endpoints:
    - port: http
      path: /metrics
      scheme: {{ include "troupe.scheme" $ }}
      interval: {{ .interval }}
      # Worker metrics have their own `namespace` label.
      honorLabels: true
      relabelings:
        # The alert rules and the dashboard select and group by this label.
        - action: replace
          targetLabel: troupe_cluster
          replacement: {{ $.Release.Namespace }}/{{ include "troupe.name" $ }}
        # A pod's name survives its replacement, unlike its address.
        - action: replace
          sourceLabels: [__meta_kubernetes_pod_name]
          targetLabel: instance
      {{- if not $.Values.open }}
      authorization:
        credentials: {{ toJson $.Values.secrets.metricsToken }}
      {{- end }}
      {{- if $.Values.tls.enabled }}
      tlsConfig:
        serverName: {{ include "troupe.serverName" $ }}
        {{- if $.Values.tls.privateCA }}
        ca:
          secret:
            name: {{ include "troupe.tlsSecret" $ | quote }}
            key: ca.crt
        {{- end }}
      {{- end }}
{{- end }}
{{- end }}
{{- with .Values.monitoring.prometheusRule }}
{{- if .enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "troupe.metadata" (list $ "monitoring" "") | fromYaml | merge (dict "labels" .labels) | toYaml | nindent 2 }}
spec:
  {{- $rules := $.Files.Get "files/alerts.yaml" }}
  {{- if not (contains "groups:" $rules) }}
  {{- fail "files/alerts.yaml has no rules: it must be a symbolic link to deploy/monitoring/alerts.yaml, or a copy" }}
  {{- end }}
  {{- $rules | trim | nindent 2 }}
{{- end }}
{{- end }}
{{- with .Values.monitoring.dashboard }}
{{- if .enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "troupe.metadata" (list $ "monitoring" "-dashboard") | fromYaml | merge (dict "labels" .labels "annotations" .annotations) | toYaml | nindent 2 }}
data:
  troupe.json: {{ $.Files.Get "files/dashboard.json" | mustFromJson | toJson | quote }}
{{- end }}
{{- end }}
