# Replace `klamm:latest`, in both places, with your build of Klamm's image.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: klamm-operator
  namespace: kafka
spec:
  # One is active. The other takes over, so that the Pods of a drained Kubernetes node are soon created again.
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: klamm-operator
  template:
    metadata:
      labels:
        # The network policy of Connect admits this label.
        app.kubernetes.io/name: klamm-operator
    spec:
      serviceAccountName: klamm-operator
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: klamm-operator
      containers:
        - name: operator
          image: klamm:latest
          imagePullPolicy: IfNotPresent
          args: [operator, -v, --image, "klamm:latest", --listen, "0.0.0.0:8080"]
          ports:
            - {name: http, containerPort: 8080}
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            timeoutSeconds: 5
          resources:
            requests: {cpu: 50m, memory: 64Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
