{{- if .Values.networkPolicy.enabled }}
{{- $own := dict "podSelector" (dict "matchLabels" (include "klamm.selector" (list . "") | fromYaml)) }}
{{- $clients := empty .Values.networkPolicy.clients | ternary list (append .Values.networkPolicy.clients $own) }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "klamm.metadata" (list . "" "") | nindent 2 }}
spec:
  podSelector: {{ toJson $own.podSelector }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 9093}, {port: 9094}]
      from:
        - podSelector:
            matchLabels:
              {{- include "klamm.selector" (list . "broker") | nindent 14 }}
    - ports: [{port: 9092}, {port: 9404}, {port: 8080}, {port: 8081}, {port: 8082}, {port: 8083}, {port: 8088}, {port: 9090}]
      from: {{ toJson $clients }}
{{- end }}
