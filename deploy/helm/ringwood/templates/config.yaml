{{- include "ringwood.folderObjects" (set (include "ringwood.configFolder" . | fromJson) "root" .) }}
