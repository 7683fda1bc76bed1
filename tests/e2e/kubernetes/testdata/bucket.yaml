# An S3 server that is not part of the release.
apiVersion: v1
kind: Secret
metadata: {name: bucket}
stringData: {AWS_ACCESS_KEY_ID: customer, AWS_SECRET_ACCESS_KEY: customer-secret}
---
apiVersion: v1
kind: Service
metadata: {name: s3, namespace: default}
spec: {selector: {app: s3}, ports: [{port: 9000}]}
---
apiVersion: v1
kind: Pod
metadata: {name: s3, namespace: default, labels: {app: s3}}
spec:
  nodeName: node-1
  securityContext: {runAsUser: 65534, runAsGroup: 65534}
  containers:
    - name: s3
      image: versity/versitygw
      args: [--access, customer, --secret, customer-secret, --port, ":9000", posix, /store]
      readinessProbe: {tcpSocket: {port: 9000}, periodSeconds: 1}
      volumeMounts: [{name: root, mountPath: /store}, {name: bucket, mountPath: /store/metrics}]
  volumes: [{name: root, emptyDir: {}}, {name: bucket, emptyDir: {}}]
