{{/* AlertmanagerConfig objects: docs/operate/alertmanager-configs.md. */}}

{{/* Whether they are read. */}}
{{- define "ringwood.readsConfigObjects" -}}
{{- $spec := .Values.alertmanager.alertmanagerSpec -}}
{{- $enabled := (.Values.alertmanager.configObjects).enabled -}}
{{- $isAsked := or $spec.alertmanagerConfiguration $spec.alertmanagerConfigSelector $spec.alertmanagerConfigNamespaceSelector $spec.alertmanagerConfigMatcherStrategy -}}
{{- if kindIs "bool" $enabled }}{{ if $enabled }}yes{{ end -}}
{{- else if $isAsked }}yes
{{- else if and .Values.scraper.readSecrets (include "ringwood.isOn" (.Values.alertmanager.serviceAccount).create) }}yes
{{- end -}}
{{- end -}}

{{/* The flag --settings of the sidecar. */}}
{{- define "ringwood.configObjectSettings" -}}
{{- $given := pick .Values.alertmanager.alertmanagerSpec "alertmanagerConfiguration" "alertmanagerConfigSelector" "alertmanagerConfigNamespaceSelector" "alertmanagerConfigMatcherStrategy" -}}
{{- $spec := include "ringwood.expand" (list . $given) | fromYaml -}}
{{- $namespace := include "ringwood.namespace" . -}}
{{- $config := get (include "ringwood.configFiles" . | fromYaml) "querier.yml" | fromYaml -}}
{{- $namespaces := dig "alertmanagerConfigNamespaceSelector" dict $spec -}}
{{- if kindIs "invalid" $namespaces }}{{ $namespaces = dict "matchLabels" (dict "kubernetes.io/metadata.name" $namespace) }}{{ end -}}
{{- $strategy := ($spec.alertmanagerConfigMatcherStrategy).type | default "OnNamespace" -}}
{{- if not (has $strategy (list "OnNamespace" "OnNamespaceExceptForAlertmanagerNamespace" "None")) -}}
{{- fail "alertmanagerConfigMatcherStrategy.type: use OnNamespace, OnNamespaceExceptForAlertmanagerNamespace or None" -}}
{{- end -}}
{{- $settings := dict
  "namespace" $namespace
  "selector" (include "ringwood.selectorText" ($spec.alertmanagerConfigSelector | default dict))
  "namespaceSelector" (include "ringwood.selectorText" $namespaces)
  "strategy" $strategy
  "cluster" ($config.global.external_labels.cluster | default "" | toString)
  "tenant" (join " " .Values.querier.extraArgs | regexFind `--scrape\.tenant=\S+` | trimPrefix "--scrape.tenant=" | default "anonymous")
  "namespaceTenants" ((.Values.querier.tenantRules).byNamespace | default list) -}}
{{- with $spec.alertmanagerConfiguration -}}
{{- $_ := required "alertmanager.alertmanagerSpec.alertmanagerConfiguration.name is missing" .name -}}
{{- $_ := set $settings "root" . -}}
{{- end -}}
{{- merge $settings (pick (.Values.alertmanager.configObjects | default dict) "clusters" "tenants") | toJson -}}
{{- end -}}

{{/* The sidecar, or the container that runs before Alertmanager. Arguments: root; for the sidecar: reloadUrl. */}}
{{- define "ringwood.configObjectContainer" -}}
- name: {{ if .reloadUrl }}config-objects{{ else }}base-config{{ end }}
  image: {{ include "ringwood.image" (dict "root" .root "image" .root.Values.image) }}
  imagePullPolicy: {{ .root.Values.image.pullPolicy }}
  args:
    - tool
    - kubernetes-alertmanager
    - --base=/etc/alertmanager/config
    - --output=/etc/alertmanager/generated
    - {{ printf "--settings=%s" (include "ringwood.configObjectSettings" .root) | quote }}
    {{- with .reloadUrl }}
    - --reload-url={{ . }}
    {{- end }}
  securityContext:
    {{- include "ringwood.containerSecurity" .root | nindent 4 }}
  resources:
    {{- (.root.Values.alertmanager.configObjects).resources | default dict | toYaml | nindent 4 }}
  volumeMounts:
    - {name: config, mountPath: /etc/alertmanager/config, readOnly: true}
    - {name: ringwood-generated, mountPath: /etc/alertmanager/generated}
    {{- if .reloadUrl }}
    - {name: kube-api-access, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
    {{- end }}
{{- end -}}
