{{- $name := include "klamm.name" . -}}
{{- $urls := .Values.console.enabled | ternary (include "klamm.urls" . | fromJson) dict -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "klamm.metadata" (list . "" "broker") | nindent 2 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-nodes
  # No node is ready before a majority of the controllers runs. Updates still replace one Pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "klamm.selector" (list . "broker") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "klamm.selector" (list . "broker") | nindent 8 }}
      annotations:
        checksum/config: {{ include "klamm.server.properties" . | sha256sum }}
        prometheus.io/scrape: "true"
        prometheus.io/port: "9404"
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "klamm.pod" (list . "broker") | nindent 6 }}
      terminationGracePeriodSeconds: {{ int .Values.rollout.timeoutSeconds }}
      containers:
        - name: klamm
          {{- include "klamm.container" . | nindent 10 }}
          command: [bash, /etc/klamm/start]
          {{- with $urls }}
          args:
            {{- range $service, $option := dict "registry" "schema-registry" "connect" "connect-url" "sql" "sql-url" "balancer" "balancer-url" }}
            {{- with get $urls $service }}
            - --{{ $option }}={{ . }}
            {{- end }}
            {{- end }}
            {{- if $.Values.tls.enabled }}
            - --services-config=/etc/klamm/services.properties
            {{- if get . "registry" | hasPrefix "https" }}
            - --schema-registry-config=/etc/klamm/registry.properties
            {{- end }}
            {{- end }}
          {{- end }}
          resources: {{ toJson .Values.resources }}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: KAFKA_NODE_ID
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
            - {name: POD_HOST, value: "$(POD_NAME).{{ include "klamm.domain" . }}"}
            - {name: CONTROLLERS, value: {{ .Values.controllers | quote }}}
            # A volume's root may contain lost+found.
            - {name: KAFKA_LOG_DIRS, value: /var/lib/klamm/data}
            - {name: KLAMM_BOOTSTRAP_SERVER, value: "$(POD_HOST):9092"}
            - {name: KLAMM_COMMAND_CONFIG, value: /etc/klamm/client.properties}
            {{- if .Values.tls.enabled }}
            - name: TLS_KEY
              valueFrom: {secretKeyRef: {name: {{ include "klamm.tlsSecret" . | quote }}, key: tls.key}}
            - name: TLS_CERTIFICATE
              valueFrom: {secretKeyRef: {name: {{ include "klamm.tlsSecret" . | quote }}, key: tls.crt}}
            {{- end }}
            {{- if .Values.sasl.enabled }}
            - name: ADMIN_PASSWORD
              valueFrom: {secretKeyRef: {name: {{ include "klamm.saslSecret" . | quote }}, key: admin-password}}
            {{- end }}
          ports:
            - {name: clients, containerPort: 9092}
            - {name: controller, containerPort: 9093}
            - {name: internal, containerPort: 9094}
            - {name: http, containerPort: 9404}
            {{- if .Values.console.enabled }}
            - {name: console, containerPort: 8080}
            {{- end }}
          # /healthz also responds during log recovery, however long that takes.
          livenessProbe: {httpGet: {path: /healthz, port: http}, timeoutSeconds: 10, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /readyz, port: http}, timeoutSeconds: 5, periodSeconds: 2}
          lifecycle:
            preStop: {exec: {command: [bash, /etc/klamm/pre-stop]}}
          volumeMounts:
            - {name: data, mountPath: /var/lib/klamm}
            - {name: config, mountPath: /etc/klamm}
            {{- if .Values.tls.enabled }}
            - {name: ca, mountPath: /etc/klamm-ca}
            {{- end }}
            {{- if and .Values.tls.enabled $urls }}
            - {name: services-ca, mountPath: /etc/klamm-services-ca}
            {{- end }}
      volumes:
        {{- if and .Values.tls.enabled $urls }}
        - {name: services-ca, secret: {secretName: {{ include "klamm.servicesSecret" . | quote }}, items: [{key: ca.crt, path: ca.crt}]}}
        {{- end }}
        - {name: config, configMap: {name: {{ $name }}}}
        {{- if .Values.tls.enabled }}
        - {name: ca, secret: {secretName: {{ include "klamm.tlsSecret" . | quote }}, items: [{key: ca.crt, path: ca.crt}]}}
        {{- end }}
        {{- if not .Values.persistence.enabled }}
        - {name: data, emptyDir: {}}
        {{- end }}
  {{- if .Values.persistence.enabled }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: {{ .Values.persistence.size | quote }}}}
        {{- if kindIs "string" .Values.persistence.storageClass }}
        storageClassName: {{ .Values.persistence.storageClass | quote }}
        {{- end }}
  {{- end }}
{{- if .Values.podDisruptionBudget.enabled }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "klamm.metadata" (list . "" "broker") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "klamm.selector" (list . "broker") | nindent 6 }}
{{- end }}
