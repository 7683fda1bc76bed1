{{- if ne .Values.tls.provider "none" }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "ringwood.metadata" (dict "root" . "component" "certificates" "name" (printf "%s-revoked" (include "ringwood.fullname" .))) | nindent 2 }}
data:
  revoked: {{ .Values.tls.revoked | default list | join "\n" | quote }}
{{- end }}
