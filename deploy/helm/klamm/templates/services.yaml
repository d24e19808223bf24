{{- $ports := dict "registry" 8081 "rest" 8082 "connect" 8083 "sql" 8088 "balancer" 9090 }}
{{- /* The prefixes of each service's Kafka client properties. */}}
{{- $clients := dict "registry" (list "kafkastore.") "rest" (list "client.") "connect" (list "" "producer." "consumer." "admin.") "sql" (list "") "balancer" (list "") }}
{{- $urls := dict }}
{{- range $name, $service := .Values.services }}
{{- if $service.enabled }}
{{- $scheme := get $service.config "listeners" | hasPrefix "https" | ternary "https" "http" }}
{{- $_ := set $urls $name (printf "%s://%s-%s.%s.svc.%s:%d" $scheme (include "klamm.name" $) $name $.Release.Namespace $.Values.clusterDomain (get $ports $name)) }}
{{- end }}
{{- end }}

{{- range $name, $url := $urls }}
{{- $service := get $.Values.services $name }}
{{- $port := get $ports $name }}
{{- $scheme := (urlParse $url).scheme }}
{{- $config := dict "config.providers" "env" "config.providers.env.class" "org.apache.kafka.common.config.provider.EnvVarConfigProvider" "config.providers.env.param.allowlist.pattern" "POD_IP" }}
{{- $_ := set $config "listeners" (printf "http://0.0.0.0:%d" $port) }}
{{- $_ := set $config "advertised.listeners" (printf "%s://${env:POD_IP}:%d" $scheme $port) }}
{{- range $prefix := get $clients $name }}
{{- $_ := set $config (print $prefix "security.protocol") (include "klamm.protocol" $) }}
{{- if $.Values.tls.enabled }}
{{- $_ := set $config (print $prefix "ssl.truststore.type") "PEM" }}
{{- $_ := set $config (print $prefix "ssl.truststore.location") "/etc/klamm-ca/ca.crt" }}
{{- end }}
{{- end }}
{{- if eq $name "connect" }}
{{- $group := get $service.config "group.id" | default "connect-cluster" }}
{{- $_ := set $config "group.id" $group }}
{{- range $topic, $suffix := dict "config" "configs" "offset" "offsets" "status" "status" }}
{{- $_ := set $config (print $topic ".storage.topic") (printf "%s-%s" (eq $group "connect-cluster" | ternary "connect" $group) $suffix) }}
{{- $_ := set $config (print $topic ".storage.replication.factor") -1 }}
{{- end }}
{{- range $part := list "key" "value" }}
{{- $_ := set $config (print $part ".converter") "org.apache.kafka.connect.json.JsonConverter" }}
{{- end }}
{{- end }}
{{- $links := dict "rest" (dict "schema.registry.url" $urls.registry) "connect" (dict "klamm.schema.registry.url" $urls.registry) "sql" (dict "ksql.schema.registry.url" $urls.registry "ksql.connect.url" $urls.connect "ksql.streams.state.dir" "/var/lib/klamm/state") }}
{{- range $key, $value := get $links $name | default dict }}
{{- if $value }}{{ $_ := set $config $key $value }}{{ end }}
{{- end }}
{{- $properties := include "klamm.properties" (mergeOverwrite $config $service.config) | trim }}
{{- $metadata := include "klamm.metadata" (list $ (print "-" $name) $name) }}
{{- $selector := include "klamm.selector" (list $ $name) }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- $metadata | nindent 2 }}
data:
  service.properties: |
    {{- $properties | nindent 4 }}
---
apiVersion: v1
kind: Service
metadata:
  {{- $metadata | nindent 2 }}
spec:
  selector:
    {{- $selector | nindent 4 }}
  ports:
    - {name: http, port: {{ $port }}}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- $metadata | nindent 2 }}
spec:
  replicas: {{ $service.replicas }}
  selector:
    matchLabels:
      {{- $selector | nindent 6 }}
  template:
    metadata:
      labels:
        {{- $selector | nindent 8 }}
      annotations:
        checksum/config: {{ sha256sum $properties }}
        prometheus.io/scrape: "true"
        prometheus.io/port: {{ $port | quote }}
    spec:
      {{- include "klamm.pod" (list $ $name) | nindent 6 }}
      containers:
        - name: {{ $name }}
          {{- include "klamm.container" $ | nindent 10 }}
          args: [{{ $name }}, serve, --config, /etc/klamm/service.properties, --config-from-env, --bootstrap-server, {{ include "klamm.bootstrap" $ | quote }}]
          resources: {{ toJson $service.resources }}
          env:
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
          {{- with $service.existingSecret }}
          envFrom:
            - secretRef: {name: {{ quote . }}}
          {{- end }}
          ports:
            - {name: http, containerPort: {{ $port }}}
          livenessProbe: {httpGet: {path: /healthz, port: http, scheme: {{ upper $scheme }}}, timeoutSeconds: 10, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /readyz, port: http, scheme: {{ upper $scheme }}}, timeoutSeconds: 5, periodSeconds: 2}
          volumeMounts:
            - {name: config, mountPath: /etc/klamm}
            - {name: state, mountPath: /var/lib/klamm}
            - {name: tmp, mountPath: /tmp}
            {{- if $.Values.tls.enabled }}
            - {name: ca, mountPath: /etc/klamm-ca}
            {{- end }}
            {{- range $service.volumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - {name: config, configMap: {name: {{ include "klamm.name" $ }}-{{ $name }}}}
        # All state is in topics. This holds copies of it.
        - {name: state, emptyDir: {}}
        - {name: tmp, emptyDir: {}}
        {{- if $.Values.tls.enabled }}
        - {name: ca, secret: {secretName: {{ include "klamm.tlsSecret" $ | quote }}, items: [{key: ca.crt, path: ca.crt}]}}
        {{- end }}
        {{- range $service.volumes }}
        - {{ toJson . }}
        {{- end }}
{{- if and $.Values.podDisruptionBudget.enabled (gt (int $service.replicas) 1) }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- $metadata | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- $selector | nindent 6 }}
{{- end }}
{{- end }}
