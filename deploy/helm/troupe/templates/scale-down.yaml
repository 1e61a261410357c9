{{- include "troupe.defaults" . -}}
{{- $name := include "troupe.name" . -}}
{{- $policy := "before-hook-creation,hook-succeeded" -}}
{{- /* RBAC has no patterns for names, so list the claims of all ordinals that values.schema.json allows. */ -}}
{{- $surplusClaims := list -}}
{{- range untilStep (int .Values.replicas) 65 1 }}
{{- $surplusClaims = append $surplusClaims (printf "data-%s-%d" $name .) }}
{{- end }}
{{- range $step, $events := dict "drain" "pre-upgrade,pre-rollback" "remove" "post-upgrade,post-rollback" }}
{{- $metadata := include "troupe.metadata" (list $ "scale-down" (printf "-%s" $step)) }}
{{- $hook := dict "helm.sh/hook" $events "helm.sh/hook-weight" "-1" "helm.sh/hook-delete-policy" $policy }}
{{- with $ }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- $metadata | nindent 2 }}
  annotations:
    {{- toYaml $hook | nindent 4 }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- $metadata | nindent 2 }}
  annotations:
    {{- toYaml $hook | nindent 4 }}
rules:
  {{- if eq $step "drain" }}
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [{{ $name }}]
    verbs: [get]
  {{- else }}
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    resourceNames: {{ toJson $surplusClaims }}
    verbs: [delete]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- $metadata | nindent 2 }}
  annotations:
    {{- toYaml $hook | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}-{{ $step }}
subjects:
  - kind: ServiceAccount
    name: {{ $name }}-{{ $step }}
    namespace: {{ .Release.Namespace | quote }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- $metadata | nindent 2 }}
  annotations:
    helm.sh/hook: {{ $events }}
    helm.sh/hook-delete-policy: {{ $policy }}
    helm.sh/hook-output-log-policy: hook-failed
spec:
  # The script retries what can succeed later.
  backoffLimit: 0
  template:
    metadata:
      labels:
        {{- include "troupe.selector" (list . "scale-down") | nindent 8 }}
    spec:
      restartPolicy: Never
      serviceAccountName: {{ $name }}-{{ $step }}
      {{- include "troupe.pod" . | nindent 6 }}
      {{- with .Values.nodeAffinity }}
      affinity:
        nodeAffinity: {{ toJson . }}
      {{- end }}
      containers:
        - name: {{ $step }}
          {{- include "troupe.container" . | nindent 10 }}
          {{- include "troupe.script" (list . "scale-down") | nindent 10 }}
          args: [{{ $step }}]
          env:
            - name: NAMESPACE
              value: {{ .Release.Namespace | quote }}
            - name: STATEFULSET
              value: {{ $name }}
            - name: REPLICAS
              value: {{ .Values.replicas | quote }}
            - name: PEER_DOMAIN
              value: {{ include "troupe.peerDomain" . }}
            - name: URL
              value: {{ include "troupe.url" . }}
            - name: TIMEOUT_SECONDS
              value: {{ int .Values.scaleDown.timeoutSeconds | quote }}
            - name: TOKEN_SOURCE
              value: the key {{ .Values.secrets.adminToken.key }} of the Secret {{ .Values.secrets.adminToken.name }}
            - name: SETTINGS
              value: {{ include "troupe.settings" . | trim | replace "$" "$$" | quote }}
            {{- if include "troupe.internalTls" . }}
            - name: AUTHORITY
              value: /token/ca.crt
            {{- end }}
          {{- include "troupe.scriptResources" . | nindent 10 }}
          volumeMounts:
            - name: tmp
              mountPath: /tmp
            - name: token
              mountPath: /token
              readOnly: true
            - name: kubernetes
              mountPath: /kubernetes
              readOnly: true
      volumes:
        - name: tmp
          emptyDir: {}
        # Optional, because an upgrade that does not scale down needs neither.
        - name: token
          projected:
            defaultMode: 288 # 0440
            sources:
              - secret:
                  name: {{ .Values.secrets.adminToken.name | quote }}
                  optional: true
                  items:
                    - key: {{ .Values.secrets.adminToken.key | quote }}
                      path: admin
              {{- if include "troupe.internalTls" . }}
              - secret:
                  name: {{ include "troupe.tlsSecret" . | quote }}
                  optional: true
                  items:
                    - key: ca.crt
                      path: ca.crt
              {{- end }}
        {{- include "troupe.kubernetesVolume" . | nindent 8 }}
{{- end }}
{{- end }}
