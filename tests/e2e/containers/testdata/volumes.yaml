# The folders belong to root, until the kubelet applies a pod's fsGroup.
apiVersion: v1
kind: PersistentVolume
metadata: {name: ingester}
spec:
  storageClassName: folders
  claimRef: {namespace: monitoring, name: data-ringwood-ingester-0}
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Ti}
  local: {path: /volumes/ingester}
  nodeAffinity:
    required:
      nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [guest]}]}]
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: store}
spec:
  storageClassName: folders
  claimRef: {namespace: monitoring, name: data-ringwood-store-0}
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Ti}
  local: {path: /volumes/store}
  nodeAffinity:
    required:
      nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [guest]}]}]
