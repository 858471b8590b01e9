# Names of stores resolve before these are ready: they need each other to become so.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: "{{ .Release.Name }}"}
  ports:
    - {name: grpc, port: 7480}
    - {name: https, port: 7481}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: "{{ .Release.Name }}"}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
spec:
  serviceName: {{ .Release.Name }}
  replicas: {{ .Values.replicas }}
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: {app: "{{ .Release.Name }}"}
  template:
    metadata:
      labels: {app: "{{ .Release.Name }}"}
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
            matchLabels: {app: "{{ .Release.Name }}"}
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      containers:
        - name: kvd
          image: {{ .Values.image | default (printf "kvd:%s" .Chart.AppVersion) }}
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: DOMAIN, value: "{{ .Release.Name }}.$(NAMESPACE).svc"}
            - {name: SEEDS, value: "{{ .Release.Name }}-0.$(DOMAIN):7480,{{ .Release.Name }}-1.$(DOMAIN):7480,{{ .Release.Name }}-2.$(DOMAIN):7480"}
            - {name: KVCTL_CONNECT, value: "$(SEEDS)"}
            - {name: KVD_TLS_DIR, value: /etc/kvd/tls}
            {{- with .Values.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with .Values.envFrom }}
          envFrom:
            {{- toYaml . | nindent 12 }}
          {{- end }}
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
            {{- range .Values.flags }}
            - {{ quote . }}
            {{- end }}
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
            limits: {cpu: "{{ .Values.cpu }}", memory: "{{ .Values.memory }}"}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kvd}
            - {name: tls, mountPath: /etc/kvd/tls, readOnly: true}
            - {name: tmp, mountPath: /var/tmp}
            {{- with .Values.volumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: tls
          secret: {secretName: "{{ .Values.tlsSecret }}", defaultMode: 288}
        # kvctl sorts the rows of a restore or an import there.
        - {name: tmp, emptyDir: {}}
        {{- with .Values.volumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: "{{ .Values.storage }}"}
