# Replicated SQLite in Kubernetes: three pods, each with an application and its member. See docs/containers.md.
# Replace DGRAFT_IMAGE and APPLICATION_IMAGE, and make the key first:
#     raftctl key new app.key && kubectl create secret generic key --from-file app.key
apiVersion: v1
kind: Service
metadata: {name: db}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # no member is ready until it has found the others
  selector: {app: db}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  serviceName: db
  replicas: 3
  podManagementPolicy: Parallel # the first start needs all members at once
  minReadySeconds: 40 # longer than the name server keeps an old address
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      affinity:
        podAntiAffinity: # a host that fails takes only one member with it, so each member needs a host
          requiredDuringSchedulingIgnoredDuringExecution:
          - {labelSelector: {matchLabels: {app: db}}, topologyKey: kubernetes.io/hostname}
      automountServiceAccountToken: false
      securityContext: {runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000}
      initContainers:
      - name: member
        restartPolicy: Always # a sidecar: starts before the application, and ends after it
        image: DGRAFT_IMAGE
        securityContext: &locked {readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
        command: [sh, -c]
        # The id is the pod's ordinal plus one. The first start waits a day for the other members: if it exited, kubelet
        # would delay the next one by up to 300 s.
        args:
        - exec dgraft-sqlite serve /data/app.db --id $((${HOSTNAME##*-} + 1))
          --members 1=db-0.db:7001,2=db-1.db:7001,3=db-2.db:7001
          --listen 0.0.0.0:7001 --key /keys/app.key --http 0.0.0.0:8080 --first-start-ms 86400000
        # The application starts when this succeeds. The threshold is huge because a member may only lack a majority.
        startupProbe: {httpGet: {path: /health, port: 8080}, periodSeconds: 1, failureThreshold: 1000000}
        readinessProbe: {httpGet: {path: /health, port: 8080}, periodSeconds: 2}
        livenessProbe: {httpGet: {path: /live, port: 8080}, periodSeconds: 10, failureThreshold: 3}
        volumeMounts: [{name: data, mountPath: /data}, {name: key, mountPath: /keys, readOnly: true}]
      containers:
      - name: app
        image: APPLICATION_IMAGE # opens /data/app.db, and has the package dgraft-sqlite of the member's version
        securityContext: *locked
        env:
        - {name: LD_PRELOAD, value: libdgraft_sqlite_preload.so}
        - {name: DGRAFT_SQLITE_REQUIRE, value: /data/app.db}
        volumeMounts: [{name: data, mountPath: /data}, {name: tmp, mountPath: /tmp}]
      volumes:
      - {name: key, secret: {secretName: key, defaultMode: 0440}} # dgraft refuses the default, 0644
      - {name: tmp, emptyDir: {}}
  volumeClaimTemplates:
  - metadata: {name: data}
    # Allow about eight times the size of the database: see "Disk space" in docs/operations.md.
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
