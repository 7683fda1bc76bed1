{{/* The labels and annotations of a pod that runs `ringwood tool` once. Arguments: root, component. */}}
{{- define "ringwood.toolMetadata" -}}
labels:
  {{- include "ringwood.labels" . | nindent 2 }}
  {{- with .root.Values.objectStorage.podLabels }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
  # The sidecar of a service mesh would never end.
  sidecar.istio.io/inject: "false"
annotations:
  linkerd.io/inject: disabled
{{- end -}}

{{/* Its spec, with the ingesters' access to the bucket. Arguments: root, account, args. */}}
{{- define "ringwood.toolSpec" -}}
{{- $values := .root.Values -}}
restartPolicy: Never
serviceAccountName: {{ .account }}
enableServiceLinks: false
securityContext:
  {{- include "ringwood.podSecurity" (dict "root" .root "user" 10001) | nindent 2 }}
{{- include "ringwood.scheduling" (dict "root" .root "component" "tool" "own" (pick $values.ingester "nodeSelector" "tolerations")) }}
containers:
  - name: ringwood
    image: {{ include "ringwood.image" (dict "root" .root "image" $values.image) }}
    imagePullPolicy: {{ $values.image.pullPolicy }}
    args:
      {{- toYaml .args | nindent 6 }}
    env: {{ include "ringwood.env" (list . $values.ingester.extraEnv) | fromYamlArray | toJson }}
    {{- with include "ringwood.bucketKeys" .root }}
    envFrom:
      - secretRef: {name: {{ . }}}
    {{- end }}
    securityContext:
      {{- include "ringwood.containerSecurity" .root | nindent 6 }}
    resources:
      requests: {cpu: 10m, memory: 64Mi}
{{- end -}}
