{{/*
A client-side apply, which is the default of Argo CD, copies an object into an annotation of at most 256 KiB. So the files of a folder
are divided among as many objects as they need: NAME, NAME-2 and so on.
*/}}

{{/* The bytes that the data of an object may take as JSON. The rest is left for its metadata. */}}
{{- define "ringwood.maxDataBytes" -}}245760{{- end -}}

{{/* The annotations of an object whose data can't be divided. Arguments: data; optional: annotations. */}}
{{- define "ringwood.applyAnnotations" -}}
{{- $annotations := deepCopy (.annotations | default dict) -}}
{{- if gt (toJson .data | len) (include "ringwood.maxDataBytes" . | int) -}}
{{- $key := "argocd.argoproj.io/sync-options" -}}
{{- $_ := set $annotations $key (list (get $annotations $key) "ServerSideApply=true" | compact | join ",") -}}
{{- end -}}
{{- toYaml $annotations -}}
{{- end -}}

{{/*
The objects of a folder, as a list of {kind, name, files}, with the names of their files. Arguments: name, files; optional: first,
the names of the files that come first, and isSecret, whether those need a Secret.
*/}}
{{- define "ringwood.folderParts" -}}
{{- $first := .first | default list -}}
{{- $part := dict "kind" (empty .isSecret | ternary "ConfigMap" "Secret") "name" .name "files" list -}}
{{- $parts := list $part -}}
{{- $limit := include "ringwood.maxDataBytes" . | int -}}
{{- $used := 0 -}}
{{- range $file := concat $first (keys .files | sortAlpha) | uniq -}}
{{- $text := get $.files $file -}}
{{- $sizes := dict "ConfigMap" (dict $file $text | toJson | len) "Secret" (dict $file (b64enc $text) | toJson | len) -}}
{{- if and $part.files (gt (add $used (get $sizes $part.kind)) $limit) -}}
{{- $kind := and $.isSecret (has $file $first) | empty | ternary "ConfigMap" "Secret" -}}
{{- $part = dict "kind" $kind "name" (printf "%s-%d" $.name (len $parts | add1)) "files" list -}}
{{- $parts = append $parts $part -}}
{{- $used = 0 -}}
{{- end -}}
{{- $used = add $used (get $sizes $part.kind) -}}
{{- $_ := set $part "files" (append $part.files $file) -}}
{{- end -}}
{{- toYaml $parts -}}
{{- end -}}

{{/* These objects. Arguments: those above, root; optional: labels, annotations. */}}
{{- define "ringwood.folderObjects" -}}
{{- range $part := include "ringwood.folderParts" . | fromYamlArray }}
{{- $isSecret := eq $part.kind "Secret" }}
{{- $data := dict }}
{{- range $part.files }}{{ $_ := set $data . ($isSecret | ternary (get $.files . | b64enc) (get $.files .)) }}{{ end }}
{{- $annotations := include "ringwood.applyAnnotations" (dict "data" $data "annotations" $.annotations) | fromYaml }}
---
apiVersion: v1
kind: {{ $part.kind }}
metadata:
  {{- include "ringwood.metadata" (dict "root" $.root "component" "config" "name" $part.name "extra" (dict "labels" $.labels "annotations" $annotations)) | nindent 2 }}
data:{{ if not $data }} {}{{ end }}
  {{- range $file, $text := $data }}
  {{- if $isSecret }}
  {{ $file }}: {{ $text }}
  {{- else }}
  {{ $file }}: |
    {{- $text | nindent 4 }}
  {{- end }}
  {{- end }}
{{- end }}
{{- end -}}

{{/* The source of a volume with these objects. The paths of the files do not depend on their number. */}}
{{- define "ringwood.folderVolume" -}}
{{- $sources := list -}}
{{- range include "ringwood.folderParts" . | fromYamlArray }}{{ $sources = append $sources (dict (untitle .kind) (dict "name" .name)) }}{{ end -}}
{{- if gt (len $sources) 1 }}{{ dict "projected" (dict "sources" $sources) | toYaml -}}
{{- else if .isSecret }}{{ dict "secret" (dict "secretName" .name) | toYaml -}}
{{- else }}{{ first $sources | toYaml }}{{ end -}}
{{- end -}}

{{/* The arguments for /etc/ringwood. */}}
{{- define "ringwood.configFolder" -}}
{{- $folder := dict "name" (printf "%s-config" (include "ringwood.fullname" .)) "files" (include "ringwood.configFiles" . | fromYaml) -}}
{{- $_ := set $folder "first" (list "prometheus.yml" "prometheus-resource.yaml" "querier.yml") -}}
{{- set $folder "isSecret" (include "ringwood.configIsSecret" .) | toJson -}}
{{- end -}}

{{/* Those for the monitors of the values. They are files, so that a first installation needs no definitions. */}}
{{- define "ringwood.monitorFolder" -}}
{{- $files := dict -}}
{{- range $kind := list "ServiceMonitor" "PodMonitor" -}}
{{- range get $.Values.prometheus (printf "additional%ss" $kind) | default list -}}
{{- $monitor := dict "kind" $kind "metadata" (dict "name" .name) "spec" (omit . "name" "additionalLabels") -}}
{{- $_ := set $files (printf "%s-%s.yaml" $kind .name) (toYaml $monitor) -}}
{{- end -}}
{{- end -}}
{{- dict "name" (printf "%s-monitors" (include "ringwood.fullname" .)) "files" $files | toJson -}}
{{- end -}}

{{/* Those for the standard rules. */}}
{{- define "ringwood.ruleFolder" -}}
{{- $files := dict -}}
{{- range $file, $groups := .defaultRules.standard }}{{ $_ := set $files (printf "%s.yml" $file) (dict "groups" $groups | toYaml) }}{{ end -}}
{{- dict "name" (printf "%s-rules" (include "ringwood.fullname" .)) "files" $files | toJson -}}
{{- end -}}
