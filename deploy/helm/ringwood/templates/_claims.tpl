{{/* The volumes of the StatefulSets. */}}

{{/* The bytes of a Kubernetes quantity. */}}
{{- define "ringwood.bytes" -}}
{{- $unit := regexFind "[A-Za-z]*$" (toString .) -}}
{{- $factors := dict "" 1 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 "Pi" 1125899906842624 -}}
{{- if not (hasKey $factors $unit) }}{{ fail (printf "%v is not a size such as 4Gi" .) }}{{ end -}}
{{- mulf (toString . | trimSuffix $unit) (get $factors $unit) | int64 -}}
{{- end -}}

{{/* A share of a Kubernetes quantity, as a size for a flag. Arguments: quantity, share. */}}
{{- define "ringwood.shareOf" -}}
{{- divf (mulf (include "ringwood.bytes" .quantity) .share) 1048576 | int64 }}MiB
{{- end -}}

{{/* No disk is smaller than 1Gi. Such a size is a placeholder, for a storage class that ignores sizes. */}}
{{- define "ringwood.isNominal" -}}
{{- if lt (include "ringwood.bytes" . | int64) 1073741824 }}yes{{ end -}}
{{- end -}}

{{/*
The size of the store's volume, from which a new cluster derives its default size limit. It is empty if the release has no store, if the
values set a retention, even one of 0, or if the claim does not tell the real size.
*/}}
{{- define "ringwood.limitedVolume" -}}
{{- $spec := .Values.prometheus.prometheusSpec -}}
{{- $isRuledOut := or .Values.objectStorage.url (contains "--bucket.url" (toJson .Values.ingester.extraArgs)) -}}
{{- range list $spec.retention $spec.retentionSize -}}
{{- $isRuledOut = or $isRuledOut (not (or (kindIs "invalid" .) (eq (toString .) ""))) -}}
{{- end -}}
{{- $claims := include "ringwood.claims" . | fromYaml -}}
{{- with and (not $isRuledOut) $claims.store -}}
{{- $class := .storageClassName | default "" -}}
{{- $ignoresSize := regexMatch "(?i)local-path|hostpath|nfs|efs" $class -}}
{{- /* A nominal size in storageSpec reaches only the ingesters, but it says the same about a store of their class. */ -}}
{{- range list . $claims.ingester -}}
{{- if and (eq (.storageClassName | default "") $class) (include "ringwood.isNominal" .resources.requests.storage) }}{{ $ignoresSize = true }}{{ end -}}
{{- end -}}
{{- if not (or .volumeName .selector $ignoresSize) -}}
{{- include "ringwood.shareOf" (dict "quantity" .resources.requests.storage "share" 1) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* The scrapers' buffer: {size, persistentVolume, storageClassName}. */}}
{{- define "ringwood.buffer" -}}
{{- $buffer := merge (dict) (.Values.scraper.buffer | default dict) (dict "size" "2Gi") -}}
{{- if eq .Values.mode "edge" }}{{ $buffer = merge (dict "size" .Values.edge.bufferSize "persistentVolume" true) $buffer }}{{ end -}}
{{- toYaml $buffer -}}
{{- end -}}

{{/* The specs of the claims that the values ask for, by the end of the name of their StatefulSet. */}}
{{- define "ringwood.wantedClaims" -}}
{{- $claims := dict -}}
{{- $buffer := include "ringwood.buffer" . | fromYaml -}}
{{- if $buffer.persistentVolume -}}
{{- $_ := set $claims (include "ringwood.scraperSet" .) (dict "size" $buffer.size "storageClassName" $buffer.storageClassName) -}}
{{- end -}}
{{- if eq .Values.mode "cluster" -}}
{{- $theirs := ((.Values.prometheus.prometheusSpec.storageSpec).volumeClaimTemplate).spec | default dict -}}
{{- $size := (($theirs.resources).requests).storage -}}
{{- /* A certain volume is meant for the history, which the stand-in has. */ -}}
{{- $isPinned := and (or $theirs.volumeName $theirs.selector) (not .Values.objectStorage.url) -}}
{{- $own := .Values.ingester.persistentVolume -}}
{{- $class := and $isPinned $own.storageClassName | default $theirs.storageClassName | default $own.storageClassName -}}
{{- $ingester := dict "size" ($size | default $own.size) "storageClassName" $class "accessModes" $theirs.accessModes -}}
{{- $_ := set $claims "ingester" $ingester -}}
{{- if .Values.objectStorage.url -}}
{{- $_ := set $ingester "selector" $theirs.selector -}}
{{- else -}}
{{- $store := pick .Values.store.persistentVolume "size" "storageClassName" -}}
{{- if not $store.storageClassName }}{{ $_ := set $store "storageClassName" $theirs.storageClassName }}{{ end -}}
{{- $isLarger := and $size (gt (include "ringwood.bytes" $size | int64) (include "ringwood.bytes" $store.size | int64)) -}}
{{- if and $size (eq $store.size "50Gi") (or $isPinned $isLarger) }}{{ $_ := set $store "size" $size }}{{ end -}}
{{- if $isPinned }}{{ $store = merge $store (pick $theirs "volumeName" "selector" "accessModes") (dict "isClassless" (eq (toString $theirs.storageClassName) "")) }}{{ end -}}
{{- $_ := set $claims "store" $store -}}
{{- end -}}
{{- end -}}
{{- $specs := dict -}}
{{- range $set, $claim := $claims -}}
{{- $spec := dict "accessModes" (list "ReadWriteOnce") "resources" (dict "requests" (dict "storage" $claim.size)) -}}
{{- if $claim.isClassless }}{{ $_ := set $spec "storageClassName" "" }}{{ end -}}
{{- range $key, $value := omit $claim "size" "isClassless" }}{{ with $value }}{{ $_ := set $spec $key . }}{{ end }}{{ end -}}
{{- $_ := set $specs $set $spec -}}
{{- end -}}
{{- with and (include "ringwood.hasAlertmanager" .) ((.Values.alertmanager.alertmanagerSpec.storage).volumeClaimTemplate).spec -}}
{{- $spec := merge (deepCopy .) (dict "accessModes" (list "ReadWriteOnce")) -}}
{{- range list "volumeName" "selector" }}{{ if not (get $spec .) }}{{ $_ := unset $spec . }}{{ end }}{{ end -}}
{{- $_ := set $specs (include "ringwood.alertmanagerSet" $) $spec -}}
{{- end -}}
{{- toYaml $specs -}}
{{- end -}}

{{/*
The specs of the claims that the release gets. A StatefulSet keeps the kind of its volumes, unless a claim is pending and the upgrade Job
replaces it. The result is looked up once.
*/}}
{{- define "ringwood.claims" -}}
{{- if not (hasKey . "claims") -}}
{{- $specs := include "ringwood.wantedClaims" . | fromYaml -}}
{{- $namespace := include "ringwood.namespace" . -}}
{{- range $set, $spec := $specs -}}
{{- $name := printf "%s-%s" (include "ringwood.fullname" $) $set -}}
{{- $present := and $.Release.IsUpgrade (lookup "apps/v1" "StatefulSet" $namespace $name).spec | default dict -}}
{{- range $template := $present.volumeClaimTemplates -}}
{{- $isPending := false -}}
{{- range until (int $present.replicas) -}}
{{- $claim := lookup "v1" "PersistentVolumeClaim" $namespace (printf "%s-%s-%d" $template.metadata.name $name .) -}}
{{- $isPending = or $isPending (eq (toString ($claim.status).phase) "Pending") -}}
{{- end -}}
{{- if not (and $isPending (include "ringwood.isOn" ($.Values.upgradeJob).enabled)) -}}
{{- range list "storageClassName" "accessModes" "volumeName" "selector" -}}
{{- if hasKey $template.spec . }}{{ $_ := set $spec . (get $template.spec .) }}{{ else }}{{ $_ := unset $spec . }}{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- $_ := set . "claims" (toYaml $specs) -}}
{{- end -}}
{{- .claims -}}
{{- end -}}

{{/* The claim template of a StatefulSet. Arguments: root, component, volume; optional: set. */}}
{{- define "ringwood.claimTemplate" -}}
volumeClaimTemplates:
  - metadata:
      name: {{ .volume }}
      {{- if ne .component "alertmanager" }}
      labels:
        {{- include "ringwood.selector" . | nindent 8 }}
      {{- end }}
    spec:
      {{- get (include "ringwood.claims" .root | fromYaml) (.set | default .component) | toYaml | nindent 6 }}
{{- end -}}
