{{/* The URL of each enabled service, as JSON. */}}
{{- define "klamm.urls" -}}
{{- $ports := dict "registry" 8081 "rest" 8082 "connect" 8083 "sql" 8088 "balancer" 9090 }}
{{- $urls := dict }}
{{- range $name, $service := .Values.services }}
{{- if $service.enabled }}
{{- $scheme := get $service.config "listeners" | default ($.Values.tls.enabled | ternary "https" "http") | hasPrefix "https" | ternary "https" "http" }}
{{- $_ := set $urls $name (printf "%s://%s-%s.%s.svc.%s:%d" $scheme (include "klamm.name" $) $name $.Release.Namespace $.Values.clusterDomain (get $ports $name)) }}
{{- end }}
{{- end }}
{{- toJson $urls }}
{{- end }}

{{- define "klamm.servicesSecret" -}}
{{ .Values.tls.servicesSecret | default (printf "%s-services-tls" (include "klamm.name" .)) }}
{{- end }}

{{/* Not empty if a service's `config` decides how its callers are authenticated. */}}
{{- define "klamm.ownAuthentication" -}}
{{- range $key, $_ := .config }}
{{- regexFind `^(authentication\.method|webserver\.security\.enable|klamm\.(balancer\.authorization|registry\.permissions\.file|(rest|sql)\.kafka\.identity))$` $key }}
{{- end }}
{{- end }}

{{/* The security settings of a service, as JSON. Takes the root context and its name. `start-service` replaces @POD@ and @PASSWORD@. */}}
{{- define "klamm.serviceSecurity" -}}
{{- $root := first . }}
{{- $name := last . }}
{{- $values := $root.Values }}
{{- $service := get $values.services $name }}
{{- $url := urlParse (get (include "klamm.urls" $root | fromJson) $name) }}
{{- $config := dict }}
{{- $isGoverned := and $values.sasl.enabled (not (include "klamm.ownAuthentication" $service)) }}

{{- /* The prefixes of each service's Kafka client properties. */}}
{{- $clients := get (dict "registry" (list "kafkastore.") "rest" (list "client.") "connect" (list "" "producer." "consumer." "admin.")) $name | default (list "") }}
{{- range $prefix := $clients }}
{{- $_ := set $config (print $prefix "security.protocol") (include "klamm.protocol" $root) }}
{{- if and $values.sasl.enabled (not $service.existingSecret) }}
{{- $_ := set $config (print $prefix "sasl.mechanism") "SCRAM-SHA-512" }}
{{- $_ := set $config (print $prefix "sasl.jaas.config") (printf `org.apache.kafka.common.security.scram.ScramLoginModule required username="klamm-%s" password="@PASSWORD@";` $name) }}
{{- end }}
{{- end }}

{{- if $values.tls.enabled }}
{{- $trusting := $clients }}
{{- if not (hasKey $service.config "listeners") }}
{{- $port := splitList ":" $url.host | last }}
{{- $prefix := get (dict "connect" "listeners.https." "balancer" "webserver.") $name }}
{{- $trusting = append $trusting (trimPrefix "webserver." $prefix) }}
{{- $_ := set $config "listeners" (printf "https://0.0.0.0:%s" $port) }}
{{- $_ := set $config "advertised.listeners" (printf "https://@POD@.%s.pod.%s:%s" $root.Release.Namespace $values.clusterDomain $port) }}
{{- $_ := set $config (print $prefix "ssl.keystore.type") "PEM" }}
{{- $_ := set $config (print $prefix "ssl.keystore.location") "/run/klamm/server.pem" }}
{{- if $isGoverned }}
{{- $_ := set $config "klamm.access.external.trust.system" true }}
{{- end }}
{{- if and (eq $name "sql") (not $values.sasl.enabled) }}
{{- $_ := set $config "klamm.sql.kafka.identity" "server" }}
{{- end }}
{{- end }}
{{- range $prefix := $trusting }}
{{- $_ := set $config (print $prefix "ssl.truststore.type") "PEM" }}
{{- /* Otherwise this store is also the one for external systems, such as object stores. */}}
{{- $isPrivate := or $isGoverned (has $prefix $clients) (keys $service.config | join " " | contains "ssl.client.auth") }}
{{- $_ := set $config (print $prefix "ssl.truststore.location") ($isPrivate | ternary "/run/klamm/ca.crt" "/run/klamm/all-cas.crt") }}
{{- end }}
{{- end }}

{{- if $isGoverned }}
{{- $_ := set $config "authentication.method" "CLUSTER" }}
{{- $_ := set $config "authentication.skip.paths" "/metrics" }}
{{- end }}
{{- toJson $config }}
{{- end }}
