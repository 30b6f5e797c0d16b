# A hunt in {shards} shards: an indexed Job, and a volume on which the results outlive its pods. The namespace has to exist, and
# Kubernetes has to be 1.29 or newer. A pod that is evicted or killed is replaced, and goes on where it was.
#
# The verdict is that of all shards together, and not the status of the Job. At any time, this fetches and merges them:
#
#     chaos manifests --namespace {namespace} --name {name} --hunt-results | kubectl apply -f -
#     kubectl --namespace {namespace} wait --for condition=Ready pod/{name}-results
#     kubectl --namespace {namespace} cp {name}-results:/results {name}
#     kubectl --namespace {namespace} delete pod/{name}-results
#     reports merge {name}
#
# As long as the claim exists, a Job of this name goes on with the hunt in it. For a new hunt, delete both, or choose another --name.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: "{name}"
  namespace: "{namespace}"
  labels:
    app.kubernetes.io/name: whitewater-hunt
    app.kubernetes.io/instance: "{name}"
spec:
  # The pods share it. In a cluster of one machine, ReadWriteOnce is enough.
  accessModes: [ReadWriteMany]
  storageClassName: {storage-class}
  resources:
    requests:
      storage: {storage}Gi
---
apiVersion: batch/v1
kind: Job
metadata:
  name: "{name}"
  namespace: "{namespace}"
  labels:
    app.kubernetes.io/name: whitewater-hunt
    app.kubernetes.io/instance: "{name}"
spec:
  completionMode: Indexed
  completions: {shards}
  parallelism: {shards}
  # A shard that fails does not stop the others.
  backoffLimitPerIndex: 6
  # Two pods must not hunt in one directory.
  podReplacementPolicy: Failed
  podFailurePolicy:
    rules:
      - action: Ignore
        onPodConditions:
          - type: DisruptionTarget
      # A verdict, or wrong options. Another pod would only say the same.
      - action: FailIndex
        onExitCodes:
          containerName: hunt
          operator: In
          values: [1, 2, 3, 4]
  template:
    metadata:
      labels:
        app.kubernetes.io/name: whitewater-hunt
        app.kubernetes.io/instance: "{name}"
    spec:
      restartPolicy: Never
      # Time to heal the faults and to write the record.
      terminationGracePeriodSeconds: 60
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: hunt
          image: "{image}"
          command: [chaos, hunt]
          args:
            - --shard=$(JOB_COMPLETION_INDEX)/{shards}
            - --out=/results/shard-$(JOB_COMPLETION_INDEX)
            - --resume
{arguments}
          # No limit: nodes that are throttled miss their deadlines.
          resources:
            requests:
              cpu: "{processors}"
              memory: 2Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: results
              mountPath: /results
            - name: tmp
              mountPath: /tmp
      volumes:
        - name: results
          persistentVolumeClaim:
            claimName: "{name}"
        - name: tmp
          emptyDir: {}
