{{- define "ringwood.hasGrafana" -}}
{{- if eq .Values.mode "cluster" }}{{ include "ringwood.isOn" .Values.grafana.enabled }}{{ end -}}
{{- end -}}

{{- define "ringwood.grafanaScheme" -}}
{{- has ((get .Values.grafana "grafana.ini" | default dict).server).protocol (list "https" "h2") | ternary "https" "http" -}}
{{- end -}}

{{/* A text with its templates evaluated as in Grafana's own chart. The argument is the list of root and text. */}}
{{- define "ringwood.grafanaText" -}}
{{- $root := first . -}}
{{- $values := merge (deepCopy $root.Values.grafana) (dict "global" $root.Values.global "route" (dict "main" dict)) -}}
{{- $text := last . -}}
{{- if contains "{{" $text -}}
{{- /* Names of templates are global, so a definition of these would replace that of a Grafana chart beside this one. */ -}}
{{- range $name, $value := dict "fullname" (printf "%s-grafana" (include "ringwood.fullname" $root)) "name" "grafana" "namespace" (include "ringwood.namespace" $root) -}}
{{- $text = regexReplaceAllLiteral (printf `(include|template)\s+"grafana\.%s"\s+[.$]` $name) $text (printf "`%s`" $value) -}}
{{- end -}}
{{- $text = tpl $text (merge (dict "Values" $values) (pick $root "Release" "Chart" "Template" "Capabilities")) -}}
{{- end -}}
{{- $text -}}
{{- end -}}

{{/* The lines of one section of grafana.ini. The argument is the list of root and settings. */}}
{{- define "ringwood.iniSettings" -}}
{{- range $key, $value := last . }}
{{- if kindIs "string" $value }}
{{ $key }} = {{ include "ringwood.grafanaText" (list (first $) $value) }}
{{- else if not (kindIs "map" $value) }}
{{ $key }} = {{ if not (kindIs "invalid" $value) }}{{ toJson $value }}{{ end }}
{{- end }}
{{- end }}
{{- end -}}

{{- define "ringwood.grafanaIni" -}}
{{- $own := .Values.grafana -}}
{{- $defaults := dict "users" (dict "default_theme" "system") "date_formats" (dict "default_timezone" $own.defaultDashboardsTimezone) -}}
{{- /* The data source Prometheus is a plugin in the read-only image. An attempt to update it fails, and leaves it unloaded. */ -}}
{{- $_ := set $defaults "plugins" (dict "preinstall_auto_update" false) -}}
{{- with and ($own.ingress).enabled $own.ingress.hosts | default (and (($own.route).main).enabled $own.route.main.hostnames) -}}
{{- $_ := set $defaults "server" (dict "domain" (first .)) -}}
{{- end -}}
{{- $ini := merge (deepCopy (get $own "grafana.ini" | default dict)) $defaults -}}
{{- include "ringwood.iniSettings" (list . $ini) -}}
{{- range $section, $settings := $ini }}
{{- if kindIs "map" $settings }}
[{{ $section }}]
{{- include "ringwood.iniSettings" (list $ $settings) }}
{{- end }}
{{- end }}
{{ end -}}

