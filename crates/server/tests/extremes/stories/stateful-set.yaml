apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: db
spec:
  selector: {matchLabels: {app: db}}
  template: {metadata: {labels: {app: db}}, spec: {containers: [{name: main, image: "app:old"}]}}
  replicas: 2
  ordinals: {start: 0}
  podManagementPolicy: Parallel
  revisionHistoryLimit: 1
  updateStrategy: {rollingUpdate: {partition: 1, maxUnavailable: 1}}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete, whenScaled: Delete}
  volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: "1000"}}}}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: queue
spec:
  selector: {matchLabels: {app: queue}}
  template: {metadata: {labels: {app: queue}}, spec: {containers: [{name: main, image: "app:old"}]}}
  replicas: 2
  minReadySeconds: 1
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: disk}
spec: {accessModes: [ReadWriteOnce], capacity: {storage: "1000"}, hostPath: {path: /mnt}}
---
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshot
metadata: {name: monday}
spec: {source: {persistentVolumeClaimName: data-db-0}}
