{{/*
How the nodes authenticate clients and each other. The values decide. Where they are silent, a new installation gets generated
Secrets, and keeps them in later upgrades. Any other release has no mode, and secrets.yaml refuses it: turning on tokens would lock
its clients out, and a key can't be rolled out pod by pod.
*/}}

{{/* "true" if Helm can read the cluster's objects. It can't in helm template, and so not in Argo CD. Even an empty list has a kind. */}}
{{- define "barograph.canLookUp" -}}
{{- if lookup "v1" "ServiceAccount" .Release.Namespace "" }}true{{ end }}
{{- end }}

{{/* "true" if no nodes are installed. Release.IsInstall is true in every run of helm template, and false after a failed installation. */}}
{{- define "barograph.isNew" -}}
{{- $name := include "barograph.name" . }}
{{- $installed := or (lookup "v1" "ConfigMap" .Release.Namespace $name) (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) }}
{{- if and (not $installed) (include "barograph.canLookUp" .) }}true{{ end }}
{{- end }}

{{/* Which of key and tokens the nodes get from a generated Secret, as a list. */}}
{{- define "barograph.generated" -}}
{{- $kinds := list }}
{{- if and (eq (include "barograph.trustMode" .) "key") (not (.Values.trust).secretName) }}{{ $kinds = append $kinds "key" }}{{ end }}
{{- if and (eq (include "barograph.accessMode" .) "tokens") (not (.Values.access).secretName) }}{{ $kinds = append $kinds "tokens" }}{{ end }}
{{- toJson $kinds }}
{{- end }}

{{/* The same list for the installed release. Its ConfigMap records it, because the Secrets also outlive a rollback. */}}
{{- define "barograph.generatedBefore" -}}
{{- dig "metadata" "annotations" "barograph/generated" "[]" (lookup "v1" "ConfigMap" .Release.Namespace (include "barograph.name" .)) }}
{{- end }}

{{/* tokens, users, open, or nothing. */}}
{{- define "barograph.accessMode" -}}
{{- $section := ((.Values.config).barograph).access }}
{{- if (.Values.access).mode }}{{ .Values.access.mode }}
{{- else if (.Values.access).secretName }}tokens
{{- else if eq (toString ($section).enabled) "false" }}open
{{- else if has "tokens" (include "barograph.generatedBefore" . | fromJsonArray) }}tokens
{{- else if or .Values.users $section }}users
{{- else if include "barograph.isNew" . }}tokens
{{- end }}
{{- end }}

{{/* key, network, tls, or nothing. */}}
{{- define "barograph.trustMode" -}}
{{- if .Values.clusterTLS.secretName }}tls
{{- else if (.Values.trust).mode }}{{ .Values.trust.mode }}
{{- else if (.Values.trust).secretName }}key
{{- else if or (has "key" (include "barograph.generatedBefore" . | fromJsonArray)) (include "barograph.isNew" .) }}key
{{- end }}
{{- end }}

{{- define "barograph.tokensSecret" -}}
{{ default (printf "%s-tokens" (include "barograph.name" .)) (.Values.access).secretName }}
{{- end }}

{{- define "barograph.keySecret" -}}
{{ default (printf "%s-key" (include "barograph.name" .)) (.Values.trust).secretName }}
{{- end }}

{{/* The roles of the chart's users. Each has the entry of its name in the Secret. */}}
{{- define "barograph.tokenRoles" -}}
{admin: admin, reader: read, writer: write}
{{- end }}

{{/* The section barograph.access: that of config, with users and with what the mode adds. */}}
{{- define "barograph.access" -}}
{{- $section := deepCopy (default dict ((.Values.config).barograph).access) }}
{{- with .Values.users }}{{ $_ := set $section "users" . }}{{ end }}
{{- $mode := include "barograph.accessMode" . }}
{{- $isElsewhere := contains "--config.barograph-file" (join " " .Values.extraArgs) }}
{{- if and (eq $mode "open") (not $isElsewhere) }}{{ $_ := set $section "enabled" false }}{{ end }}
{{- if eq $mode "tokens" }}
{{- range $name, $role := include "barograph.tokenRoles" . | fromYaml }}
{{- $user := dict "name" $name "roles" (list $role) "scope" "all" "token_file" (printf "/etc/barograph-tokens/%s" $name) }}
{{- $_ := set $section "users" (append (default list $section.users) $user) }}
{{- end }}
{{- end }}
{{- toYaml $section }}
{{- end }}

{{/* "true" if some user is restricted to a part of the series. */}}
{{- define "barograph.hasScopes" -}}
{{- $section := include "barograph.access" . | fromYaml }}
{{- $found := false }}
{{- range append (default list $section.users) (default dict $section.anonymous) }}
{{- if or .tenants (kindIs "map" .scope) }}{{ $found = true }}{{ end }}
{{- end }}
{{- if and $found (ne (toString $section.enabled) "false") }}true{{ end }}
{{- end }}
