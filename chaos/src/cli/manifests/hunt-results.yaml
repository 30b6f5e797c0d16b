# A pod from which `kubectl cp` copies the results of a hunt. Its image needs `sleep` and `tar`. It ends after an hour.
apiVersion: v1
kind: Pod
metadata:
  name: "{name}-results"
  namespace: "{namespace}"
  labels:
    app.kubernetes.io/name: whitewater-hunt-results
    app.kubernetes.io/instance: "{name}"
spec:
  restartPolicy: Never
  terminationGracePeriodSeconds: 1
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: results
      image: "{image}"
      command: [sleep, "3600"]
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
      volumeMounts:
        - name: results
          mountPath: /results
          readOnly: true
  volumes:
    - name: results
      persistentVolumeClaim:
        claimName: "{name}"
