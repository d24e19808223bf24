apiVersion: v1
kind: Service
metadata:
  {{- include "klamm.metadata" (list . "" "broker") | nindent 2 }}
spec:
  selector:
    {{- include "klamm.selector" (list . "broker") | nindent 4 }}
  ports:
    - {name: clients, port: 9092}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "klamm.metadata" (list . "-nodes" "broker") | nindent 2 }}
spec:
  clusterIP: None
  # Nodes must find each other before they are ready, and while they wait to be safe to stop.
  publishNotReadyAddresses: true
  selector:
    {{- include "klamm.selector" (list . "broker") | nindent 4 }}
  ports:
    - {name: clients, port: 9092}
    - {name: controller, port: 9093}
    - {name: internal, port: 9094}
{{- if .Values.console.enabled }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "klamm.metadata" (list . "-console" "broker") | nindent 2 }}
spec:
  # Each node has its own sessions.
  sessionAffinity: ClientIP
  selector:
    {{- include "klamm.selector" (list . "broker") | nindent 4 }}
  ports:
    - {name: console, port: 8080}
{{- end }}
{{- if .Values.metrics.podMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- include "klamm.metadata" (list . "" "") | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "klamm.selector" (list . "") | nindent 6 }}
  podMetricsEndpoints:
    - {port: http, path: /metrics}
    {{- if and .Values.tls.enabled (include "klamm.urls" . | fromJson) }}
    - port: https
      path: /metrics
      scheme: https
      tlsConfig:
        serverName: any.{{ .Release.Namespace }}.pod.{{ .Values.clusterDomain }}
        ca: {secret: {name: {{ include "klamm.servicesSecret" . | quote }}, key: ca.crt}}
    {{- end }}
{{- end }}
