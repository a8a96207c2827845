# The application of apps.rs, with the kinds and fields of Kubernetes 1.34 to 1.36, a HostDevice and a second interface.
apiVersion: v1
kind: Namespace
metadata: {name: $NAME, labels: {skep.io/user-namespaces: optional}}
---
apiVersion: storage.k8s.io/v1
kind: VolumeAttributesClass
metadata: {name: $NAME}
driverName: disks.example.com
parameters: {iops: '500'}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data, namespace: $NAME}
spec: {accessModes: [ReadWriteOnce], volumeAttributesClassName: $NAME, resources: {requests: {storage: 1Gi}}}
---
apiVersion: resource.k8s.io/v1
kind: DeviceClass
metadata: {name: $NAME}
spec: {}
---
apiVersion: resource.k8s.io/v1
kind: ResourceClaim
metadata: {name: $NAME, namespace: $NAME}
spec: {devices: {requests: [{name: card, exactly: {deviceClassName: $NAME}}]}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata: {name: $NAME}
spec:
  matchConstraints:
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: $NAME}}
    resourceRules: [{operations: [CREATE], apiGroups: [''], apiVersions: [v1], resources: [pods]}]
  reinvocationPolicy: Never
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: "[JSONPatch{op: 'add', path: '/spec/containers/0/env/-', value: {'name': 'MUTATED', 'value': 'yes'}}]"
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata: {name: $NAME}
spec: {policyName: $NAME}
---
apiVersion: generators.external-secrets.io/v1alpha1
kind: Password
metadata: {name: db, namespace: $NAME}
spec: {symbols: 0}
---
apiVersion: external-secrets.io/v1
kind: ExternalSecret
metadata: {name: db, namespace: $NAME}
spec: {refreshInterval: 2160h, dataFrom: [{sourceRef: {generatorRef: {kind: Password, name: db}}}]}
---
apiVersion: policy.networking.k8s.io/v1alpha2
kind: ClusterNetworkPolicy
metadata: {name: $NAME}
spec:
  tier: Baseline
  priority: 1000
  subject: {namespaces: {matchLabels: {kubernetes.io/metadata.name: $NAME}}}
  egress: [{action: Deny, to: [{namespaces: {}}, {networks: [0.0.0.0/0]}]}]
---
apiVersion: k8s.cni.cncf.io/v1
kind: NetworkAttachmentDefinition
metadata: {name: plant, namespace: $NAME}
spec:
  config: |
    {"type": "macvlan", "master": "eth0", "ipam": {"type": "host-local", "subnet": "192.168.98.0/24"}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: $WORKLOAD, namespace: $NAME}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {app: $WORKLOAD}}
  template:
    metadata: {labels: {app: $WORKLOAD}, annotations: {k8s.v1.cni.cncf.io/networks: plant}}
    spec:
      # Longer than any step waits: the server ignores SIGTERM, so only its stop signal ends it in time.
      terminationGracePeriodSeconds: 300
      os: {name: linux}
      hostUsers: false
      hostnameOverride: db.example.com
      initContainers:
        # Its first run fails, and begins the pod again.
        - name: configure
          image: $IMAGE
          command: [sh, -c, '[ -e /config/env ] || { echo VERSION=$VERSION >/config/env; exit 42; }']
          restartPolicy: Never
          restartPolicyRules: [{action: RestartAllContainers, exitCodes: {operator: In, values: [42]}}]
          volumeMounts: [{name: config, mountPath: /config}]
      containers:
        - name: db
          image: $IMAGE
          command: [$PROGRAM, httpd, -f, -p, '53', -h, /etc]
          resources: {limits: {device.skep.io/sensor: 1}}
          envFrom: [{secretRef: {name: db}}]
          lifecycle: {stopSignal: SIGKILL}
          env: [{name: VERSION, valueFrom: {fileKeyRef: {volumeName: config, path: env, key: VERSION}}}]
          volumeMounts: [{name: data, mountPath: /data}]
      volumes:
        - {name: data, persistentVolumeClaim: {claimName: data}}
        - {name: config, emptyDir: {}}
