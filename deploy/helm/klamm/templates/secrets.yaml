{{- /* Generated secrets are kept: an upgrade reads them from the cluster, and an uninstall leaves them, like the volumes. */ -}}
{{- $name := include "klamm.name" . }}
{{- $urls := include "klamm.urls" . | fromJson }}
{{- $authority := genCA (printf "%s CA" $name) 3650 }}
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
  {{- $certificate := genSignedCert $name nil $hosts 3650 $authority }}
  ca.crt: {{ b64enc $authority.Cert }}
  tls.crt: {{ b64enc $certificate.Cert }}
  tls.key: {{ b64enc $certificate.Key }}
  {{- end }}
{{- end }}
{{- if and .Values.tls.enabled (not .Values.tls.servicesSecret) (or $urls (not .Values.tls.existingSecret)) }}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  {{- include "klamm.metadata" (list . "-services-tls" "") | nindent 2 }}
  annotations: {helm.sh/resource-policy: keep}
data:
  {{- with (lookup "v1" "Secret" .Release.Namespace (include "klamm.servicesSecret" .)).data }}
  {{- toYaml . | nindent 2 }}
  {{- else }}
  {{- $hosts := list (printf "*.%s.pod.%s" .Release.Namespace .Values.clusterDomain) }}
  {{- range keys .Values.services | sortAlpha }}
  {{- $service := printf "%s-%s.%s" $name . $.Release.Namespace }}
  {{- $hosts = concat $hosts (list (printf "%s-%s" $name .) $service (printf "%s.svc" $service) (printf "%s.svc.%s" $service $.Values.clusterDomain)) }}
  {{- end }}
  {{- $certificate := genSignedCert (printf "%s-services" $name) nil $hosts 3650 $authority }}
  ca.crt: {{ b64enc $authority.Cert }}
  tls.crt: {{ b64enc $certificate.Cert }}
  tls.key: {{ b64enc $certificate.Key }}
  {{- end }}
{{- end }}
{{- range $service, $_ := $urls }}
{{- if and $.Values.sasl.enabled (not (get $.Values.services $service).existingSecret) }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "klamm.metadata" (list $ (printf "-%s-login" $service) $service) | nindent 2 }}
data:
  password: {{ lookup "v1" "Secret" $.Release.Namespace (printf "%s-%s-login" $name $service) | dig "data" "password" (randAlphaNum 32 | b64enc) }}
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
