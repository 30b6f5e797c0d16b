---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {node}
  namespace: "{namespace}"
  labels:
    app.kubernetes.io/name: whitewater-store
    app.kubernetes.io/instance: {node}
spec:
  serviceName: whitewater-store
  replicas: 1
  # Otherwise, a change would restart all nodes at once.
  updateStrategy:
    type: OnDelete
  selector:
    matchLabels:
      app.kubernetes.io/name: whitewater-store
      app.kubernetes.io/instance: {node}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: whitewater-store
        app.kubernetes.io/instance: {node}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: whitewater-store
      containers:
        - name: server
          image: "{image}"
          command: [whitewater-server]
          args:
            - --node-id={node}
            - --port=50051
            - --listen=0.0.0.0
            - --advertise={address}
            - --peers={peers}
            - --data-dir=/data/node
            - --admin-token-file=/token/token
            - --metrics-port=9090
          ports:
            - name: grpc
              containerPort: 50051
            - name: metrics
              containerPort: 9090
          # Ten minutes to read the log.
          startupProbe:
            grpc:
              port: 50051
            periodSeconds: 5
            failureThreshold: 120
          livenessProbe:
            grpc:
              port: 50051
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Ready as long as it knows a leader.
          readinessProbe:
            grpc:
              port: 50051
              service: raft.KeyValueService
            periodSeconds: 5
          resources:
            requests:
              cpu: 500m
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /data
            - name: token
              mountPath: /token
              readOnly: true
      volumes:
        - name: token
          secret:
            secretName: whitewater-store
            # The server refuses a token that every user can read.
            defaultMode: 0440
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 10Gi
