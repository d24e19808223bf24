{{- define "klamm.server.properties" -}}
{{- $name := include "klamm.name" . -}}
{{- $domain := include "klamm.domain" . -}}
{{- $protocol := include "klamm.protocol" . -}}
{{- $voters := list -}}
{{- range $id := until (int .Values.controllers) -}}
{{- $voters = append $voters (printf "%d@%s-%d.%s:9093" $id $name $id $domain) -}}
{{- end -}}
{{- /* The defaults follow the controllers, not the replicas, so that scaling restarts no node. */ -}}
{{- $factor := min 3 .Values.controllers -}}
{{- $defaults := dict "default.replication.factor" $factor "min.insync.replicas" (min 2 $factor) -}}
{{- $_ := set $defaults "offsets.topic.replication.factor" $factor -}}
{{- range $topic := list "transaction.state.log" "share.coordinator.state.topic" -}}
{{- $_ := set $defaults (print $topic ".replication.factor") $factor -}}
{{- $_ := set $defaults (print $topic ".min.isr") (min 2 $factor) -}}
{{- end -}}
{{- if .Values.sasl.enabled -}}
{{- $_ := set $defaults "klamm.audit.topic" "_klamm_audit" -}}
{{- end -}}
config.providers=env
config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
cluster.id={{ .Values.clusterId | default (printf "%s/%s" .Release.Namespace $name | sha256sum | trunc 21 | printf "%sA") }}
controller.quorum.voters={{ join "," $voters }}
controller.listener.names=CONTROLLER
inter.broker.listener.name=INTERNAL
advertised.listeners=CLIENTS://${env:POD_HOST}:9092,INTERNAL://${env:POD_HOST}:9094
listener.security.protocol.map=CLIENTS:{{ $protocol }},INTERNAL:{{ $protocol }},CONTROLLER:{{ $protocol }}
klamm.http.listener=:9404
klamm.console.enable={{ .Values.console.enabled }}
{{- if .Values.console.enabled }}
klamm.console.listener=:8080
{{- if .Values.tls.enabled }}
klamm.console.ssl.enable=true
{{- end }}
{{- end }}
{{- if .Values.tls.enabled }}
ssl.keystore.type=PEM
ssl.keystore.key=${env:TLS_KEY}
ssl.keystore.certificate.chain=${env:TLS_CERTIFICATE}
ssl.truststore.type=PEM
ssl.truststore.location=/etc/klamm-ca/ca.crt
{{- end }}
{{- if .Values.sasl.enabled }}
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
sasl.mechanism.inter.broker.protocol=PLAIN
sasl.mechanism.controller.protocol=PLAIN
plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="${env:ADMIN_PASSWORD}" user_admin="${env:ADMIN_PASSWORD}";
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:admin{{ with get .Values.config "super.users" }};{{ . }}{{ end }}
{{- end }}
{{- $config := .Values.sasl.enabled | ternary (omit .Values.config "super.users") .Values.config }}
{{- include "klamm.properties" (mergeOverwrite $defaults $config) }}
{{- end }}

{{/* For `klamm` commands that are run in a node's Pod. */}}
{{- define "klamm.client.properties" -}}
config.providers=env
config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
security.protocol={{ include "klamm.protocol" . }}
{{- if .Values.tls.enabled }}
ssl.truststore.type=PEM
ssl.truststore.location=/etc/klamm-ca/ca.crt
{{- end }}
{{- if .Values.sasl.enabled }}
sasl.mechanism=PLAIN
sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="${env:ADMIN_PASSWORD}";
{{- end }}
{{- end }}
