---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: "{service-account}"
  namespace: "{namespace}"
