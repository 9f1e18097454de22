# Generated from the chart in cmd/dist/chart by `make dist-manifests`, for the namespace default.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: barograph
  labels:
    app.kubernetes.io/instance: barograph
    app.kubernetes.io/name: barograph
    app.kubernetes.io/version: 0.9.0
spec:
  replicas: 3
  serviceName: barograph-nodes
  podManagementPolicy: Parallel # The first pod cannot become ready until the others have started.
  selector:
    matchLabels:
      app.kubernetes.io/name: barograph
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: barograph
        app.kubernetes.io/name: barograph
        app.kubernetes.io/version: 0.9.0
    spec:
      terminationGracePeriodSeconds: 60
      serviceAccountName: barograph
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: barograph
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: barograph
      containers:
        - name: barograph
          image: registry.example.org/barograph:0.9.0
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          args:
            - serve
            - --config.file=/etc/barograph/barograph.yml
            - --config.auto-reload
            - --cluster.name=$(NAMESPACE)
            - --cluster.join=dns+barograph-nodes
            - --cluster.bootstrap-expect=3
            - --cluster.key-file=/etc/barograph-key/key
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: BAROGRAPH_REPLACE_BY_NAME # A pod with an empty volume takes the place of its predecessor.
              value: "true"
            - name: TMPDIR # Imports need a temporary file, and only the volume is writable.
              value: /data
            - name: BAROGRAPH_TOKEN_FILE # For the commands of kubectl exec.
              value: /etc/barograph-tokens/admin
          ports:
            - name: http
              containerPort: 11013
            - name: rpc
              containerPort: 11014
            - name: gossip
              containerPort: 11015
            - name: gossip-udp
              containerPort: 11015
              protocol: UDP
          # A rolling update moves on to the next pod once this one is ready, which requires this probe to pass. The probe
          # waits until the node has caught up on the samples that it missed, but does not wait for a pod that is down.
          startupProbe:
            httpGet:
              path: /-/ready?caught_up=true
              port: http
              scheme: HTTP
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 17280 # 24 hours: an empty volume may take hours to fill. Copying resumes after a restart.
          readinessProbe:
            httpGet:
              path: /-/ready
              port: http
              scheme: HTTP
            periodSeconds: 5
          livenessProbe:
            httpGet:
              path: /-/healthy
              port: http
              scheme: HTTP
            timeoutSeconds: 10
            failureThreshold: 12
          lifecycle:
            preStop: # Gives Kubernetes time to route clients to other pods before the node shuts down.
              sleep:
                seconds: 5
          resources: # The node derives its own memory limit from the container's.
            limits:
              memory: 2Gi
            requests:
              cpu: 500m
              memory: 2Gi
          volumeMounts:
            - name: data
              mountPath: /data
            - name: config
              mountPath: /etc/barograph
            - name: tokens
              mountPath: /etc/barograph-tokens
            - name: cluster-key
              mountPath: /etc/barograph-key
      volumes:
        - name: config
          configMap:
            name: barograph
        - name: tokens
          secret:
            secretName: "barograph-tokens"
        - name: cluster-key
          secret:
            secretName: "barograph-key"
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 100Gi
