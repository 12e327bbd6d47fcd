# Replicated SQLite in Kubernetes: three pods, each with an application and its member. See docs/containers.md.
# Replace DGRAFT_IMAGE and APPLICATION_IMAGE, and create the cluster key first:
#     raftctl key new app.key && kubectl create secret generic key --from-file app.key
apiVersion: v1
kind: Service
metadata: {name: db}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # no member is ready until it has found the others
  selector: {app: db}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: db}
spec:
  maxUnavailable: 1 # a drain evicts a member only while all the others are ready
  selector: {matchLabels: {app: db}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  serviceName: db
  replicas: 3
  podManagementPolicy: Parallel # the first start needs all members at once
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      affinity:
        podAntiAffinity: # each member needs its own host, so that the failure of a host stops only one member
          requiredDuringSchedulingIgnoredDuringExecution:
          - {labelSelector: {matchLabels: {app: db}}, topologyKey: kubernetes.io/hostname}
      automountServiceAccountToken: false
      securityContext: # with `locked` below, this meets the "restricted" Pod Security level
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        seccompProfile: {type: RuntimeDefault}
      initContainers:
      - name: member
        restartPolicy: Always # a sidecar: starts before the application, and ends after it
        image: DGRAFT_IMAGE
        securityContext: &locked
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
        resources: {requests: {cpu: 100m, memory: 128Mi}} # enough for a light load
        command: [sh, -c]
        # The id is the pod's ordinal plus one. A new member waits up to a day for the others, because kubelet would
        # delay its restart by up to 300 s if it gave up and exited.
        args:
        - exec dgraft-sqlite serve /data/app.db --id $((${HOSTNAME##*-} + 1))
          --members 1=db-0.db:7001,2=db-1.db:7001,3=db-2.db:7001
          --listen 0.0.0.0:7001 --key /keys/app.key --http 0.0.0.0:8080 --first-start-ms 86400000
        # The application starts when this probe succeeds. The threshold is huge because a restart does not help a
        # member that is waiting for a majority.
        startupProbe:
          httpGet: {path: /health, port: 8080}
          periodSeconds: 1
          timeoutSeconds: 5
          failureThreshold: 1000000
        # An update or a drain stops the next member as soon as this one is ready. By then, the others must know this
        # pod's new address, so the delay must be longer than the name server caches the old one (CoreDNS: 30 s).
        readinessProbe:
          httpGet: {path: /health, port: 8080}
          initialDelaySeconds: 40
          periodSeconds: 2
          timeoutSeconds: 5
        livenessProbe:
          httpGet: {path: /live, port: 8080}
          periodSeconds: 10
          timeoutSeconds: 5
          failureThreshold: 3
        volumeMounts: [{name: data, mountPath: /data}, {name: key, mountPath: /keys, readOnly: true}]
      containers:
      - name: app
        image: APPLICATION_IMAGE # opens /data/app.db, and has the package dgraft-sqlite of the member's version
        securityContext: *locked
        resources: {requests: {cpu: 100m, memory: 128Mi}} # replace with what your application needs
        env:
        - {name: LD_PRELOAD, value: libdgraft_sqlite_preload.so}
        - {name: DGRAFT_SQLITE_REQUIRE, value: /data/app.db}
        volumeMounts: [{name: data, mountPath: /data}, {name: tmp, mountPath: /tmp}]
      volumes:
      - {name: key, secret: {secretName: key, defaultMode: 0440}} # dgraft refuses the default, 0644
      - {name: tmp, emptyDir: {}}
  volumeClaimTemplates:
  - metadata: {name: data}
    # Allow about eight times the size of the database: see docs/disk-space.md.
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
