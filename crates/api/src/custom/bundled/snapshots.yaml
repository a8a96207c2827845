group: snapshot.storage.k8s.io
categories: []
kinds:
- kind: VolumeSnapshotContent
  plural: volumesnapshotcontents
  shortNames: [vsc, vscs]
  scope: Cluster
  versions: [v1]
  description: A snapshot at a CSI driver. skep creates one for a VolumeSnapshot, and the driver's snapshotter carries it out.
  columns:
  - {name: ReadyToUse, type: boolean, jsonPath: .status.readyToUse}
  - {name: RestoreSize, type: integer, jsonPath: .status.restoreSize}
  - {name: DeletionPolicy, type: string, jsonPath: .spec.deletionPolicy}
  - {name: Driver, type: string, jsonPath: .spec.driver}
  - {name: VolumeSnapshotClass, type: string, jsonPath: .spec.volumeSnapshotClassName}
  - {name: VolumeSnapshot, type: string, jsonPath: .spec.volumeSnapshotRef.name}
  - {name: VolumeSnapshotNamespace, type: string, jsonPath: .spec.volumeSnapshotRef.namespace}
  - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
  spec:
    type: object
    required: [deletionPolicy, driver, source, volumeSnapshotRef]
    properties:
      deletionPolicy: {type: string, enum: [Delete, Retain], description: Whether the driver erases the snapshot with this object.}
      driver: {type: string, description: The name of the CSI driver.}
      source:
        type: object
        description: The volume to copy, or a snapshot that the driver has already.
        minProperties: 1
        maxProperties: 1
        properties:
          volumeHandle: {type: string, description: The id of a volume at the driver.}
          snapshotHandle: {type: string, description: The id of a snapshot at the driver.}
      sourceVolumeMode: {type: string, description: "The mode of the copied volume: Filesystem or Block."}
      volumeSnapshotClassName: {type: string, description: The class with the driver's parameters.}
      volumeSnapshotRef:
        type: object
        description: The VolumeSnapshot that has it. Without a uid, it is reserved for one of that name.
        required: [name, namespace]
        x-kubernetes-map-type: atomic
        properties:
          apiVersion: {type: string}
          fieldPath: {type: string}
          kind: {type: string}
          name: {type: string}
          namespace: {type: string}
          resourceVersion: {type: string}
          uid: {type: string}
  status:
    type: object
    properties:
      creationTime: {type: integer, format: int64, description: "When the copy was made, in nanoseconds since the Unix epoch."}
      error:
        type: object
        description: The snapshotter's last error.
        properties:
          message: {type: string}
          time: {type: string, format: date-time}
      readyToUse: {type: boolean, description: True once claims can start from it.}
      restoreSize: {type: integer, format: int64, minimum: 0, description: The least bytes of a claim that starts from it.}
      snapshotHandle: {type: string, description: The id of the snapshot at the driver.}
      volumeGroupSnapshotHandle: {type: string, description: The id of a group that it belongs to.}
