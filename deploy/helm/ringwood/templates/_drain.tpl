{{/*
The grace period of ingesters. One that is scaled away needs it to move its data. But Karpenter deletes a pod, regardless of its
disruption budget, as soon as its node has less time left than the pod's grace period. So the period is as short as the data allow.
*/}}

{{/*
The seconds that suffice for a drain, or nothing if that is unknown. No ingester receives more than its disk limit, at 50 MB/s by
default. This is twice that time, and ten minutes for the changes of membership.
*/}}
{{- define "ringwood.drainSeconds" -}}
{{- $own := .Values.ingester -}}
{{- $size := (include "ringwood.claims" . | fromYaml).ingester.resources.requests.storage -}}
{{- $hasFlag := regexMatch `(?i)copy.rate.limit|storage.disk.limit` (toJson (list $own.extraArgs $own.extraEnv)) -}}
{{- if not (or $hasFlag (include "ringwood.isNominal" $size)) -}}
{{- $minutes := divf (mulf (include "ringwood.bytes" $size) 0.8 2) 50000000 60 | ceil | add 10 -}}
{{- mul $minutes 60 -}}
{{- end -}}
{{- end -}}

{{/* That time, if it is less than twelve hours. It is then the default grace period. */}}
{{- define "ringwood.shortGracePeriod" -}}
{{- with include "ringwood.drainSeconds" . }}{{ if lt (int .) 43200 }}{{ . }}{{ end }}{{ end -}}
{{- end -}}

{{- define "ringwood.ingesterGracePeriod" -}}
{{- $given := .Values.ingester.terminationGracePeriodSeconds -}}
{{- if kindIs "invalid" $given -}}
{{- include "ringwood.shortGracePeriod" . | default 43200 -}}
{{- else -}}
{{- int64 $given -}}
{{- end -}}
{{- end -}}

{{/*
Refuses to remove more ingesters than can drain in the period that their pods have. A cluster moves only a few shards at a time.
The upgrade Job repeats this check where Helm can't look up the StatefulSet.
*/}}
{{- define "ringwood.checkScaleDown" -}}
{{- $short := include "ringwood.shortGracePeriod" . -}}
{{- if and .Release.IsUpgrade $short -}}
{{- $name := printf "%s-ingester" (include "ringwood.fullname" .) -}}
{{- $present := (lookup "apps/v1" "StatefulSet" (include "ringwood.namespace" .) $name).spec | default dict -}}
{{- $period := int (($present.template).spec).terminationGracePeriodSeconds -}}
{{- $wanted := int .Values.ingester.replicas -}}
{{- if and $wanted (gt (sub (int $present.replicas) $wanted) 3) (le $period (int $short)) -}}
{{- fail (printf "ingester.replicas: the grace period of %d seconds suffices to drain three ingesters at a time. Go from %d to %d first, or raise ingester.terminationGracePeriodSeconds in an upgrade before this one" $period (int $present.replicas) (sub (int $present.replicas) 3)) -}}
{{- end -}}
{{- end -}}
{{- end -}}
