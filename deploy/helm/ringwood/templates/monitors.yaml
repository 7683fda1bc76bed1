{{- /* Scrapers follow the changes of these monitors. The annotations record how the release was installed: see _release.tpl. */ -}}
{{- $record := dict
  "ringwood/installed-by-generation" (include "ringwood.isEarlier" . | empty | ternary "2" "1")
  "ringwood/origin" (include "ringwood.origin" .) }}
{{- with include "ringwood.installedWith" . }}{{ $_ := set $record "ringwood/installed-with" . }}{{ end }}
{{- $folder := set (include "ringwood.monitorFolder" . | fromJson) "annotations" $record }}
{{- include "ringwood.folderObjects" (set $folder "root" .) }}
