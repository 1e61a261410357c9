{{- include "troupe.defaults" . -}}
{{- if not .Values.nats.url }}
{{- $name := printf "%s-nats" (include "troupe.name" .) }}
{{- $tls := include "troupe.internalTls" . }}
{{- $secured := not .Values.open }}
{{- $routes := list }}
{{- range until (int .Values.nats.replicas) }}
{{- $routes = append $routes (printf "%s-%d.%s-routes.%s" $name . $name (include "troupe.domain" $)) }}
{{- end }}
{{- $config := include "troupe.natsConfig" (dict "root" . "routes" $routes) }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "troupe.metadata" (list . "nats" "-nats") | nindent 2 }}
data:
  nats.conf: |
    {{- $config | nindent 4 }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "troupe.metadata" (list . "nats" "-nats") | nindent 2 }}
spec:
  selector:
    {{- include "troupe.selector" (list . "nats") | nindent 4 }}
  ports:
    - name: nats
      appProtocol: tcp
      port: 4222
---
apiVersion: v1
kind: Service
metadata:
  {{- include "troupe.metadata" (list . "nats" "-nats-routes") | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "troupe.selector" (list . "nats") | nindent 4 }}
  ports:
    - name: routes
      appProtocol: tcp
      port: 6222
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "troupe.metadata" (list . "nats" "-nats") | nindent 2 }}
spec:
  replicas: {{ .Values.nats.replicas }}
  serviceName: {{ $name }}-routes
  podManagementPolicy: Parallel
  minReadySeconds: {{ int .Values.minReadySeconds }}
  selector:
    matchLabels:
      {{- include "troupe.selector" (list . "nats") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "troupe.selector" (list . "nats") | nindent 8 }}
      annotations:
        checksum/config: {{ sha256sum $config }}
        kubectl.kubernetes.io/default-container: nats
    spec:
      terminationGracePeriodSeconds: {{ int .Values.terminationGracePeriodSeconds }}
      {{- include "troupe.pod" . | nindent 6 }}
      {{- include "troupe.spread" (list . "nats") | nindent 6 }}
      {{- if $secured }}
      # The container `reload` signals the server.
      shareProcessNamespace: true
      initContainers:
        - name: users
          args: [once]
          {{- include "troupe.natsUsers" (dict "root" . "routes" $routes) | nindent 10 }}
      {{- end }}
      containers:
        - name: nats
          image: {{ .Values.nats.image | quote }}
          args: [--config, /etc/nats/nats.conf]
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
          ports:
            - name: nats
              containerPort: 4222
            - name: routes
              containerPort: 6222
            - name: monitor
              containerPort: 8222
          {{- range $probe := list "liveness" "readiness" }}
          {{ $probe }}Probe:
            httpGet:
              path: /healthz
              port: monitor
            {{- toYaml (get $.Values.probes $probe) | nindent 12 }}
          {{- end }}
          {{- include "troupe.shutdownDelay" . | nindent 10 }}
          resources:
            {{- toYaml .Values.nats.resources | nindent 12 }}
          volumeMounts:
            - name: config
              mountPath: /etc/nats
              readOnly: true
            {{- if $secured }}
            - name: run
              mountPath: /run/nats
            - name: secrets
              mountPath: /secrets
              readOnly: true
        - name: reload
          args: [watch]
          {{- include "troupe.natsUsers" (dict "root" . "routes" $routes) | nindent 10 }}
            {{- end }}
      volumes:
        - name: config
          configMap:
            name: {{ $name }}
        {{- if $secured }}
        - name: run
          emptyDir:
            medium: Memory
        - name: secrets
          projected:
            defaultMode: 288 # 0440
            sources:
              - secret:
                  name: {{ .Values.secrets.existingSecret | quote }}
                  items:
                    - key: access.toml
                      path: access.toml
                    - key: nats.password
                      path: nats.password
              {{- if $tls }}
              - secret:
                  name: {{ include "troupe.tlsSecret" . | quote }}
              {{- end }}
        {{- end }}
{{- if and .Values.podDisruptionBudget.enabled (gt (int .Values.nats.replicas) 1) }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "troupe.metadata" (list . "nats" "-nats") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "troupe.selector" (list . "nats") | nindent 6 }}
{{- end }}
{{- end }}
