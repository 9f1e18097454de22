{{- if ne (empty .Values.clusterTLS.secretName) (empty .Values.clusterTLS.gossipSecretName) }}
{{- fail "set both clusterTLS.secretName and clusterTLS.gossipSecretName, or neither" }}
{{- end }}
{{- if and .Values.clusterTLS.serverName (empty .Values.clusterTLS.secretName) }}
{{- fail "clusterTLS.serverName requires clusterTLS.secretName" }}
{{- end }}
{{- /* Earlier charts lacked these two checks, so an upgrade only gets a warning in the notes. */}}
{{- if and .Values.clusterTLS.secretName (empty .Values.clusterTLS.serverName) (not .Release.IsUpgrade) }}
{{- fail "set clusterTLS.serverName to a DNS name that only the nodes' certificate has; otherwise every certificate of its issuer can pass as a node's" }}
{{- end }}
{{- if and (include "barograph.lacksZoneLabel" .) (not .Release.IsUpgrade) }}
{{- fail "zones.enabled needs Kubernetes 1.35, which gives pods the label topology.kubernetes.io/zone; if yours get it in another way, set zones.skipVersionCheck" }}
{{- end }}
{{- if and (.Values.kubernetesJobs).enabled (not .Values.rbac.enabled) }}
{{- fail "kubernetesJobs.enabled needs rbac.enabled, which gives the pods their token and permissions" }}
{{- end }}
{{- /* A lookup finds nothing without an API server, as in helm template. */}}
{{- if ne (toString (.Values.checks).replicas) "false" }}
{{- $running := dig "spec" "replicas" 0 (lookup "apps/v1" "StatefulSet" .Release.Namespace (include "barograph.name" .)) }}
{{- if gt (sub $running .Values.replicas) 1 }}
{{- fail (printf "going from %v to %v replicas would stop several nodes at once, and writes and queries would fail; drain and remove one at a time, as \"Scale\" in docs/operations/kubernetes.md describes, or set checks.replicas=false if they are all drained" $running .Values.replicas) }}
{{- end }}
{{- end }}
{{- /* With --reuse-values, Helm leaves out the defaults that the installed chart lacked. Parentheses allow for a missing section. */}}
{{- $alertmanager := or (.Values.alertmanager).config (.Values.alertmanager).secretName }}
{{- $dashboards := default list (.Values.dashboards).configMaps }}
{{- if (.Values.dashboards).files }}
{{- $dashboards = append $dashboards (printf "%s-dashboard-files" (include "barograph.name" .)) }}
{{- end }}
{{- $access := include "barograph.accessMode" . }}
{{- $trust := include "barograph.trustMode" . }}
{{- $extraEnv := dict }}
{{- range .Values.extraEnv }}{{ $_ := set $extraEnv .name true }}{{ end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "barograph.name" . }}
  labels:
    {{- include "barograph.objectLabels" $ | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ include "barograph.name" . }}-nodes
  podManagementPolicy: Parallel # The first pod cannot become ready until the others have started.
  selector:
    matchLabels:
      {{ include "barograph.labels" . }}
  template:
    metadata:
      labels:
        {{- include "barograph.podLabels" . | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      terminationGracePeriodSeconds: 60
      serviceAccountName: {{ include "barograph.name" . }}
      {{- include "barograph.podSettings" . | trim | nindent 6 }}
      {{- with .Values.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ ternary "DoNotSchedule" "ScheduleAnyway" .Values.zones.enabled }}
          labelSelector:
            matchLabels:
              {{ include "barograph.labels" . }}
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{ include "barograph.labels" . }}
      containers:
        - name: barograph
          {{- include "barograph.containerSettings" . | nindent 10 }}
          args:
            {{- include "barograph.args" . | nindent 12 }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: BAROGRAPH_REPLACE_BY_NAME # A pod with an empty volume takes the place of its predecessor.
              value: "true"
            {{- if not $extraEnv.TMPDIR }}
            - name: TMPDIR # Imports need a temporary file, and only the volume is writable.
              value: /data
            {{- end }}
            {{- if and (eq $access "tokens") (not $extraEnv.BAROGRAPH_TOKEN_FILE) }}
            - name: BAROGRAPH_TOKEN_FILE # For the commands of kubectl exec.
              value: /etc/barograph-tokens/admin
            {{- end }}
            {{- if and (eq $access "open") (not $extraEnv.BAROGRAPH_OPEN_ACCESS) }}
            - name: BAROGRAPH_OPEN_ACCESS # Keeps the node open while a rollback to 0.8.0 has already changed its file.
              value: "true"
            {{- end }}
            {{- if and (eq $trust "network") (not $extraEnv.BAROGRAPH_TRUSTED_NETWORK) }}
            - name: BAROGRAPH_TRUSTED_NETWORK
              value: "true"
            {{- end }}
            {{- if .Values.zones.enabled }}
            - name: ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- if or .Values.backup.secretName .Values.extraEnvFrom }}
          envFrom:
            {{- with .Values.backup.secretName }}
            - secretRef:
                name: {{ quote . }}
            {{- end }}
            {{- with .Values.extraEnvFrom }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- end }}
          ports:
            - name: http
              containerPort: 11013
            {{- if (.Values.otlpGRPC).enabled }}
            - name: grpc-otlp
              containerPort: 4317
            {{- end }}
            {{- if (.Values.push).enabled }}
            - name: http-push
              containerPort: 9091
            {{- end }}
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
              scheme: {{ default "HTTP" .Values.probeScheme }}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 17280 # 24 hours: an empty volume may take hours to fill. Copying resumes after a restart.
          readinessProbe:
            httpGet:
              path: /-/ready
              port: http
              scheme: {{ default "HTTP" .Values.probeScheme }}
            periodSeconds: 5
          livenessProbe:
            httpGet:
              path: /-/healthy
              port: http
              scheme: {{ default "HTTP" .Values.probeScheme }}
            timeoutSeconds: 10
            failureThreshold: 12
          lifecycle:
            preStop: # Gives Kubernetes time to route clients to other pods before the node shuts down.
              sleep:
                seconds: 5
          resources: # The node derives its own memory limit from the container's.
            {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - name: data
              mountPath: /data
            - name: config
              mountPath: /etc/barograph
            {{- if eq $access "tokens" }}
            - name: tokens
              mountPath: /etc/barograph-tokens
            {{- end }}
            {{- if eq $trust "key" }}
            - name: cluster-key
              mountPath: /etc/barograph-key
            {{- end }}
            {{- if .Values.clusterTLS.secretName }}
            - name: tls
              mountPath: /etc/barograph-tls
            {{- end }}
            {{- if $alertmanager }}
            - name: alertmanager
              mountPath: /etc/barograph-alertmanager
            {{- end }}
            {{- range $i, $name := $dashboards }}
            - name: dashboards-{{ $i }}
              mountPath: /etc/barograph-dashboards/{{ $name }}
            {{- end }}
            {{- range $i, $name := .Values.secrets }}
            - name: secret-{{ $i }}
              mountPath: /etc/barograph-secrets/{{ $name }}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: config
          configMap:
            name: {{ include "barograph.name" . }}
        {{- if eq $access "tokens" }}
        - name: tokens
          secret:
            secretName: {{ include "barograph.tokensSecret" . | quote }}
        {{- end }}
        {{- if eq $trust "key" }}
        - name: cluster-key
          secret:
            secretName: {{ include "barograph.keySecret" . | quote }}
        {{- end }}
        {{- with .Values.clusterTLS }}
        {{- if .secretName }}
        - name: tls
          projected:
            sources:
              - secret:
                  name: {{ quote .secretName }}
              - secret:
                  name: {{ quote .gossipSecretName }}
        {{- end }}
        {{- end }}
        {{- if $alertmanager }}
        - name: alertmanager
          projected:
            sources:
              {{- with .Values.alertmanager.secretName }}
              - secret:
                  name: {{ quote . }}
              {{- end }}
              {{- if or .Values.alertmanager.config .Values.alertmanager.templates }}
              - secret:
                  name: {{ include "barograph.name" . }}-alertmanager-files
              {{- end }}
        {{- end }}
        {{- range $i, $name := $dashboards }}
        - name: dashboards-{{ $i }}
          configMap:
            name: {{ quote $name }}
            optional: true # A missing dashboard must not keep a node from starting.
        {{- end }}
        {{- range $i, $name := .Values.secrets }}
        - name: secret-{{ $i }}
          secret:
            secretName: {{ quote $name }}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size }}
