# Three relays. See postraft-containers(7).
apiVersion: v1
kind: Service
metadata: {name: relays}
spec:
  clusterIP: None
  # No pod is ready until three have found each other, so they need these addresses and must start in parallel.
  publishNotReadyAddresses: true
  selector: {app: relay}
  ports: [{name: gossip, port: 7951}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: relay}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: relay}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: relay}
spec:
  serviceName: relays
  replicas: 3
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: relay}}
  template:
    metadata: {labels: {app: relay}}
    spec:
      enableServiceLinks: false
      automountServiceAccountToken: false
      securityContext:
        # This group gets the socket, the secret and the volumes. OnRootMismatch spares a volume while its top directory is unchanged.
        fsGroup: 101 # yours: id -g postfix
        fsGroupChangePolicy: OnRootMismatch
      topologySpreadConstraints:
      - topologyKey: kubernetes.io/hostname
        maxSkew: 1
        whenUnsatisfiable: ScheduleAnyway
        labelSelector: {matchLabels: {app: relay}}
      initContainers:
      # Postfix and the agent share one copy of the image's configuration.
      - name: config
        image: localhost/postfix:1 # yours
        command: [cp, -a, /etc/postfix/., /config]
        volumeMounts:
        - {name: config, mountPath: /config}
      # As a sidecar, the agent starts before Postfix and stops after it.
      - name: postraft
        image: localhost/postraft:3.0.0 # yours
        restartPolicy: Always
        env:
        - {name: POSTRAFT_JOIN, value: "relays"}
        - {name: POSTRAFT_BOOTSTRAP_EXPECT, value: "3"}
        - {name: POSTRAFT_HTTP, value: ":7952"}
        - {name: POSTRAFT_PROXYMAP_SOCKET, value: "/sockets/proxymap"}
        - {name: POSTRAFT_APPROVE_ALL_RAFT, value: "yes"}
        - {name: POSTRAFT_POSTFIX_CONFIG, value: "/etc/postfix"}
        - {name: POSTRAFT_SNAPSHOT_DIR, value: "/var/lib/postraft"}
        - {name: POSTRAFT_SNAPSHOT_KEEP, value: "3"}
        startupProbe:
          exec: {command: [postraft, status, --ready]}
          periodSeconds: 2
          timeoutSeconds: 5
          failureThreshold: 900
        readinessProbe:
          exec: {command: [postraft, status, --ready]}
          timeoutSeconds: 5
        livenessProbe:
          httpGet: {path: /livez, port: 7952}
          timeoutSeconds: 5
        resources: {limits: {memory: 1Gi}}
        securityContext:
          runAsNonRoot: true
          readOnlyRootFilesystem: true
          allowPrivilegeEscalation: false
          capabilities: {drop: [ALL]}
        volumeMounts:
        - {name: data, mountPath: /var/lib/postraft}
        - {name: secret, mountPath: /etc/postraft}
        - {name: sockets, mountPath: /sockets}
        - {name: config, mountPath: /etc/postfix, readOnly: true}
      containers:
      - name: postfix
        image: localhost/postfix:1 # yours
        ports: [{name: smtp, containerPort: 25}]
        readinessProbe:
          tcpSocket: {port: smtp}
          timeoutSeconds: 5
        volumeMounts:
        - {name: config, mountPath: /etc/postfix}
        # The queue is a subdirectory. If Postfix changed the top of the volume, the kubelet would change the modes of all queued mail.
        - {name: queue, mountPath: /var/spool/postfix, subPath: spool}
        - name: sockets
          mountPath: /var/spool/postfix/postraft
          readOnly: true
      volumes:
      - {name: config, emptyDir: {}}
      - {name: sockets, emptyDir: {}}
      - name: secret
        secret: {secretName: postraft, defaultMode: 0440}
  volumeClaimTemplates:
  - metadata: {name: data}
    spec:
      accessModes: [ReadWriteOnce]
      # The tables may fill a quarter of the agent's memory limit. The volume needs 18 times their size, plus 500 MB.
      resources: {requests: {storage: 5Gi}}
  - metadata: {name: queue}
    spec:
      accessModes: [ReadWriteOnce]
      resources: {requests: {storage: 10Gi}}
