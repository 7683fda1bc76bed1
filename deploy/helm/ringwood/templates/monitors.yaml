{{- /* Scrapers follow the changes of these monitors. */ -}}
{{- include "ringwood.folderObjects" (set (include "ringwood.monitorFolder" . | fromJson) "root" .) }}