{{/* The data source for the queriers. Arguments: root, and the defaults of name, uid and isDefault. */}}
{{- define "ringwood.dataSource" -}}
{{- $theirs := (.root.Values.grafana.sidecar).datasources | default dict -}}
{{- $source := pick . "name" "uid" "isDefault" -}}
{{- /* Dashboards refer to the uid, and Grafana does not start if a stored uid gets another name. */ -}}
{{- if not .isFixed }}{{ $source = merge (pick $theirs "name" "uid") $source }}{{ end -}}
{{- if and (kindIs "bool" $theirs.isDefaultDatasource) (or (not .isFixed) (not $theirs.isDefaultDatasource)) }}{{ $_ := set $source "isDefault" $theirs.isDefaultDatasource }}{{ end -}}
{{- $interval := $theirs.defaultDatasourceScrapeInterval | default .root.Values.prometheus.prometheusSpec.scrapeInterval | default "30s" -}}
{{- $data := merge (pick $theirs "httpMethod" "timeout" "customQueryParameters") (dict "httpMethod" "POST" "timeInterval" $interval) ($theirs.extraJsonData | default dict) -}}
{{- $parameters := $data.customQueryParameters | default "" -}}
{{- if and (.root.Values.downsampling).approximate (not (regexMatch `(^|&)resolution=` $parameters)) -}}
{{- $_ := set $data "customQueryParameters" (list $parameters "resolution=auto" | compact | join "&") -}}
{{- end -}}
{{- with $theirs.exemplarTraceIdDestinations -}}
{{- $_ := set $data "exemplarTraceIdDestinations" (list (merge (dict "name" .traceIdLabelName) (pick . "datasourceUid" "urlDisplayLabel"))) -}}
{{- end -}}
{{- merge $source (dict "type" "prometheus" "access" "proxy" "url" ($theirs.url | default (include "ringwood.url" .root)) "jsonData" $data) | toYaml -}}
{{- end -}}

