# The operator's account, with permissions in the namespace `kafka`: docs/operate/kubernetes-operator.md.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: klamm-operator
  namespace: kafka
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: klamm-operator
rules:
  # `update` sets finalizers and removes annotations.
  - apiGroups: [kafka.strimzi.io]
    resources: [kafkas, kafkanodepools, kafkatopics, kafkausers, kafkaconnects, kafkaconnectors, kafkarebalances]
    verbs: [get, list, watch, update]
  - apiGroups: [kafka.strimzi.io]
    resources:
      - kafkas/status
      - kafkanodepools/status
      - kafkatopics/status
      - kafkausers/status
      - kafkaconnects/status
      - kafkaconnectors/status
      - kafkarebalances/status
    verbs: [update]
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch, create, update, delete]
  - apiGroups: [""]
    resources: [services, secrets, configmaps, persistentvolumeclaims]
    verbs: [get, list, create, update, delete]
  - apiGroups: [apps]
    resources: [deployments]
    verbs: [get, list, watch, create, update, delete]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [get, create, update]
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [get, list, create, update, delete]
---
# Each further namespace needs such a binding. For --all-namespaces, make it a ClusterRoleBinding.
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: klamm-operator
  namespace: kafka
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: klamm-operator}
subjects:
  - {kind: ServiceAccount, name: klamm-operator, namespace: kafka}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: klamm-operator-lease
  namespace: kafka
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [klamm-operator]
    verbs: [get, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: klamm-operator-lease
  namespace: kafka
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: klamm-operator-lease}
subjects:
  - {kind: ServiceAccount, name: klamm-operator, namespace: kafka}
---
# Only for `rack.topologyKey`, which is a label of nodes.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: klamm-operator-nodes
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: klamm-operator-nodes
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: klamm-operator-nodes}
subjects:
  - {kind: ServiceAccount, name: klamm-operator, namespace: kafka}
