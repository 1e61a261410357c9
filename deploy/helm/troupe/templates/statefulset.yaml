{{- include "troupe.defaults" . -}}
{{- $name := include "troupe.name" . -}}
{{- $scheme := include "troupe.scheme" . -}}
{{- $identity := and .Values.restore.from .Values.restore.identity.name -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "troupe.metadata" (list . "node" "") | nindent 2 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-nodes
  # No node is ready without a quorum, so pods cannot start one after another.
  podManagementPolicy: Parallel
  minReadySeconds: {{ int .Values.minReadySeconds }}
  selector:
    matchLabels:
      {{- include "troupe.selector" (list . "node") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- merge (include "troupe.selector" (list . "node") | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      annotations:
        {{- merge (dict "kubectl.kubernetes.io/default-container" "troupe") .Values.podAnnotations | toYaml | nindent 8 }}
    spec:
      serviceAccountName: {{ include "troupe.serviceAccount" . | quote }}
      terminationGracePeriodSeconds: {{ int .Values.terminationGracePeriodSeconds }}
      {{- include "troupe.pod" . | nindent 6 }}
      {{- include "troupe.spread" (list . "node") | nindent 6 }}
      initContainers:
        - name: prepare
          {{- include "troupe.container" . | nindent 10 }}
          {{- include "troupe.script" (list . "prepare") | nindent 10 }}
          env:
            {{- include "troupe.environment" . | nindent 12 }}
            - name: SETTINGS
              value: {{ include "troupe.settings" . | trim | replace "$" "$$" | quote }}
            - name: PEER_PREFIX
              value: {{ $scheme }}://{{ $name }}-
            - name: PEER_SUFFIX
              value: .{{ include "troupe.peerDomain" . }}:7070
            {{- if eq .Values.zone.source "node" }}
            - name: ZONE_LABEL
              value: {{ quote .Values.zone.label }}
            - name: NODE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            {{- else if eq .Values.zone.source "pod" }}
            - name: ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['{{ .Values.zone.label }}']
            {{- end }}
            {{- with .Values.restore.from }}
            - name: RESTORE_FROM
              value: {{ quote . }}
            {{- end }}
            {{- if not .Values.restore.paused }}
            - name: RESTORE_RESUMED
              value: "true"
            {{- end }}
            {{- if $identity }}
            - name: RESTORE_IDENTITY
              value: /restore/identity
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with .Values.extraEnvFrom }}
          envFrom: {{ toJson . }}
          {{- end }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            {{- include "troupe.mounts" . | nindent 12 }}
            {{- if eq .Values.zone.source "node" }}
            - name: kubernetes
              mountPath: /kubernetes
              readOnly: true
            {{- end }}
            {{- if $identity }}
            - name: restore
              mountPath: /restore
              readOnly: true
            {{- end }}
      containers:
        - name: troupe
          {{- include "troupe.container" . | nindent 10 }}
          command: [troupe, node]
          env:
            {{- include "troupe.environment" . | nindent 12 }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with .Values.extraEnvFrom }}
          envFrom: {{ toJson . }}
          {{- end }}
          ports:
            - name: http
              containerPort: 7070
            {{- if include "troupe.direct" . }}
            - name: direct
              containerPort: 7071
            {{- end }}
          {{- $ready := ternary "/readyz?scope=node&redundant=true" "/readyz?scope=node" .Values.probes.waitForRedundancy }}
          {{- range $probe, $path := dict "startup" "/healthz" "liveness" "/healthz" "readiness" $ready }}
          {{ $probe }}Probe:
            httpGet:
              path: {{ $path }}
              port: http
              scheme: {{ upper $scheme }}
            {{- toYaml (get $.Values.probes $probe) | nindent 12 }}
          {{- end }}
          {{- include "troupe.shutdownDelay" . | nindent 10 }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            {{- include "troupe.mounts" . | nindent 12 }}
      volumes:
        - name: run
          emptyDir: {}
        - name: tmp
          emptyDir: {}
        {{- if not .Values.open }}
        - name: secrets
          projected:
            defaultMode: 288 # 0440
            sources:
              - secret:
                  name: {{ .Values.secrets.existingSecret | quote }}
              {{- if .Values.tls.enabled }}
              - secret:
                  name: {{ include "troupe.tlsSecret" . | quote }}
              {{- end }}
        {{- end }}
        {{- if eq .Values.zone.source "node" }}
        {{- include "troupe.kubernetesVolume" . | nindent 8 }}
        {{- end }}
        {{- if $identity }}
        - name: restore
          secret:
            secretName: {{ .Values.restore.identity.name | quote }}
            defaultMode: 288 # 0440
            items:
              - key: {{ .Values.restore.identity.key | quote }}
                path: identity
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size | quote }}
{{- if and .Values.podDisruptionBudget.enabled (gt (int .Values.replicas) 1) }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "troupe.metadata" (list . "node" "") | nindent 2 }}
spec:
  # A shard has three replicas, whatever the number of nodes.
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "troupe.selector" (list . "node") | nindent 6 }}
{{- end }}
