{{- /*
A running node keeps its configuration if a new one is invalid, but cannot start with it. So this hook checks the new files before
Helm changes anything. It does not run on a rollback, which must work whatever else fails.
*/}}
{{- if ne (toString (.Values.checks).config) "false" }}
{{- $name := printf "%s-check" (include "barograph.name" .) }}
{{- $files := include "barograph.checkVolumes" . | fromYaml }}
{{- $flags := include "barograph.checkFlags" . | fromYamlArray }}
{{- $commands := dict "config" (concat (list "check" "config") $flags (list "/etc/barograph/barograph.yml")) }}
{{- /* With --help, serve only parses its flags. */}}
{{- with include "barograph.literalExtraArgs" . | fromYamlArray }}
{{- $_ := set $commands "flags" (concat (include "barograph.args" $ | fromYamlArray) . (list "--help")) }}
{{- end }}
# It has no permissions. The configuration may name its token, which must exist.
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "barograph.checkMetadata" (dict "root" . "weight" -1) | nindent 2 }}
automountServiceAccountToken: {{ .Values.rbac.enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "barograph.checkMetadata" (dict "root" . "weight" -1) | nindent 2 }}
data:
  {{- include "barograph.configFiles" . | nindent 2 }}
{{- if (.Values.alertmanager).config }}
{{- $_ := set $commands "alertmanager" (list "check" "alertmanager" "/etc/barograph-alertmanager/alertmanager.yml") }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "barograph.checkMetadata" (dict "root" . "weight" -1) | nindent 2 }}
data:
  {{- include "barograph.alertmanagerFiles" . | nindent 2 }}
{{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "barograph.checkMetadata" (dict "root" . "weight" 0) | nindent 2 }}
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  template:
    metadata:
      {{- /* The services must not select this pod, and the sidecar of a service mesh would keep it running. */}}
      {{- $labels := dict "app.kubernetes.io/name" $name "sidecar.istio.io/inject" "false" }}
      labels:
        {{- toYaml (merge $labels (include "barograph.podLabels" . | fromYaml)) | nindent 8 }}
      annotations:
        linkerd.io/inject: disabled
    spec:
      restartPolicy: Never
      serviceAccountName: {{ $name }}
      {{- include "barograph.podSettings" . | trim | nindent 6 }}
      {{- with (.Values.affinity).nodeAffinity }}
      affinity:
        nodeAffinity:
          {{- toYaml . | nindent 10 }}
      {{- end }}
      containers:
        {{- range $container, $args := $commands }}
        - name: {{ $container }}
          {{- include "barograph.containerSettings" $ | nindent 10 }}
          args:
            {{- toYaml $args | nindent 12 }}
          resources:
            requests: {cpu: 10m, memory: 64Mi}
            {{- with ($.Values.resources).limits }}
            limits:
              {{- toYaml (pick . "cpu" "memory") | nindent 14 }}
            {{- end }}
          volumeMounts:
            {{- toYaml $files.mounts | nindent 12 }}
        {{- end }}
      volumes:
        {{- toYaml $files.volumes | nindent 8 }}
{{- end }}
