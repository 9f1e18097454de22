{{- $access := include "barograph.accessMode" . }}
{{- $trust := include "barograph.trustMode" . }}
{{- $generated := include "barograph.generated" . | fromJsonArray }}

{{- if and (or $generated (not $access) (not $trust)) (not (include "barograph.canLookUp" .)) }}
{{- fail "the chart cannot keep generated Secrets without access to the cluster, as in helm template and Argo CD; name existing ones in access.secretName and trust.secretName, as \"With Argo CD or without Helm\" in docs/operations/kubernetes.md describes. To keep a cluster of 0.8.0 running as it is, set access.mode=open unless it has users, and trust.mode=network unless it has clusterTLS" }}
{{- end }}

{{- $choices := list }}
{{- if not $access }}{{ $choices = append $choices "access.mode=open keeps serving every client without credentials, and access.mode=tokens requires tokens" }}{{ end }}
{{- if not $trust }}{{ $choices = append $choices "trust.mode=network keeps trusting every host that can reach the ports between nodes, and trust.mode=key requires a cluster key, for which all pods must restart at once" }}{{ end }}
{{- with $choices }}
{{- fail (printf "choose how this release is secured: %s. See \"Upgrade from 0.8.0\" in docs/operations/kubernetes.md" (join "; " .)) }}
{{- end }}

{{- /* Only the mode open may leave the nodes without users, so neither an ingress nor a service publishes them by accident. */}}
{{- $section := default dict ((.Values.config).barograph).access }}
{{- $disabled := eq (toString $section.enabled) "false" }}
{{- $hasUsers := and (or .Values.users $section) (not $disabled) }}
{{- if and (eq $access "open") $hasUsers }}
{{- fail "access.mode=open contradicts users and config.barograph.access; remove them, or set access.mode=users" }}
{{- end }}
{{- if and (ne $access "open") $disabled }}
{{- fail (printf "config.barograph.access.enabled=false contradicts access.mode=%s" $access) }}
{{- end }}
{{- if and (eq $access "users") (not $hasUsers) (not (regexMatch "--(web.config.file|config.barograph-file)" (join " " .Values.extraArgs))) }}
{{- fail "access.mode=users needs users, config.barograph.access, or a file with users in extraArgs" }}
{{- end }}
{{- if and (eq $trust "tls") (or (eq (toString (.Values.trust).mode) "key") (.Values.trust).secretName) }}
{{- fail "a cluster key cannot be combined with clusterTLS; remove trust.mode and trust.secretName" }}
{{- end }}

{{- /*
A Secret is rendered only if it is missing, and as a hook. So it exists when the configuration is checked, and no upgrade, rollback
or uninstallation changes it.
*/}}
{{- range $kind := $generated }}
{{- $name := include (printf "barograph.%sSecret" $kind) $ }}
{{- if not (lookup "v1" "Secret" $.Release.Namespace $name) }}
{{- if has $kind (include "barograph.generatedBefore" $ | fromJsonArray) }}
{{- fail (printf "the Secret %s is missing, and the nodes use it; restore it, or create a new one as \"With Argo CD or without Helm\" in docs/operations/kubernetes.md describes" $name) }}
{{- end }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels:
    {{- include "barograph.objectLabels" $ | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-weight: "-1"
data:
  {{- if eq $kind "key" }}
  key: {{ randBytes 32 | printf "%s\n" | b64enc }}
  {{- else }}
  {{- range $user, $_ := include "barograph.tokenRoles" $ | fromYaml }}
  {{ $user }}: {{ randAlphaNum 43 | printf "bgt_%s" | b64enc }}
  {{- end }}
  {{- end }}
{{- end }}
{{- end }}
