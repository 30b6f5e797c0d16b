# A namespace for tests. Keep nothing else in it: whoever may start pods there can use everything that it contains.
apiVersion: v1
kind: Namespace
metadata:
  name: "{namespace}"
  labels:
    # Allows `chaos run --on` to start pods in it.
    whitewater: allowed
    # Pods have no rights on their machines.
    pod-security.kubernetes.io/enforce: restricted
