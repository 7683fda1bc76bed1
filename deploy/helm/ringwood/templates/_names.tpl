{{/*
The names of objects. Kubernetes gives the pods of a StatefulSet a label with its name and a hash, so that name can have only 52
characters. Services and Jobs can have 63, and the uid of Grafana's data source 40.
*/}}

{{- define "ringwood.name" -}}
{{- default .Chart.Name .Values.nameOverride | trunc 40 | trimSuffix "-" -}}
{{- end -}}

{{/*
The beginning of all names, of at most 40 characters. If that can't hold the name of the release or fullnameOverride, it ends with a
hash of that name, so that two releases differ. A release whose objects have the name without a hash keeps it, and so its claims.
*/}}
{{- define "ringwood.fullname" -}}
{{- if not (hasKey . "fullname") -}}
{{- $given := .Values.fullnameOverride | default .Release.Name -}}
{{- $chart := include "ringwood.name" . -}}
{{- $whole := or .Values.fullnameOverride (contains $chart $given) | empty | ternary (printf "%s-%s" $given $chart) $given -}}
{{- $name := $whole | trunc 40 | trimSuffix "-" -}}
{{- /* Helm allows dots, which the name of a Service can't have. */ -}}
{{- if or (gt (len $given) 40) (contains "." $given) -}}
{{- $namespace := include "ringwood.namespace" . -}}
{{- $owners := lookup "v1" "Service" $namespace (printf "%s-scraper" $name) | dig "spec" "selector" "app.kubernetes.io/instance" "" | list -}}
{{- /* After `helm uninstall`, only the claims are left. */ -}}
{{- range list (printf "data-%s-ingester-0" $name) (printf "buffer-%s-scraper-0" $name) -}}
{{- $owners = lookup "v1" "PersistentVolumeClaim" $namespace . | dig "metadata" "labels" "app.kubernetes.io/instance" "" | append $owners -}}
{{- end -}}
{{- if not (has .Release.Name $owners) -}}
{{- $name = printf "%s-%s" (replace "." "-" $whole | trunc 30 | trimSuffix "-") (sha256sum $given | trunc 8) -}}
{{- end -}}
{{- end -}}
{{- $_ := set . "fullname" $name -}}
{{- end -}}
{{- .fullname -}}
{{- end -}}

{{/* The end of the name of the scrapers' StatefulSet. A StatefulSet can't gain or lose claims, so that with claims is another one. */}}
{{- define "ringwood.scraperSet" -}}
{{- if and (eq .Values.mode "cluster") (.Values.scraper.buffer).persistentVolume }}pv-{{ end }}scraper
{{- end -}}

{{/* The end of the name of Alertmanager's StatefulSet. It is the only end that may not fit. */}}
{{- define "ringwood.alertmanagerSet" -}}
{{- $fits := le (printf "%s-alertmanager" (include "ringwood.fullname" .) | len) 52 -}}
{{- if or $fits .Values.alertmanager.allowLongName }}alertmanager{{ else }}alertmgr{{ end -}}
{{- end -}}

{{/* The host names of Alertmanager's pods. */}}
{{- define "ringwood.alertmanagerHosts" -}}
{{- $full := include "ringwood.fullname" . -}}
{{- $hosts := list -}}
{{- range $ordinal := until (int .Values.alertmanager.alertmanagerSpec.replicas) -}}
{{- $hosts = append $hosts (printf "%s-%s-%d.%s-alertmanager.%s.svc" $full (include "ringwood.alertmanagerSet" $) $ordinal $full (include "ringwood.namespace" $)) -}}
{{- end -}}
{{- toYaml $hosts -}}
{{- end -}}

{{/* A sentence if alertmanager.allowLongName has kept a name that is too long. */}}
{{- define "ringwood.longName" -}}
{{- $name := printf "%s-%s" (include "ringwood.fullname" .) (include "ringwood.alertmanagerSet" .) -}}
{{- if and (include "ringwood.hasAlertmanager" .) (gt (len $name) 52) -}}
The StatefulSet {{ $name }} has a name of more than 52 characters, so Kubernetes may refuse its pods
{{- end -}}
{{- end -}}
