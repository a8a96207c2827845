# What the controllers of claims and volumes write. Classes and volumes have the name of the story's namespace.
.steps:
  - &wanted {storageClassName: $NAMESPACE, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
  - &offered {storageClassName: $NAMESPACE, accessModes: [ReadWriteOnce], capacity: {storage: 2Mi}, hostPath: {path: /tmp}}
  - &new-claim {create: {kind: PersistentVolumeClaim, metadata: {name: a}, spec: *wanted}}
  - &new-volume {create: {kind: PersistentVolume, metadata: {name: $NAMESPACE}, spec: *offered}}
  - &available {wait: persistentvolumes/$NAMESPACE, has: {status: {phase: Available}}}
  - &bound {wait: persistentvolumeclaims/a, has: {status: {phase: Bound}}}
  - &claim {record: persistentvolumeclaims, as: claim, spec: true}
  - &volume {record: persistentvolumes/$NAMESPACE, as: volume, spec: true}
  - &events {record: "events?fieldSelector=involvedObject.kind!=Pod", as: events}

bound-and-released:
  - *new-volume
  - *available
  - {<<: *volume, as: available}
  - *new-claim
  - *bound
  - *claim
  - *volume
  - {delete: persistentvolumeclaims/a}
  - {wait: persistentvolumes/$NAMESPACE, has: {status: {phase: Released}}}
  - {<<: *volume, as: released}
  - {patch: persistentvolumes/$NAMESPACE, with: {spec: {claimRef: null}}}
  - *available

named-and-lost:
  - create: {kind: PersistentVolume, metadata: {name: $NAMESPACE}, spec: {<<: *offered, claimRef: {namespace: $NAMESPACE, name: a}}}
  - *available
  - create: {kind: PersistentVolumeClaim, metadata: {name: a}, spec: {<<: *wanted, volumeName: $NAMESPACE}}
  - *bound
  - *claim
  - *volume
  - {delete: persistentvolumes/$NAMESPACE}
  - {<<: *volume, as: protected}
  - {patch: persistentvolumes/$NAMESPACE, type: merge, with: {metadata: {finalizers: null}}}
  - {wait: persistentvolumeclaims/a, has: {status: {phase: Lost}}}
  - {<<: *claim, as: lost}
  - *events

# As a volume populator does. A volume that counted as released meanwhile would be erased.
handed-over:
  - *new-volume
  - *available
  - create: {kind: PersistentVolumeClaim, metadata: {name: prime}, spec: *wanted}
  - {wait: persistentvolumeclaims/prime, has: {status: {phase: Bound}}}
  - {wait: persistentvolumes/$NAMESPACE, has: {status: {phase: Bound}}}
  - *new-claim
  - run: >-
      kubectl patch pv $NAMESPACE -p "spec: {claimRef: {name: a, uid: '$(kubectl get pvc a -o jsonpath={.metadata.uid})'}}"
  - *bound
  - {delete: persistentvolumeclaims/prime}
  - {wait: persistentvolumeclaims, count: 1}
  - *volume

first-consumer:
  - create: {kind: StorageClass, metadata: {name: $NAMESPACE}, provisioner: kubernetes.io/no-provisioner, volumeBindingMode: WaitForFirstConsumer}
  - *new-volume
  - *available
  - *new-claim
  - {<<: *claim, as: waiting}
  - *events
  - create: {kind: Pod, metadata: {name: a}, spec: {containers: [{name: main}], volumes: [{name: data, persistentVolumeClaim: {claimName: a}}]}}
  - {wait: pods/a, has: {status: {phase: Running}}}
  - *claim
  - *volume
  - {delete: persistentvolumeclaims/a}
  - {<<: *claim, as: protected}
  - {delete: pods/a}
  - {wait: persistentvolumeclaims, count: 0}

no-volume:
  - create: {kind: StorageClass, metadata: {name: $NAMESPACE}, provisioner: example.com/disks}
  - create: {kind: PersistentVolumeClaim, metadata: {name: no-class}, spec: {<<: *wanted, storageClassName: ""}}
  - create: {kind: PersistentVolumeClaim, metadata: {name: absent-class}, spec: {<<: *wanted, storageClassName: absent}}
  - *new-claim
  - *claim
  - *events

from-templates:
  - create:
      kind: StatefulSet
      metadata: {name: a}
      spec:
        selector: {matchLabels: {app: a}}
        persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}
        volumeClaimTemplates: [{metadata: {name: data, labels: {team: a}, annotations: {note: first}}, spec: *wanted}]
        template:
          metadata: {labels: {app: a}}
          spec:
            containers: [{name: main}]
            volumes: [{name: scratch, ephemeral: {volumeClaimTemplate: {metadata: {labels: {team: a}}, spec: *wanted}}}]
  - {wait: persistentvolumeclaims, has: {metadata: {ownerReferences: "*"}}, count: 2}
  - *claim
  - {record: pods/a-0, as: pod, spec: true, without: [.status]}
  - {<<: *events, reasons: [SuccessfulCreate]}
  - {delete: statefulsets/a}
  - {wait: persistentvolumeclaims, count: 0}
