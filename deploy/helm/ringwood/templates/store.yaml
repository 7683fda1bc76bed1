{{- if and (eq .Values.mode "cluster") (not .Values.objectStorage.url) }}
{{- $name := printf "%s-store" (include "ringwood.fullname" .) }}
{{- $own := .Values.store }}
{{- $object := dict "root" . "component" "store" "name" $name "own" $own }}
apiVersion: v1
kind: Service
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
spec:
  selector:
    {{- include "ringwood.selector" $object | nindent 4 }}
  ports:
    - {name: s3, port: 9000, targetPort: s3}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
spec:
  serviceName: {{ $name }}
  replicas: 1
  selector:
    matchLabels:
      {{- include "ringwood.selector" $object | nindent 6 }}
  template:
    metadata:
      {{- include "ringwood.podMetadata" $object | nindent 6 }}
    spec:
      automountServiceAccountToken: false
      securityContext:
        {{- include "ringwood.podSecurity" (dict "root" . "user" 10001) | nindent 8 }}
      {{- include "ringwood.scheduling" $object | indent 6 }}
      containers:
        - name: store
          image: {{ include "ringwood.image" (dict "root" . "image" $own.image "tag" "v1.12.0") }}
          imagePullPolicy: {{ $own.image.pullPolicy }}
          args: ["--port", ":9000", "posix", "/store"]
          env:
            {{- /* The empty values replace those of chart 0.6.0, which `kubectl apply` keeps if another tool has made the object. */}}
            - name: ROOT_ACCESS_KEY
              value: ""
              valueFrom: {secretKeyRef: {name: {{ include "ringwood.bucketKeys" . }}, key: AWS_ACCESS_KEY_ID}}
            - name: ROOT_SECRET_KEY
              value: ""
              valueFrom: {secretKeyRef: {name: {{ include "ringwood.bucketKeys" . }}, key: AWS_SECRET_ACCESS_KEY}}
          ports:
            - {name: s3, containerPort: 9000}
          readinessProbe:
            tcpSocket: {port: s3}
            timeoutSeconds: 5
          securityContext:
            {{- include "ringwood.containerSecurity" . | nindent 12 }}
          resources:
            {{- toYaml $own.resources | nindent 12 }}
          volumeMounts:
            - {name: root, mountPath: /store}
            # The bucket is a folder.
            - {name: data, mountPath: /store/ringwood, subPath: ringwood}
      volumes:
        - {name: root, emptyDir: {}}
  {{- include "ringwood.claimTemplate" (merge (dict "volume" "data") $object) | nindent 2 }}
---
# Only the pods of the release have a reason to reach the store.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "ringwood.metadata" $object | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "ringwood.selector" $object | nindent 6 }}
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: {{ include "ringwood.name" . }}
              app.kubernetes.io/instance: {{ quote .Release.Name }}
{{- end }}
