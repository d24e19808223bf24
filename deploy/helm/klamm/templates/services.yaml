{{- $urls := include "klamm.urls" . | fromJson }}
{{- range $name, $url := $urls }}
{{- $service := get $.Values.services $name }}
{{- $port := splitList ":" $url | last | int }}
{{- $hasLogin := and $.Values.sasl.enabled (not $service.existingSecret) }}
{{- $scheme := (urlParse $url).scheme }}
{{- $config := dict "config.providers" "env" "config.providers.env.class" "org.apache.kafka.common.config.provider.EnvVarConfigProvider" "config.providers.env.param.allowlist.pattern" "POD_IP" }}
{{- $_ := set $config "listeners" (printf "http://0.0.0.0:%d" $port) }}
{{- $_ := set $config "advertised.listeners" (printf "%s://${env:POD_IP}:%d" $scheme $port) }}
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
{{- $properties := include "klamm.properties" (mergeOverwrite $config (include "klamm.serviceSecurity" (list $ $name) | fromJson) $service.config) | trim }}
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
  client.properties: |
    {{- include "klamm.client.properties" $ | nindent 4 }}
  {{- ($.Files.Glob "files/start-service").AsConfig | nindent 2 }}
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
        prometheus.io/scheme: {{ $scheme }}
        prometheus.io/port: {{ $port | quote }}
    spec:
      {{- include "klamm.pod" (list $ $name) | nindent 6 }}
      {{- if $hasLogin }}
      # Only this container has the administrator's password. It is repeated until the cluster is up.
      initContainers:
        - name: user
          {{- include "klamm.container" $ | nindent 10 }}
          command:
            - bash
            - -c
            - |
              klamm user add klamm-{{ $name }} --role service:{{ $name }} --password-file /etc/klamm-login/password &&
                echo "$ADMIN_PASSWORD" | klamm user add admin
          resources: {{ toJson $service.resources }}
          env:
            - {name: KLAMM_BOOTSTRAP_SERVER, value: {{ include "klamm.bootstrap" $ | quote }}}
            - {name: KLAMM_COMMAND_CONFIG, value: /etc/klamm/client.properties}
            - name: ADMIN_PASSWORD
              valueFrom: {secretKeyRef: {name: {{ include "klamm.saslSecret" $ | quote }}, key: admin-password}}
          volumeMounts:
            - {name: config, mountPath: /etc/klamm}
            - {name: klamm-login, mountPath: /etc/klamm-login}
            {{- if $.Values.tls.enabled }}
            - {name: ca, mountPath: /etc/klamm-ca}
            {{- end }}
      {{- end }}
      containers:
        - name: {{ $name }}
          {{- include "klamm.container" $ | nindent 10 }}
          command: [bash, /etc/klamm/start-service]
          args: [{{ $name }}, serve, --bootstrap-server, {{ include "klamm.bootstrap" $ | quote }}]
          resources: {{ toJson $service.resources }}
          env:
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
          {{- with $service.existingSecret }}
          envFrom:
            - secretRef: {name: {{ quote . }}}
          {{- end }}
          ports:
            - {name: {{ $scheme }}, containerPort: {{ $port }}}
          livenessProbe: {httpGet: {path: /healthz, port: {{ $port }}, scheme: {{ upper $scheme }}}, timeoutSeconds: 10, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /readyz, port: {{ $port }}, scheme: {{ upper $scheme }}}, timeoutSeconds: 5, periodSeconds: 2}
          volumeMounts:
            - {name: config, mountPath: /etc/klamm}
            - {name: state, mountPath: /var/lib/klamm}
            - {name: tmp, mountPath: /tmp}
            - {name: klamm-run, mountPath: /run/klamm}
            {{- if $hasLogin }}
            - {name: klamm-login, mountPath: /etc/klamm-login}
            {{- end }}
            {{- if $.Values.tls.enabled }}
            - {name: klamm-tls, mountPath: /etc/klamm-tls}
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
        - {name: klamm-run, emptyDir: {medium: Memory}}
        {{- if $hasLogin }}
        - {name: klamm-login, secret: {secretName: {{ include "klamm.name" $ }}-{{ $name }}-login}}
        {{- end }}
        {{- if $.Values.tls.enabled }}
        - {name: klamm-tls, secret: {secretName: {{ include "klamm.servicesSecret" $ | quote }}}}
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
