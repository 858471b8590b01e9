---
# Source: kvd/templates/kvd.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kvd
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: "kvd"}
---
# Source: kvd/templates/kvd.yaml
# Names of stores resolve before these are ready: they need each other to become so.
apiVersion: v1
kind: Service
metadata:
  name: kvd
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: "kvd"}
  ports:
    - {name: grpc, port: 7480}
    - {name: https, port: 7481}
---
# Source: kvd/templates/kvd.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kvd
spec:
  serviceName: kvd
  replicas: 3
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: {app: "kvd"}
  template:
    metadata:
      labels: {app: "kvd"}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 748
        runAsGroup: 748
        fsGroup: 748
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          # With fewer than three nodes a pod stays pending: two replicas on one node would fail together.
          minDomains: 3
          # Nodes that the pods can't use, such as a control plane, do not count as empty.
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: {app: "kvd"}
      containers:
        - name: kvd
          image: kvd:0.5.0
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: DOMAIN, value: "kvd.$(NAMESPACE).svc"}
            - {name: SEEDS, value: "kvd-0.$(DOMAIN):7480,kvd-1.$(DOMAIN):7480,kvd-2.$(DOMAIN):7480"}
            - {name: KVCTL_CONNECT, value: "$(SEEDS)"}
            - {name: KVD_TLS_DIR, value: /etc/kvd/tls}
          # No pod founds a cluster by itself: one that lost its volume would found a second one.
          command:
            - sh
            - -c
            - |
              trap exit TERM
              until [ -e store/KVD ] || kvctl --timeout-ms 2000 store list >/dev/null; do
                echo "waiting for the cluster; to found it, run in the first pod: kvd --found --data-dir store"
                sleep 2
              done
              flock store/LOCK true 2>/dev/null
              exec kvd "$@"
            - kvd
          workingDir: /var/lib/kvd
          args:
            - --data-dir=store
            - --listen=0.0.0.0:7480
            - --advertise=$(POD).$(DOMAIN):7480
            - --join=$(SEEDS)
            - --tls-dir=/etc/kvd/tls
            - --join-by-certificate
          ports:
            - {name: grpc, containerPort: 7480}
            - {name: https, containerPort: 7481}
          startupProbe:
            tcpSocket: {port: https}
            periodSeconds: 2
            failureThreshold: 1800
          # A rollout stops the next store only after this one has caught up.
          readinessProbe:
            httpGet: {scheme: HTTPS, port: https, path: /readyz}
            periodSeconds: 2
          # Not /healthz: a restart does not help a store whose groups have no leader.
          livenessProbe:
            tcpSocket: {port: https}
          resources:
            limits: {cpu: "2", memory: "4Gi"}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kvd}
            - {name: tls, mountPath: /etc/kvd/tls, readOnly: true}
            - {name: tmp, mountPath: /var/tmp}
      volumes:
        - name: tls
          secret: {secretName: "kvd-tls", defaultMode: 288}
        # kvctl sorts the rows of a restore or an import there.
        - {name: tmp, emptyDir: {}}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: "20Gi"}
