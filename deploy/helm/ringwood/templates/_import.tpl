{{/*
The import of a Prometheus' history, which must run once: a second run could bring back samples that were deleted since.
Its Job is no hook, because Helm waits for hooks, and Argo CD runs them at each sync.
*/}}

{{/* The values of the import, or nothing without a source. */}}
{{- define "ringwood.import" -}}
{{- $own := .Values.import -}}
{{- if or $own.prometheus.existingClaim $own.thanos.url }}{{ toYaml $own }}{{ end -}}
{{- end -}}

{{/* The Job's name. It depends on the values of `import` that are not empty, and on nothing that an upgrade changes. */}}
{{- define "ringwood.importName" -}}
{{- $own := include "ringwood.import" . | fromYaml -}}
{{- $set := dict -}}
{{- range $key, $value := merge (omit $own "prometheus" "thanos") (empty $own.thanos.url | ternary $own.prometheus $own.thanos) -}}
{{- with $value }}{{ $_ := set $set $key . }}{{ end -}}
{{- end -}}
{{- printf "%s-import-%s" (include "ringwood.fullname" .) (toJson $set | sha256sum | trunc 8) -}}
{{- end -}}

{{/* What Helm finds of this import: {spec} as the chart first wrote it if the Job exists, {isDeleted} if it existed, otherwise nothing. */}}
{{- define "ringwood.startedImport" -}}
{{- $namespace := include "ringwood.namespace" . -}}
{{- $name := include "ringwood.importName" . -}}
{{- with lookup "batch/v1" "Job" $namespace $name -}}
{{- dict "spec" (dig "metadata" "annotations" "ringwood/spec" "{}" . | fromJson) | toYaml -}}
{{- else -}}
{{- $record := lookup "v1" "ConfigMap" $namespace (printf "%s-import" (include "ringwood.fullname" .)) -}}
{{- if eq (dig "data" "job" "" $record) $name }}isDeleted: true{{ end -}}
{{- end -}}
{{- end -}}

{{/* Refuses an import that can't work. */}}
{{- define "ringwood.checkImport" -}}
{{- $own := include "ringwood.import" . | fromYaml -}}
{{- if and $own.prometheus.existingClaim $own.thanos.url -}}
{{- fail "import: set prometheus.existingClaim or thanos.url, not both. Import one source after the other" -}}
{{- else if eq .Values.mode "edge" -}}
{{- fail "import: with mode edge, this release stores no samples. Set it in the release with the ingesters" -}}
{{- else if hasPrefix "file:" (include "ringwood.bucket" .) -}}
{{- fail (printf "import: the Job can't write to %s, which the chart does not mount. Run `ringwood tool import` where that folder is" (include "ringwood.bucket" .)) -}}
{{- end -}}
{{- range $name, $_ := $own.thanos.settings -}}
{{- if regexMatch `(?i)(secret|password|token|(access|account|master|sas)_key(_id)?|customer_key_base64)$` $name -}}
{{- fail (printf "import.thanos.settings.%s would be readable in the arguments of the pod. Put it into the Secret that import.thanos.existingSecret names" $name) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/*
An affinity to the Prometheus that uses a claim, because a ReadWriteOnce volume is attached to one node. It is only preferred, since that
Prometheus may be gone. The name of a StatefulSet's claim ends with that of its pod. The argument is the claim's name.
*/}}
{{- define "ringwood.besidePrometheus" -}}
{{- $words := splitList "-" . -}}
{{- $endings := list -}}
{{- range $index, $word := $words -}}
{{- $ending := slice $words $index | join "-" -}}
{{- if and $word (le (len $ending) 63) }}{{ $endings = append $endings $ending }}{{ end -}}
{{- end -}}
podAffinity:
  preferredDuringSchedulingIgnoredDuringExecution:
    {{- with $endings }}
    - weight: 100
      podAffinityTerm:
        topologyKey: kubernetes.io/hostname
        labelSelector:
          matchExpressions: [{key: statefulset.kubernetes.io/pod-name, operator: In, values: {{ toJson . }}}]
    {{- end }}
    - weight: 10
      podAffinityTerm:
        topologyKey: kubernetes.io/hostname
        labelSelector:
          matchLabels: {app.kubernetes.io/name: prometheus}
{{- end -}}

{{/* The spec of the Job. It can't be changed later, so it has no label with a version. */}}
{{- define "ringwood.importSpec" -}}
{{- $values := .Values -}}
{{- $own := include "ringwood.import" . | fromYaml -}}
{{- $claim := $own.prometheus.existingClaim -}}
{{- $access := include "ringwood.ingesterBucketAccess" (list . $own) | fromYaml -}}
{{- $args := list "tool" "import" ($own.thanos.url | default "/source") (printf "--cluster.peers=%s" (include "ringwood.peers" .)) "--scratch-dir=/tmp" -}}
{{- $args = concat $args (include "ringwood.bucketArgs" . | fromYamlArray) $access.args -}}
{{- with $own.tenant }}{{ $args = append $args (printf "--tenant=%s" .) }}{{ end -}}
{{- $env := concat $access.env ($own.extraEnv | default list) -}}

{{- /* Secrets by the folders that they are mounted at. */ -}}
{{- $secrets := dict -}}
{{- if ne $values.tls.provider "none" -}}
{{- $_ := set $secrets "/tls" ($own.tlsSecret | default (printf "%s-tls-ingester" (include "ringwood.fullname" .))) -}}
{{- $env = concat (include "ringwood.tlsEnv" . | fromYamlArray) $env -}}
{{- end -}}
{{- with include "ringwood.bucketKeys" . -}}
{{- $_ := set $secrets "/etc/bucket" . -}}
{{- $args = append $args "--bucket.setting=credentials_path=/etc/bucket" -}}
{{- end -}}

