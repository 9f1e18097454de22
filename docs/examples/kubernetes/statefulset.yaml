apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: barograph
spec:
  replicas: 3
  serviceName: barograph-nodes
  podManagementPolicy: Parallel # A first node alone never gets ready.
  selector:
    matchLabels:
      app.kubernetes.io/name: barograph
  template:
    metadata:
      labels:
        app.kubernetes.io/name: barograph
    spec:
      terminationGracePeriodSeconds: 60
      serviceAccountName: barograph # See rbac.yaml.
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
          image: registry.example.org/barograph:0.1.0 # the registry that has the image
          args:
            - serve
            - --config.file=/etc/barograph/barograph.yml
            - --cluster.name=$(NAMESPACE)
            - --cluster.join=dns+barograph-nodes
            - --cluster.bootstrap-expect=3 # Stays 3 with more replicas.
            # - --web.enable-admin-api # for `barograph cluster drain`; every client of the service can use it
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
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
          # A rolling update replaces the next pod once this one is ready, and a pod is not ready before this probe has
          # passed. It waits until the node has received all that it missed, but not for a pod that is down.
          startupProbe:
            httpGet:
              path: /-/ready?caught_up=true
              port: http
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 17280 # 24 hours: an empty volume may take hours to fill. Copying continues after a restart.
          readinessProbe:
            httpGet:
              path: /-/ready
              port: http
            periodSeconds: 5
          livenessProbe:
            httpGet:
              path: /-/healthy
              port: http
            timeoutSeconds: 10
            failureThreshold: 12
          lifecycle:
            preStop: # Clients are sent elsewhere before the node stops.
              sleep:
                seconds: 5
          resources: # The memory that a node may use follows from the limit.
            requests:
              cpu: 500m
              memory: 2Gi
            limits:
              memory: 2Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /data
            - name: config
              mountPath: /etc/barograph
      volumes:
        - name: config
          configMap:
            name: barograph
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 100Gi
