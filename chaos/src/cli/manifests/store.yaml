# The reference store of Whitewater: three nodes, each in a StatefulSet of its own, because each has its own flags.
#
# The namespace has to exist. All nodes need the same token, without which others could act as a node. Create both first:
#
#     kubectl create namespace {namespace}
#     openssl rand -hex 32 > token
#     kubectl --namespace {namespace} create secret generic whitewater-store --from-file=token
#
# The status of the cluster, and the way to wait until it can spare a node:
#
#     kubectl --namespace {namespace} exec whitewater-store-1-0 -- \
#         whitewater-server ctl --endpoint localhost:50051 status --wait --timeout 5m
#
# After a change of this file, the nodes keep running as they are. Delete one pod after the other, and wait after each.
#
# What clients and nodes send is not encrypted. With `--tls-cert` it is, but then Kubernetes cannot probe port 50051: use `httpGet` with the
# path `/metrics` and the port `metrics` instead.
apiVersion: v1
kind: Service
metadata:
  name: whitewater-store
  namespace: "{namespace}"
  labels:
    app.kubernetes.io/name: whitewater-store
spec:
  # Each node has a name of its own, and clients choose one.
  clusterIP: None
  # Nodes are not ready before they have found each other.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: whitewater-store
  ports:
    - name: grpc
      port: 50051
    - name: metrics
      port: 9090
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: whitewater-store
  namespace: "{namespace}"
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: whitewater-store
