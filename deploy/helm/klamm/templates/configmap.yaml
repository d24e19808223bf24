apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "klamm.metadata" (list . "" "broker") | nindent 2 }}
data:
  # An upgrade compares these with its values.
  controllers: {{ .Values.controllers | quote }}
  protocol: {{ include "klamm.protocol" . }}
  server.properties: |
    {{- include "klamm.server.properties" . | nindent 4 }}
  client.properties: |
    {{- include "klamm.client.properties" . | nindent 4 }}
  {{- range $file, $prefix := dict "registry" "schema.registry." "services" "" }}
  {{ $file }}.properties: |
    {{ $prefix }}ssl.truststore.type=PEM
    {{ $prefix }}ssl.truststore.location=/etc/klamm-services-ca/ca.crt
  {{- end }}
  {{- (.Files.Glob "files/*").AsConfig | nindent 2 }}
