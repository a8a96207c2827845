apiVersion: v1
kind: List
items:
  - {apiVersion: storage.k8s.io/v1, kind: VolumeAttributesClass, metadata: {name: gold}, driverName: disks.example.com, parameters: {iops: "900"}}
  - {apiVersion: storage.k8s.io/v1, kind: VolumeAttributesClass, metadata: {name: iron}, driverName: disks.example.com, parameters: {iops: "100"}}
  - apiVersion: v1
    kind: PersistentVolume
    metadata: {name: plain}
    spec: {storageClassName: disks, accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, csi: {driver: disks.example.com, volumeHandle: a}}
  - apiVersion: v1
    kind: PersistentVolume
    metadata: {name: fast}
    spec: {storageClassName: disks, accessModes: [ReadWriteOnce], capacity: {storage: 2Gi}, csi: {driver: disks.example.com, volumeHandle: b},
      volumeAttributesClassName: gold}
  - apiVersion: v1
    kind: ResourceQuota
    metadata: {name: gold}
    spec:
      hard: {persistentvolumeclaims: "1"}
      scopeSelector: {matchExpressions: [{scopeName: VolumeAttributesClass, operator: In, values: [gold]}]}
  - apiVersion: v1
    kind: Pod
    metadata: {name: trainer}
    spec:
      resourceClaims: [{name: gpu, resourceClaimName: gpu}]
      containers: [{name: main, image: "main:1", resources: {claims: [{name: gpu}]}}]
  - {apiVersion: v1, kind: ServiceAccount, metadata: {name: deputy}}
  - apiVersion: rbac.authorization.k8s.io/v1
    kind: ClusterRole
    metadata: {name: deputy}
    rules:
      - {apiGroups: [authentication.k8s.io], resources: [users], resourceNames: [ann], verbs: ["impersonate:user-info"]}
      - {apiGroups: [""], resources: [pods, nodes], verbs: ["impersonate-on:user-info:list"]}
