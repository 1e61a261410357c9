{{- include "troupe.defaults" . -}}
apiVersion: v1
kind: Service
metadata:
  {{- include "troupe.metadata" (list . "api" "") | nindent 2 }}
  {{- with .Values.service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "troupe.selector" (list . "node") | nindent 4 }}
  ports:
    - name: {{ include "troupe.scheme" . }}
      appProtocol: {{ include "troupe.scheme" . }}
      port: {{ .Values.service.port }}
      targetPort: http
---
apiVersion: v1
kind: Service
metadata:
  {{- include "troupe.metadata" (list . "node" "-nodes") | nindent 2 }}
spec:
  clusterIP: None
  # Nodes must reach each other to become ready, and Prometheus must also scrape those that are not.
  publishNotReadyAddresses: true
  selector:
    {{- include "troupe.selector" (list . "node") | nindent 4 }}
  ports:
    - name: http
      appProtocol: {{ include "troupe.scheme" . }}
      port: 7070
    {{- if include "troupe.direct" . }}
    - name: direct
      appProtocol: tcp
      port: 7071
    {{- end }}
