{{/* The prefix of all names. It leaves room for a Pod's revision hash in a label of 63 characters. */}}
{{- define "klamm.name" -}}
{{- (contains .Chart.Name .Release.Name) | ternary .Release.Name (printf "%s-%s" .Release.Name .Chart.Name) | trunc 50 | trimSuffix "-" -}}
{{- end }}

{{/* The domain of the nodes' DNS names. */}}
{{- define "klamm.domain" -}}
{{ include "klamm.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "klamm.bootstrap" -}}
{{ include "klamm.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}:9092
{{- end }}

{{- define "klamm.protocol" -}}
{{ if .Values.sasl.enabled }}SASL_{{ end }}{{ .Values.tls.enabled | ternary "SSL" "PLAINTEXT" }}
{{- end }}

{{- define "klamm.tlsSecret" -}}
{{ .Values.tls.existingSecret | default (printf "%s-tls" (include "klamm.name" .)) }}
{{- end }}

{{- define "klamm.saslSecret" -}}
{{ .Values.sasl.existingSecret | default (printf "%s-admin" (include "klamm.name" .)) }}
{{- end }}

{{/* Takes the root context and a component. */}}
{{- define "klamm.selector" -}}
app.kubernetes.io/name: klamm
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
{{- with last . }}
app.kubernetes.io/component: {{ . }}
{{- end }}
{{- end }}

{{/* Takes the root context, a suffix for the name, and a component. */}}
{{- define "klamm.metadata" -}}
{{- $root := first . -}}
name: {{ include "klamm.name" $root }}{{ index . 1 }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- include "klamm.selector" (list $root (last .)) | nindent 2 }}
  app.kubernetes.io/version: {{ $root.Chart.AppVersion | quote }}
  app.kubernetes.io/managed-by: {{ $root.Release.Service }}
{{- end }}

{{/* A map as the lines of a properties file. Helm reads numbers as floats, and would print large ones with an exponent. */}}
{{- define "klamm.properties" -}}
{{- range $key, $value := . }}
{{ $key }}={{ kindIs "string" $value | ternary $value (toJson $value) | replace "\\" "\\\\" | replace "\n" "\\n" | replace "\r" "\\r" }}
{{- end }}
{{- end }}

{{/* What the Pods of nodes and services share. Takes the root context and a component. */}}
{{- define "klamm.pod" -}}
{{- $values := (first .).Values -}}
automountServiceAccountToken: false
# A Service named `kafka` would otherwise add variables that look like configuration.
enableServiceLinks: false
securityContext: {{ toJson $values.podSecurityContext }}
imagePullSecrets: {{ toJson $values.image.pullSecrets }}
nodeSelector: {{ toJson $values.nodeSelector }}
tolerations: {{ toJson $values.tolerations }}
{{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "klamm.selector" . | fromYaml)) }}
{{- if and (eq $values.antiAffinity "required") (eq (last .) "broker") }}
affinity:
  podAntiAffinity:
    requiredDuringSchedulingIgnoredDuringExecution: [{{ toJson $term }}]
{{- else if ne $values.antiAffinity "none" }}
affinity:
  podAntiAffinity:
    preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: {{ toJson $term }}}]
{{- end }}
{{- end }}

{{/* What their containers share. */}}
{{- define "klamm.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion | toString) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext: {{ toJson .Values.securityContext }}
{{- end }}
