{{- /* Generated secrets are kept: an upgrade reads them from the cluster, and an uninstall leaves them, like the volumes. */ -}}
{{- $name := include "klamm.name" . }}
{{- if and .Values.tls.enabled (not .Values.tls.existingSecret) }}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  {{- include "klamm.metadata" (list . "-tls" "broker") | nindent 2 }}
  annotations: {helm.sh/resource-policy: keep}
data:
  {{- with (lookup "v1" "Secret" .Release.Namespace (include "klamm.tlsSecret" .)).data }}
  {{- toYaml . | nindent 2 }}
  {{- else }}
  {{- $service := printf "%s.%s" $name .Release.Namespace }}
  {{- $hosts := list (printf "*.%s" (include "klamm.domain" .)) $name $service (printf "%s.svc" $service) (printf "%s.svc.%s" $service .Values.clusterDomain) }}
  {{- $authority := genCA (printf "%s CA" $name) 3650 }}
  {{- $certificate := genSignedCert $name nil $hosts 3650 $authority }}
  ca.crt: {{ b64enc $authority.Cert }}
  tls.crt: {{ b64enc $certificate.Cert }}
  tls.key: {{ b64enc $certificate.Key }}
  {{- end }}
{{- end }}
{{- if and .Values.sasl.enabled (not .Values.sasl.existingSecret) }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "klamm.metadata" (list . "-admin" "broker") | nindent 2 }}
  annotations: {helm.sh/resource-policy: keep}
data:
  admin-password: {{ lookup "v1" "Secret" .Release.Namespace (include "klamm.saslSecret" .) | dig "data" "admin-password" (randAlphaNum 32 | b64enc) }}
{{- end }}
