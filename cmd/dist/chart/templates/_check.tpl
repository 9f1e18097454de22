{{/* The metadata of the objects of the configuration check. Its argument has the root and the hook's weight. */}}
{{- define "barograph.checkMetadata" -}}
name: {{ include "barograph.name" .root }}-check
labels:
  {{- include "barograph.objectLabels" .root | nindent 2 }}
annotations:
  helm.sh/hook: pre-install,pre-upgrade
  helm.sh/hook-weight: {{ quote .weight }}
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}

{{/* Those of the nodes' flags on which the validity of the configuration depends, as a list. */}}
{{- define "barograph.checkFlags" -}}
{{- $names := list "--enable-feature" "--storage.retention" "--web.config.file" "--config.barograph-file" }}
{{- $flags := list }}
{{- with .Values.retention }}{{ $flags = append $flags (printf "--storage.retention=%s" .) }}{{ end }}
{{- $previous := "" }}
{{- range $arg := include "barograph.literalExtraArgs" . | fromYamlArray }}
{{- if has $previous $names }}{{ $flags = append $flags (printf "%s=%s" $previous $arg) }}
{{- else if and (contains "=" $arg) (has (splitList "=" $arg | first) $names) }}{{ $flags = append $flags $arg }}
{{- end }}
{{- $previous = $arg }}
{{- end }}
{{- toYaml $flags }}
{{- end }}

{{/*
The volumes of the check, and their mounts. They have the paths of the nodes' volumes, and the new contents of the chart's own.
A Secret or ConfigMap of the user is optional, since a parent chart creates it only after this hook. A claim is left out, since
another pod may hold it.
*/}}
{{- define "barograph.checkVolumes" -}}
{{- $own := printf "%s-check" (include "barograph.name" .) }}
{{- $volumes := list (dict "name" "config" "configMap" (dict "name" $own)) }}
{{- $mounts := list (dict "name" "config" "mountPath" "/etc/barograph") }}

{{- $sources := list }}
{{- with (.Values.alertmanager).secretName }}{{ $sources = append $sources (dict "secret" (dict "name" . "optional" true)) }}{{ end }}
{{- if (.Values.alertmanager).config }}{{ $sources = append $sources (dict "secret" (dict "name" $own)) }}{{ end }}
{{- if $sources }}
{{- $volumes = append $volumes (dict "name" "alertmanager" "projected" (dict "sources" $sources)) }}
{{- $mounts = append $mounts (dict "name" "alertmanager" "mountPath" "/etc/barograph-alertmanager") }}
{{- end }}

{{- if eq (include "barograph.accessMode" .) "tokens" }}
{{- $volumes = append $volumes (dict "name" "tokens" "secret" (dict "secretName" (include "barograph.tokensSecret" .) "optional" true)) }}
{{- $mounts = append $mounts (dict "name" "tokens" "mountPath" "/etc/barograph-tokens") }}
{{- end }}

{{- with .Values.clusterTLS.secretName }}
{{- $volumes = append $volumes (dict "name" "tls" "secret" (dict "secretName" . "optional" true)) }}
{{- $mounts = append $mounts (dict "name" "tls" "mountPath" "/etc/barograph-tls") }}
{{- end }}

{{- range $i, $name := .Values.secrets }}
{{- $volumes = append $volumes (dict "name" (printf "secret-%d" $i) "secret" (dict "secretName" $name "optional" true)) }}
{{- $mounts = append $mounts (dict "name" (printf "secret-%d" $i) "mountPath" (printf "/etc/barograph-secrets/%s" $name)) }}
{{- end }}

{{- range $volume := deepCopy (default list .Values.extraVolumes) }}
{{- if not (or $volume.persistentVolumeClaim $volume.ephemeral) }}
{{- $sources := append (default list ($volume.projected).sources) $volume }}
{{- range $sources }}{{ with or .configMap .secret }}{{ $_ := set . "optional" true }}{{ end }}{{ end }}
{{- $volumes = append $volumes $volume }}
{{- range $.Values.extraVolumeMounts }}{{ if eq .name $volume.name }}{{ $mounts = append $mounts . }}{{ end }}{{ end }}
{{- end }}
{{- end }}
{{- toYaml (dict "volumes" $volumes "mounts" $mounts) }}
{{- end }}
