{{- if gt (int .Values.controllers) (int .Values.replicas) }}
{{- fail "controllers must not exceed replicas" }}
{{- end }}

{{- $installed := lookup "v1" "ConfigMap" .Release.Namespace (include "klamm.name" .) }}
{{- $controllers := dig "data" "controllers" (toString .Values.controllers) $installed }}
{{- if ne $controllers (toString .Values.controllers) }}
{{- fail (printf "controllers cannot be changed: the cluster has %s. The operator can scale controllers" $controllers) }}
{{- end }}

{{- $managed := `^(node\.id|broker\.id|process\.roles|cluster\.id|log\.dirs?|metadata\.log\.dir|(advertised\.)?listeners|listener\..*|controller\.(listener\.names|quorum\.(voters|bootstrap\.servers))|(security\.)?inter\.broker\.(listener\.name|protocol)|ssl\.(key|trust)store\..*|sasl\.(enabled|mechanism|jaas)\..*|authorizer\.class\.name|config\.providers.*|klamm\.(http|console)\.(listener|enable))$` }}
{{- range $key, $_ := .Values.config }}
{{- if regexMatch $managed $key }}
{{- fail (printf "config.%s is set by the chart: use the values tls, sasl, console or clusterId" $key) }}
{{- end }}
{{- end }}

{{- range $name := list "tls" "sasl" }}
{{- $security := get $.Values $name }}
{{- if and $security.existingSecret (not $security.enabled) }}
{{- fail (printf "%s.existingSecret has no effect without %s.enabled=true" $name $name) }}
{{- end }}
{{- end }}

{{- $protocol := dig "data" "protocol" (include "klamm.protocol" .) $installed }}
{{- if ne $protocol (include "klamm.protocol" .) }}
{{- fail (printf "the nodes use %s, and restarted nodes could not reach the others: uninstall the release, which keeps the volumes, and install it again" $protocol) }}
{{- end }}

{{- if and .Values.tls.servicesSecret (not .Values.tls.enabled) }}
{{- fail "tls.servicesSecret has no effect without tls.enabled=true" }}
{{- end }}
{{- if and .Values.networkPolicy.clients (not .Values.networkPolicy.enabled) }}
{{- fail "networkPolicy.clients has no effect without networkPolicy.enabled=true" }}
{{- end }}
