{{/* The flags that tell the upgrade Job which accounts, memory limits and volume of Grafana the release will have. */}}
{{- define "ringwood.upgradeChecks" -}}
{{- $values := .Values -}}
{{- $args := list (printf "--label=app.kubernetes.io/name=%s" (include "ringwood.name" .)) (printf "--label=app.kubernetes.io/instance=%s" .Release.Name) -}}
{{- $processes := dict "scraper" $values.scraper -}}
{{- if eq $values.mode "cluster" -}}
{{- $processes = merge $processes (pick $values.AsMap "ingester" "querier" "compactor") -}}
{{- if $values.gateway.enabled }}{{ $_ := set $processes "gateway" $values.gateway }}{{ end -}}
{{- end -}}
{{- range $component, $own := $processes -}}
{{- $account := include (eq $component "scraper" | ternary "ringwood.scraperAccountName" "ringwood.serviceAccountName") $ -}}
{{- $args = append $args (printf "--account=%s=%s" $component $account) -}}
{{- $resources := $own.resources -}}
{{- if eq $component "ingester" }}{{ $resources = include "ringwood.ingesterResources" $ | include "ringwood.withoutNulls" | fromYaml | default $resources }}{{ end -}}
{{- with ((include "ringwood.withMemoryLimit" (dict "own" $own "resources" $resources) | fromYaml).limits).memory -}}
{{- $args = append $args (printf "--memory-limit=%s=%s" $component (toJson . | trimAll `"`)) -}}
{{- end -}}
{{- end -}}
{{- with and (include "ringwood.hasGrafana" .) (include "ringwood.grafanaClaim" .) -}}
{{- $args = append $args (printf "--grafana-claim=%s" .) -}}
{{- with $values.grafana.persistence.subPath }}{{ $args = append $args (printf "--grafana-sub-path=%v" .) }}{{ end -}}
{{- end -}}
{{- range ($values.upgradeJob).leaveBehind }}{{ $args = append $args (printf "--leave-behind=%s" .) }}{{ end -}}
{{- toYaml $args -}}
{{- end -}}
