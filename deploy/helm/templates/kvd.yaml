{{- define "kvd.ready" -}}
printf 'GET /readyz HTTP/1.0\r\n\r\n' | openssl s_client -quiet -connect 127.0.0.1:7481 2>/dev/null | grep -q '^HTTP/1.. 200'
{{- end -}}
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
      {{- if lt (int64 .Values.stopTimeoutSeconds) 1 }}
      {{- fail "stopTimeoutSeconds must be a positive number of seconds, without a unit" }}
      {{- end }}
      # The time for which the hook preStop may wait.
      terminationGracePeriodSeconds: {{ int64 .Values.stopTimeoutSeconds }}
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
            - {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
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
                echo "waiting for the cluster; to create it, run in the first pod: kvd --init --data-dir store"
                touch /var/tmp/waiting
                sleep 2
              done
              flock store/LOCK true 2>/dev/null
              rm -f /var/tmp/waiting /var/tmp/stop-now
              # A label has at most 63 bytes.
              [ ${#NODE} -le 63 ] || NODE=$(echo "$NODE" | md5sum | cut -c-32)
              exec kvd --label "host=$NODE" "$@"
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
          # The StatefulSet's controller deletes pods without regard to the others, so each store waits until
          # its groups can do without it.
          lifecycle:
            preStop:
              exec:
                command:
                  - sh
                  - -c
                  - |
                    # An image before 0.5.0 lacks the option.
                    kvctl store can-stop --help | grep -q -e --reserve || exit 0
                    unresolved=0 isolated=0
                    others=$(echo "$SEEDS" | tr , '\n' | grep -v "^$POD\." | paste -sd,)
                    while [ -e store/KVD ] && [ ! -e /var/tmp/stop-now ]; do
                      output=$(kvctl store can-stop --reserve --replicated-only --allow-unknown "$POD.$DOMAIN:7480" 2>&1) && break
                      echo "$output" >/proc/1/fd/1
                      # The service is deleted when the whole installation is. In an outage of DNS, no name resolves.
                      unresolved=$((unresolved + 1))
                      if getent hosts "$DOMAIN" || ! getent hosts kubernetes.default.svc; then unresolved=0; fi >/dev/null
                      # A store that is not ready and reaches no other one is part of no majority.
                      isolated=$((isolated + 1))
                      kvctl --connect "$others" --timeout-ms 2000 status >/dev/null 2>&1
                      if [ $? -le 1 ] || {{ template "kvd.ready" }}; then isolated=0; fi
                      [ $unresolved -lt 5 ] && [ $isolated -lt 5 ] || break
                      sleep 3
                    done
          # A pod that waits for the cluster passes all probes. Otherwise a rollout that corrects the first
          # installation would end at that pod.
          startupProbe:
            exec:
              command: [bash, -c, "[ -e /var/tmp/waiting ] || </dev/tcp/127.0.0.1/7481"]
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 1800
            terminationGracePeriodSeconds: 30
          # A rollout stops the next store only after this one has caught up.
          readinessProbe:
            exec:
              command:
                - sh
                - -c
                - |
                  [ -e /var/tmp/waiting ] || {{ template "kvd.ready" }}
            periodSeconds: 2
            timeoutSeconds: 5
          # Not /healthz: a restart does not help a store whose groups have no leader.
          livenessProbe:
            exec:
              command: [bash, -c, "[ -e /var/tmp/waiting ] || </dev/tcp/127.0.0.1/7481"]
            timeoutSeconds: 5
            terminationGracePeriodSeconds: 30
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
