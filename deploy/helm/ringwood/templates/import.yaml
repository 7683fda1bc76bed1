{{- if include "ringwood.import" . }}
{{- include "ringwood.checkImport" . }}
{{- $object := dict "root" . "component" "import" "name" (include "ringwood.importName" .) }}
{{- $started := include "ringwood.startedImport" . | fromYaml }}
# Records that the Job was created, so that an upgrade does not replace one that was deleted.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "ringwood.metadata" (merge (dict "name" (printf "%s-import" (include "ringwood.fullname" .))) $object) | nindent 2 }}
data:
  job: {{ $object.name }}
{{- if not $started.isDeleted }}
{{- $spec := $started.spec | default (include "ringwood.importSpec" . | fromYaml) }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
  annotations:
    # Kubernetes refuses changes of a Job's pods, so upgrades repeat this spec.
    ringwood/spec: {{ toJson $spec | quote }}
spec:
  {{- toYaml $spec | nindent 2 }}
{{- end }}
{{- end }}