{{/* The data source of the ConfigMap that the sidecars of other Grafanas find, or nothing. It must not collide with the one they have. */}}
{{- define "ringwood.sharedDataSource" -}}
{{- $own := .Values.grafana -}}
{{- $theirs := ($own.sidecar).datasources | default dict -}}
{{- $name := include "ringwood.fullname" . -}}
{{- if and (eq .Values.mode "cluster") (include "ringwood.isOn" $theirs.defaultDatasourceEnabled) -}}
{{- if or $own.forceDeployDatasources (and (not (include "ringwood.hasGrafana" .)) (include "ringwood.isOn" $theirs.enabled)) -}}
{{- $isTaken := false -}}
{{- if pick $theirs "uid" "name" "isDefaultDatasource" -}}
{{- range (lookup "v1" "ConfigMap" (include "ringwood.namespace" .) "").items -}}
{{- if and (.metadata.labels).grafana_datasource (ne .metadata.name (printf "%s-datasource" $name)) -}}
{{- range .data }}{{ if regexMatch `uid: "?prometheus\b` . }}{{ $isTaken = true }}{{ end }}{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- include "ringwood.dataSource" (dict "root" . "name" (eq $name "ringwood" | ternary "Ringwood" (printf "Ringwood (%s)" .Release.Name)) "uid" $name "isDefault" false "isFixed" $isTaken) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* The file with the data sources of the release's Grafana. */}}
{{- define "ringwood.dataSources" -}}
{{- $own := .Values.grafana -}}
{{- $theirs := ($own.sidecar).datasources | default dict -}}
{{- $sources := concat ($own.additionalDataSources | default list) (tpl ($own.additionalDataSourcesString | default "") . | fromYamlArray) -}}
{{- range $sources }}{{ if not (kindIs "map" .) }}{{ fail (printf "grafana.additionalDataSources: %v is not a data source" .) }}{{ end }}{{ end -}}
{{- $sources = tpl (toYaml $sources) . | fromYamlArray -}}
{{- $others := $sources -}}
{{- range $own.datasources }}{{ $others = concat $others ((.secret | default .).datasources | default list) }}{{ end -}}
{{- $added := list -}}
{{- if include "ringwood.isOn" $theirs.defaultDatasourceEnabled -}}
{{- $source := include "ringwood.dataSource" (dict "root" . "name" "Prometheus" "uid" "prometheus" "isDefault" true) | fromYaml -}}
{{- if and (include "ringwood.hasAccess" .) (not $theirs.url) -}}
{{- /* Grafana reads numbered headers up to the first gap. */ -}}
{{- $number := 1 -}}
{{- range $key, $_ := $source.jsonData }}{{ if hasPrefix "httpHeaderName" $key }}{{ $number = add1 $number }}{{ end }}{{ end -}}
{{- $_ := set $source.jsonData (printf "httpHeaderName%d" $number) "Authorization" -}}
{{- $_ := set $source "secureJsonData" (dict (printf "httpHeaderValue%d" $number) "Bearer $RINGWOOD_TOKEN") -}}
{{- end -}}
{{- $added = append $added $source -}}
{{- end -}}
{{- $alertmanager := $theirs.alertmanager | default dict -}}
{{- if and (or $alertmanager.url (include "ringwood.hasAlertmanager" .)) (include "ringwood.isOn" $alertmanager.enabled) -}}
{{- $url := printf "http://%s-alertmanager.%s.svc:9093%s" (include "ringwood.fullname" .) (include "ringwood.namespace" .) (include "ringwood.alertmanagerPrefix" .) -}}
{{- $data := merge (pick $alertmanager "implementation" "handleGrafanaManagedAlerts") (dict "implementation" "prometheus") -}}
{{- $added = append $added (merge (pick $alertmanager "name" "uid" "url") (dict "name" "Alertmanager" "uid" "alertmanager" "url" $url "type" "alertmanager" "access" "proxy" "jsonData" $data)) -}}
{{- end -}}
{{- /* Grafana does not start with a uid under two names, and its database may have the uid prometheus under the name Ringwood. */ -}}
{{- $deleted := append ($own.deleteDatasources | default list) (dict "name" "Ringwood" "orgId" 1) -}}
{{- /* Nor does it start with two defaults. The data sources of the values come first. */ -}}
{{- range $source := $added -}}
{{- $isReplaced := false -}}
{{- range $others -}}
{{- if .isDefault }}{{ $_ := set $source "isDefault" false }}{{ end -}}
{{- if or (eq (toString .name) $source.name) (eq (toString .uid) $source.uid) }}{{ $isReplaced = true }}{{ end -}}
{{- end -}}
{{- if not $isReplaced }}{{ $sources = append $sources $source }}{{ end -}}
{{- end -}}
{{- dict "apiVersion" 1 "datasources" $sources "deleteDatasources" $deleted "prune" (not (not $own.prune)) | toYaml -}}
{{- end -}}

{{/* Whether a sidecar loads the dashboards of labelled ConfigMaps. */}}
{{- define "ringwood.hasDashboardSidecar" -}}
{{- include "ringwood.isOn" ((.Values.grafana.sidecar).dashboards).enabled -}}
{{- end -}}

{{/* Whether a sidecar loads labelled data sources. It would also find the release's own, which Grafana must not get twice. */}}
{{- define "ringwood.hasDataSourceSidecar" -}}
{{- if and (include "ringwood.hasGrafana" .) (not (include "ringwood.sharedDataSource" .)) -}}
{{- $enabled := ((.Values.grafana.sidecar).datasources).enabled -}}
{{- if not (kindIs "bool" $enabled) -}}
{{- $enabled = true -}}
{{- /* Beside kube-prometheus-stack, Grafana would get two defaults, and not start. */ -}}
{{- range (lookup "v1" "ConfigMap" (include "ringwood.namespace" .) "").items -}}
{{- if and (.metadata.labels).grafana_datasource (eq (toString .metadata.labels.app) "kube-prometheus-stack-grafana") }}{{ $enabled = false }}{{ end -}}
{{- end -}}
{{- end -}}
{{- if $enabled }}yes{{ end -}}
{{- end -}}
{{- end -}}

{{/* What Grafana's sidecars have in common. */}}
{{- define "ringwood.grafanaSidecar" -}}
{{- $sidecar := .Values.grafana.sidecar | default dict -}}
{{- $image := merge (deepCopy ($sidecar.image | default dict)) (dict "repository" "kiwigrid/k8s-sidecar") -}}
image: {{ include "ringwood.image" (dict "root" . "image" $image "tag" "2.5.0" "registry" (regexMatch "^[^/]*[.:]" $image.repository | ternary "" "quay.io")) }}
securityContext:
  {{- include "ringwood.containerSecurity" . | nindent 2 }}
resources:
  {{- $sidecar.resources | default (dict "requests" (dict "cpu" "10m" "memory" "80Mi")) | toYaml | nindent 2 }}
{{- end -}}

{{/* A container that copies labelled data sources: once with the method LIST, or on each change with WATCH. Arguments: root, method. */}}
{{- define "ringwood.dataSourceContainer" -}}
{{- $own := .root.Values.grafana -}}
{{- $sidecar := ($own.sidecar).datasources | default dict -}}
- name: {{ lower .method }}-datasources
  {{- include "ringwood.grafanaSidecar" .root | nindent 2 }}
  volumeMounts:
    - {name: ringwood-tmp, mountPath: /tmp}
    - {name: ringwood-datasources, mountPath: /etc/grafana/provisioning/datasources}
  env:
    - {name: METHOD, value: {{ .method }}}
    - {name: FOLDER, value: /etc/grafana/provisioning/datasources}
    - {name: RESOURCE, value: {{ $sidecar.resource | default "configmap" }}}
    - {name: NAMESPACE, value: {{ include "ringwood.grafanaText" (list .root ($sidecar.searchNamespace | default (include "ringwood.namespace" .root) | join ",")) | quote }}}
    - {name: LABEL, value: {{ $sidecar.label | default "grafana_datasource" | quote }}}
    {{- with hasKey $sidecar "labelValue" | ternary $sidecar.labelValue "1" }}
    - {name: LABEL_VALUE, value: {{ quote . }}}
    {{- end }}
    - {name: UNIQUE_FILENAMES, value: "true"}
    # The sidecar for dashboards has the default port.
    - {name: HEALTH_PORT, value: "8081"}
    {{- if and (eq .method "WATCH") (not $sidecar.skipReload) }}
    {{- $port := ((get $own "grafana.ini" | default dict).server).http_port | default 3000 | int }}
    {{- $url := printf "%s://localhost:%d/api/admin/provisioning/datasources/reload" (include "ringwood.grafanaScheme" .root) $port }}
    - {name: REQ_URL, value: {{ $sidecar.reloadURL | default $url | quote }}}
    - {name: REQ_METHOD, value: POST}
    {{- if not $sidecar.reloadURL }}
    - {name: REQ_SKIP_TLS_VERIFY, value: "true"}
    {{- end }}
    {{- $variables := dict }}
    {{- with include "ringwood.generatedGrafanaPassword" .root }}
    {{- $_ := set $variables "GF_SECURITY_ADMIN_PASSWORD" (dict "valueFrom" (dict "secretKeyRef" (dict "name" . "key" "GF_SECURITY_ADMIN_PASSWORD"))) }}
    {{- end }}
    {{- range (include "ringwood.grafanaEnvironment" .root | fromYaml).env }}{{ $_ := set $variables .name . }}{{ end }}
    {{- /* See store.yaml for the empty value. */}}
    {{- with get $variables "GF_SECURITY_ADMIN_PASSWORD" }}{{ if .valueFrom }}{{ $_ := set . "value" "" }}{{ end }}{{ end }}
    {{- range $name, $source := dict "REQ_USERNAME" "GF_SECURITY_ADMIN_USER" "REQ_PASSWORD" "GF_SECURITY_ADMIN_PASSWORD" }}
    - {{ set (get $variables $source | default (dict "value" "admin")) "name" $name | toJson }}
    {{- end }}
    {{- end }}
{{- end -}}

{{/* The label by which sidecars find ConfigMaps. Arguments: sidecar, and the default label. */}}
{{- define "ringwood.sidecarLabel" -}}
{{- dict ((.sidecar).label | default .label) ((.sidecar).labelValue | default "1" | toString) | toYaml -}}
{{- end -}}

{{/* The files below /etc/grafana, by path. */}}
{{- define "ringwood.grafanaFiles" -}}
{{- $own := .Values.grafana -}}
{{- $provider := (($own.sidecar).dashboards).provider | default dict -}}
{{- $options := dict "path" "/etc/grafana/dashboards" "foldersFromFilesStructure" (not (not $provider.foldersFromFilesStructure)) -}}
{{- $provider = merge (dict "name" "ringwood" "type" "file" "options" $options) (pick $provider "folder" "folderUid" "allowUiUpdates") -}}
{{- $files := dict
  "grafana.ini" (include "ringwood.grafanaIni" .)
  "provisioning/datasources/ringwood-chart.yaml" (include "ringwood.dataSources" .)
  "provisioning/dashboards/ringwood-chart.yaml" (dict "apiVersion" 1 "providers" (list $provider) | toYaml) -}}
{{- range $folder := list "datasources" "alerting" -}}
{{- range $name, $file := get $own $folder | default dict -}}
{{- /* "ringwood.refusals" names the others. */ -}}
{{- if not (or $file.file $file.secretFile) -}}
{{- $_ := set $files (printf "provisioning/%s/%s" $folder $name) (include "ringwood.grafanaText" (list $ (toYaml ($file.secret | default $file)))) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- if and ($own.ldap).enabled $own.ldap.config }}{{ $_ := set $files "ldap.toml" (include "ringwood.grafanaText" (list . $own.ldap.config)) }}{{ end -}}
{{- toYaml $files -}}
{{- end -}}

{{/* The claim of Grafana's database, or nothing. */}}
{{- define "ringwood.grafanaClaim" -}}
{{- $persistence := .Values.grafana.persistence | default dict -}}
{{- if $persistence.enabled -}}
{{- include "ringwood.grafanaText" (list . ($persistence.existingClaim | default (printf "%s-grafana" (include "ringwood.fullname" .)))) -}}
{{- end -}}
{{- end -}}

{{/* The Secret with the generated password of Grafana's admin, or nothing if the values have a password. */}}
{{- define "ringwood.generatedGrafanaPassword" -}}
{{- $own := .Values.grafana -}}
{{- $variables := keys ($own.env | default dict) ($own.envValueFrom | default dict) ($own.envRenderSecret | default dict) -}}
{{- $isVariable := or (has "GF_SECURITY_ADMIN_PASSWORD" $variables) (has "GF_SECURITY_ADMIN_PASSWORD__FILE" $variables) -}}
{{- $isGiven := or ($own.admin).existingSecret $own.adminPassword $isVariable ((get $own "grafana.ini" | default dict).security).admin_password -}}
{{- if and (include "ringwood.hasGrafana" .) (not $isGiven) }}{{ include "ringwood.fullname" . }}-grafana-admin{{ end -}}
{{- end -}}

{{/* Grafana's environment: {env, envFrom}. */}}
{{- define "ringwood.grafanaEnvironment" -}}
{{- $own := .Values.grafana -}}
{{- $name := printf "%s-grafana" (include "ringwood.fullname" .) -}}
{{- $variables := dict -}}
{{- $keys := dict -}}
{{- with $own.adminUser }}{{ $_ := set $variables "GF_SECURITY_ADMIN_USER" (dict "value" .) }}{{ end -}}
{{- with $own.plugins }}{{ $_ := set $variables "GF_INSTALL_PLUGINS" (dict "value" (join "," .)) }}{{ end -}}
{{- if ($own.admin).existingSecret -}}
{{- $_ := set $keys "GF_SECURITY_ADMIN_USER" (list $own.admin.existingSecret $own.admin.userKey) -}}
{{- $_ := set $keys "GF_SECURITY_ADMIN_PASSWORD" (list $own.admin.existingSecret $own.admin.passwordKey) -}}
{{- else if $own.adminPassword -}}
{{- $_ := set $keys "GF_SECURITY_ADMIN_PASSWORD" (list $name "admin-password") -}}
{{- end -}}
{{- $from := list -}}
{{- with include "ringwood.generatedGrafanaPassword" . -}}
{{- /* These sources may have a password. They override an earlier source, but not a variable. */ -}}
{{- if or $own.envFromSecret $own.envFromSecrets $own.envFromConfigMaps -}}
{{- $from = list (dict "secretRef" (dict "name" .)) -}}
{{- else -}}
{{- $_ := set $keys "GF_SECURITY_ADMIN_PASSWORD" (list . "GF_SECURITY_ADMIN_PASSWORD") -}}
{{- end -}}
{{- end -}}
{{- with ($own.smtp).existingSecret -}}
{{- $_ := set $keys "GF_SMTP_USER" (list . ($own.smtp.userKey | default "user")) -}}
{{- $_ := set $keys "GF_SMTP_PASSWORD" (list . ($own.smtp.passwordKey | default "password")) -}}
{{- end -}}
{{- range $variable, $_ := $own.envRenderSecret }}{{ $_ := set $keys $variable (list $name (printf "env-%s" $variable)) }}{{ end -}}
{{- if include "ringwood.hasAccess" . }}{{ $_ := set $keys "RINGWOOD_TOKEN" (list .Values.access.secret "grafana") }}{{ end -}}
{{- range $variable, $key := $keys }}{{ $_ := set $variables $variable (dict "valueFrom" (dict "secretKeyRef" (dict "name" (first $key) "key" (last $key)))) }}{{ end -}}
{{- range $variable, $source := $own.envValueFrom }}{{ $_ := set $variables $variable (dict "valueFrom" $source) }}{{ end -}}
{{- range $variable, $value := $own.env }}{{ $_ := set $variables $variable (dict "value" (kindIs "string" $value | ternary $value (toJson $value))) }}{{ end -}}
{{- $env := list -}}
{{- range $variable, $source := $variables }}{{ $env = append $env (set $source "name" $variable) }}{{ end -}}
{{- with $own.envFromSecret }}{{ $from = append $from (dict "secretRef" (dict "name" .)) }}{{ end -}}
{{- range $own.envFromSecrets }}{{ $from = append $from (merge (dict "secretRef" (pick . "name" "optional")) (pick . "prefix")) }}{{ end -}}
{{- range $own.envFromConfigMaps }}{{ $from = append $from (merge (dict "configMapRef" (pick . "name" "optional")) (pick . "prefix")) }}{{ end -}}
{{- include "ringwood.grafanaText" (list . (dict "env" $env "envFrom" $from | toYaml)) -}}
{{- end -}}

{{/* The volumes that the values add to Grafana: {volumes, mounts}. */}}
{{- define "ringwood.grafanaVolumes" -}}
{{- $own := .Values.grafana -}}
{{- $volumes := $own.extraContainerVolumes | default list -}}
{{- $mounts := list -}}
{{- range $key := list "extraSecretMounts" "extraConfigmapMounts" "extraEmptyDirMounts" "extraVolumeMounts" "extraVolumes" -}}
{{- range get $own $key | default list -}}
{{- if .mountPath }}{{ $mounts = append $mounts (pick . "name" "mountPath" "subPath" "readOnly") }}{{ end -}}
{{- $source := pick . "projected" "csi" "hostPath" "configMap" "secret" "emptyDir" "persistentVolumeClaim" "nfs" -}}
{{- if .secretName }}{{ $source = dict "secret" (pick . "secretName" "defaultMode" "optional" "items") }}{{ end -}}
{{- if kindIs "string" .configMap }}{{ $source = dict "configMap" (merge (dict "name" .configMap) (pick . "optional" "items")) }}{{ end -}}
{{- if .existingClaim }}{{ $source = dict "persistentVolumeClaim" (dict "claimName" .existingClaim) }}{{ end -}}
{{- if kindIs "string" .hostPath }}{{ $source = dict "hostPath" (dict "path" .hostPath) }}{{ end -}}
{{- if or $source (ne $key "extraVolumeMounts") }}{{ $volumes = append $volumes (set ($source | default (dict "emptyDir" dict)) "name" .name) }}{{ end -}}
{{- end -}}
{{- end -}}
{{- if and ($own.ldap).enabled $own.ldap.existingSecret (not $own.ldap.config) -}}
{{- $volumes = append $volumes (dict "name" "ldap" "secret" (dict "secretName" $own.ldap.existingSecret)) -}}
{{- $mounts = append $mounts (dict "name" "ldap" "mountPath" "/etc/grafana/ldap.toml" "subPath" "ldap-toml") -}}
{{- end -}}
{{- include "ringwood.grafanaText" (list . (include "ringwood.renameVolumes" (dict "volumes" $volumes "mounts" $mounts "taken" (list "data")))) -}}
{{- end -}}
