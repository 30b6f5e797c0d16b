---
# What `chaos run --on` and `loadgen coordinate --on` do in the namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: whitewater
  namespace: "{namespace}"
rules:
  # Read its label.
  - apiGroups: [""]
    resources: [namespaces]
    resourceNames: ["{namespace}"]
    verbs: [get]
  - apiGroups: [batch]
    resources: [jobs]
    verbs: [create, list, delete]
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list]
  # Read why a Job gets no pod.
  - apiGroups: [""]
    resources: [events]
    verbs: [list]
  # `kubectl exec` connects with `get` since version 1.30, and with `create` before.
  - apiGroups: [""]
    resources: [pods/exec]
    verbs: [create, get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: whitewater
  namespace: "{namespace}"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: whitewater
subjects:
  - {subject}
