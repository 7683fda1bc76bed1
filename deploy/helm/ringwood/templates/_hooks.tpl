{{/*
The upgrade Job runs before Helm or Argo CD applies the objects of the release, so it must not wait for one of them. It gets copies
of their Secrets and ConfigMaps, and starts without those that a controller makes.
*/}}

{{/* The objects of extraManifests and extraSecret that pods of the release can refer to, by KIND/NAME. */}}
{{- define "ringwood.laterObjects" -}}
{{- $objects := dict -}}
{{- range include "ringwood.extraObjects" . | printf "\n%s" | splitList "\n---" -}}
{{- $object := fromYaml . -}}
{{- $isHere := eq (($object.metadata).namespace | default $.Release.Namespace | toString) (include "ringwood.namespace" $) -}}
{{- $hasData := and (has $object.kind (list "ConfigMap" "Secret")) (or $object.data $object.stringData) -}}
{{- if or (and $isHere $hasData) (eq (toString $object.kind) "PriorityClass") -}}
{{- $_ := set $objects (printf "%s/%v" $object.kind ($object.metadata).name) $object -}}
{{- end -}}
{{- end -}}
{{- toYaml $objects -}}
{{- end -}}

{{/* Changes the spec of a hook's pod in place, and prints the copies that it then refers to. Arguments: root, name, hook, pod. */}}
{{- define "ringwood.detachHook" -}}
{{- $later := include "ringwood.laterObjects" .root | fromYaml -}}
{{- if hasKey $later (printf "PriorityClass/%v" .pod.priorityClassName) }}{{ $_ := unset .pod "priorityClassName" }}{{ end -}}
{{- $container := first .pod.containers -}}
{{- $references := list -}}
{{- range $container.envFrom }}{{ $references = append $references (list "Secret" (set .secretRef "optional" true)) }}{{ end -}}
{{- range $container.env -}}
{{- with (.valueFrom).secretKeyRef }}{{ $references = append $references (list "Secret" (set . "optional" true)) }}{{ end -}}
{{- with (.valueFrom).configMapKeyRef }}{{ $references = append $references (list "ConfigMap" (set . "optional" true)) }}{{ end -}}
{{- end -}}
{{- range .pod.imagePullSecrets }}{{ $references = append $references (list "Secret" .) }}{{ end -}}
{{- $copies := dict -}}
{{- range $references -}}
{{- $reference := last . -}}
{{- $key := printf "%s/%v" (first .) $reference.name -}}
{{- with get $later $key -}}
{{- $_ := set $reference "name" (printf "%s-%v" $.name $reference.name) -}}
{{- $metadata := include "ringwood.metadata" (dict "root" $.root "component" "upgrade" "name" $reference.name) | fromYaml -}}
{{- /* Plugins that fill in secrets read annotations. Those of Argo CD and Helm would change when the copy is made or deleted. */ -}}
{{- $annotations := deepCopy $.hook -}}
{{- range $name, $value := .metadata.annotations -}}
{{- if not (regexMatch `^(argocd\.argoproj\.io|helm\.sh)/` $name) }}{{ $_ := set $annotations $name $value }}{{ end -}}
{{- end -}}
{{- $_ := set $copies $key (set (pick . "apiVersion" "kind" "type" "data" "stringData") "metadata" (set $metadata "annotations" $annotations)) -}}
{{- end -}}
{{- end -}}
{{- range $copies }}
---
{{ toYaml . }}
{{- end -}}
{{- end -}}
