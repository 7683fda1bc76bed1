{{- include "ringwood.extraObjects" . }}