{{- $security := include "ringwood.podSecurity" (dict "root" . "user" 10001) | fromYaml -}}
{{- $place := dict "affinity" $own.affinity "nodeSelector" $own.nodeSelector "tolerations" (concat ($own.tolerations | default list) ($values.ingester.tolerations | default list)) -}}
{{- if $claim -}}
{{- /* With an fsGroup, the kubelet may change the group of all files of Prometheus. */ -}}
{{- $security = omit $security "fsGroup" "fsGroupChangePolicy" -}}
{{- if not $values.openshift.enabled }}{{ $security = merge (pick $own.prometheus "runAsUser" "runAsGroup") $security }}{{ end -}}
{{- $_ := set $place "affinity" ($own.affinity | default (include "ringwood.besidePrometheus" $claim | fromYaml)) -}}
{{- else -}}
{{- $_ := set $place "nodeSelector" ($own.nodeSelector | default $values.ingester.nodeSelector) -}}
{{- range $name, $value := $own.thanos.settings }}{{ $args = append $args (printf "--source.setting=%s=%v" $name $value) }}{{ end -}}
{{- with $own.thanos.existingSecret -}}
{{- $_ := set $secrets "/etc/source" . -}}
{{- $args = append $args "--source.setting=credentials_path=/etc/source" -}}
{{- end -}}
{{- end -}}
{{- $metadata := include "ringwood.toolMetadata" (dict "root" . "component" "import") | fromYaml -}}
{{- $_ := set $metadata "labels" (omit $metadata.labels "helm.sh/chart" "app.kubernetes.io/version") -}}
# The command fails until the cluster is up. The pauses between these tries add up to about an hour.
backoffLimit: 15
{{- if semverCompare ">=1.26-0" .Capabilities.KubeVersion.Version }}
podFailurePolicy:
  rules: [{action: Ignore, onPodConditions: [{type: DisruptionTarget, status: "True"}]}]
{{- end }}
template:
  metadata: {{ toJson $metadata }}
  spec:
    restartPolicy: Never
    serviceAccountName: {{ include "ringwood.serviceAccountName" . }}
    enableServiceLinks: false
    securityContext: {{ toJson $security }}
    {{- include "ringwood.scheduling" (dict "root" . "component" "import" "own" $place) | indent 4 }}
    containers:
      - name: ringwood
        image: {{ include "ringwood.image" (dict "root" . "image" $values.image) }}
        imagePullPolicy: {{ $values.image.pullPolicy }}
        args: {{ concat $args ($own.extraArgs | default list | toStrings) | toJson }}
        env: {{ include "ringwood.env" (list (dict "root" .) $env) | fromYamlArray | toJson }}
        {{- with $values.objectStorage.existingSecret }}
        envFrom:
          - secretRef: {name: {{ quote . }}}
        {{- end }}
        terminationMessagePolicy: FallbackToLogsOnError
        securityContext:
          {{- include "ringwood.containerSecurity" . | nindent 10 }}
        resources: {{ toJson $own.resources }}
        volumeMounts:
          - {name: tmp, mountPath: /tmp}
          {{- range $path, $_ := $secrets }}
          - {name: {{ base $path }}, mountPath: {{ $path }}, readOnly: true}
          {{- end }}
          {{- if $claim }}
          - {name: source, mountPath: /source, subPath: {{ $own.prometheus.subPath | default "" | quote }}, readOnly: true}
          {{- end }}
    volumes:
      - {name: tmp, emptyDir: {}}
      {{- /* Without an fsGroup, the files of a Secret belong to root. */}}
      {{- range $path, $secret := $secrets }}
      - name: {{ base $path }}
        secret: {secretName: {{ quote $secret }}, defaultMode: {{ empty $claim | ternary 288 292 }}}
      {{- end }}
      {{- with $claim }}
      - name: source
        persistentVolumeClaim: {claimName: {{ quote . }}, readOnly: true}
      {{- end }}
{{- end -}}

{{/* The part of the notes about the import. */}}
{{- define "ringwood.importNotes" -}}
{{- $own := include "ringwood.import" . | fromYaml -}}
{{- $name := include "ringwood.importName" . -}}
{{- $source := $own.thanos.url | default (printf "the claim %s" $own.prometheus.existingClaim) -}}
{{- if (include "ringwood.startedImport" . | fromYaml).isDeleted -}}
The Job {{ $name }} for {{ $source }} was deleted, and is not started again. To import again, raise import.attempt.
{{- else -}}
A Job imports {{ $source }}, once. Its progress:

  kubectl --namespace {{ include "ringwood.namespace" . }} logs --follow job/{{ $name }}

When it is complete, remove the values of `import`. Any other change of them starts a new import, which can bring back deleted samples.
{{- if $own.prometheus.existingClaim }}
While Prometheus uses a ReadWriteOnce claim, the pod can start only on its node. It prefers that node; import.nodeSelector enforces it.
{{- end }}
{{- if and (eq .Values.tls.provider "secrets") (not $own.tlsSecret) }}
The certificate of the ingesters needs the URI ringwood:operator for this. Or name another one in import.tlsSecret.
{{- end }}
{{- end -}}
{{- end -}}
