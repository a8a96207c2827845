# What Kubernetes' OpenAPI does not say about valid documents. documents.py varies one field at a time.

# A valid value of each type that may not be empty.
types:
  APIServiceCondition: &condition {type: Checked, status: 'True', reason: Done, message: done, lastTransitionTime: '2026-01-31T12:00:00Z'}
  AWSElasticBlockStoreVolumeSource: {volumeID: a}
  AggregationRule: {clusterRoleSelectors: [{matchLabels: {a: a}}]}
  AppArmorProfile: {type: RuntimeDefault}
  AuditAnnotation: {key: a, valueExpression: "'a'"}
  AzureDiskVolumeSource: {diskName: a, diskURI: 'https://a/a'}
  AzureFilePersistentVolumeSource: {secretName: a, shareName: a}
  AzureFileVolumeSource: {secretName: a, shareName: a}
  CELDeviceSelector: {expression: 'true'}
  CSINodeDriver: {name: a.example.com, nodeID: a}
  CSIPersistentVolumeSource: {driver: a.example.com, volumeHandle: a}
  CSIVolumeSource: {driver: a.example.com}
  CephFSPersistentVolumeSource: {monitors: [a]}
  CephFSVolumeSource: {monitors: [a]}
  CinderPersistentVolumeSource: {volumeID: a}
  CinderVolumeSource: {volumeID: a}
  Condition: *condition
  ConfigMapEnvSource: {name: a}
  ConfigMapKeySelector: {name: a, key: a}
  ConfigMapProjection: {name: a}
  ConfigMapVolumeSource: {name: a}
  Container: {name: b, image: 'a:1'}
  ContainerPort: {containerPort: 80}
  ContainerResizePolicy: {resourceName: cpu, restartPolicy: NotRequired}
  ContainerResourceMetricSource: {name: cpu, container: a, target: {type: Utilization, averageUtilization: 50}}
  ContainerRestartRule: {action: Restart, exitCodes: {operator: In, values: [1]}}
  ContainerStatus: {name: a, image: 'a:1', imageID: a, ready: false, restartCount: 0}
  CrossVersionObjectReference: {apiVersion: apps/v1, kind: Deployment, name: a}
  CustomResourceColumnDefinition: {name: A, type: string, jsonPath: .spec.a}
  CustomResourceSubresourceScale: {specReplicasPath: .spec.a, statusReplicasPath: .status.a}
  DaemonSetCondition: *condition
  DeploymentCondition: *condition
  Device: {name: a}
  DeviceAttribute: {int: 0}
  DeviceCapacity: {value: '1'}
  DeviceClaimConfiguration: &opaque {opaque: {driver: a.example.com, parameters: {a: 1}}}
  DeviceClassConfiguration: *opaque
  DeviceConstraint: {matchAttribute: example.com/a}
  DeviceRequest: {name: a, exactly: {deviceClassName: a}}
  DeviceSelector: {cel: {expression: 'true'}}
  DeviceSubRequest: {name: a, deviceClassName: a}
  DeviceTaint: {key: a, effect: NoSchedule, timeAdded: '2026-01-31T12:00:00Z'}
  DownwardAPIVolumeFile: {path: a, fieldRef: {fieldPath: metadata.name}}
  Endpoint: {addresses: [10.1.0.1]}
  EndpointAddress: {ip: 10.1.0.1}
  EndpointPort: {port: 80}
  EndpointSubset: {addresses: [{ip: 10.1.0.1}]}
  EnvFromSource: {configMapRef: {name: a}}
  EnvVar: {name: a}
  EnvVarSource: {fieldRef: {fieldPath: metadata.name}}
  EphemeralVolumeSource: {volumeClaimTemplate: {spec: &claim {accessModes: [ReadWriteOnce], storageClassName: a, resources: {requests: {storage: 1Gi}}}}}
  EventSeries: {count: 2, lastObservedTime: '2026-01-31T12:00:00.000001Z'}
  ExecAction: {command: [a]}
  ExternalMetricSource: {metric: {name: a}, target: {type: Value, value: '1'}}
  FCVolumeSource: {wwids: [a]}
  FileKeySelector: {volumeName: a, path: a, key: a}
  FlexPersistentVolumeSource: {driver: a}
  FlexVolumeSource: {driver: a}
  FlockerVolumeSource: {datasetName: a}
  FlowDistinguisherMethod: {type: ByUser}
  FlowSchemaCondition: *condition
  ForNode: {name: a}
  ForZone: {name: a}
  GCEPersistentDiskVolumeSource: {pdName: a}
  GRPCAction: {port: 80}
  GitRepoVolumeSource: {repository: a}
  GlusterfsPersistentVolumeSource: {endpoints: a, path: a}
  GlusterfsVolumeSource: {endpoints: a, path: a}
  GroupSubject: {name: a}
  HPAScalingPolicy: {type: Pods, value: 1, periodSeconds: 15}
  HTTPGetAction: {port: 80}
  HTTPHeader: {name: a, value: a}
  HTTPIngressPath: &route {path: /, pathType: Prefix, backend: &backend {service: {name: a, port: {number: 80}}}}
  HTTPIngressRuleValue: {paths: [*route]}
  HorizontalPodAutoscalerCondition: *condition
  HostAlias: {ip: 10.1.0.1}
  HostIP: {ip: 10.1.0.1}
  HostPathVolumeSource: {path: /a}
  IPBlock: {cidr: 10.1.0.0/16}
  ISCSIPersistentVolumeSource: &iscsi {targetPortal: a, iqn: 'iqn.2026-01.com.example:a', lun: 0}
  ISCSIVolumeSource: *iscsi
  ImageVolumeSource: {reference: 'a:1'}
  IngressBackend: *backend
  IngressClassParametersReference: {kind: A, name: a}
  JobCondition: *condition
  KeyToPath: {key: a, path: a}
  LabelSelectorRequirement: &requirement {key: a, operator: In, values: [a]}
  LifecycleHandler: {exec: {command: [a]}}
  LimitRangeItem: {type: Container}
  LocalObjectReference: {name: a}
  LocalVolumeSource: {path: /a}
  MatchCondition: {name: a, expression: 'true'}
  MetricSpec: {type: Resource, resource: &resource {name: cpu, target: {type: Utilization, averageUtilization: 50}}}
  MutatingWebhook: &webhook {name: a.example.com, sideEffects: None, admissionReviewVersions: [v1], clientConfig: {url: 'https://a.invalid'}}
  NFSVolumeSource: {server: a, path: /a}
  NamedRuleWithOperations: &rule {operations: [CREATE], apiGroups: [example.com], apiVersions: [v1], resources: [none]}
  NamespaceCondition: *condition
  NetworkPolicyPeer: {podSelector: {}}
  NodeAddress: {type: InternalIP, address: 10.1.0.1}
  NodeCondition: *condition
  NodeSelector: &nodes {nodeSelectorTerms: [{matchExpressions: [*requirement]}]}
  NodeSelectorRequirement: *requirement
  NonResourcePolicyRule: {verbs: [get], nonResourceURLs: [/a]}
  ObjectFieldSelector: {fieldPath: metadata.name}
  ObjectMetricSource: {describedObject: {kind: Service, name: a}, metric: {name: a}, target: {type: Value, value: '1'}}
  OwnerReference: {apiVersion: example.com/v1, kind: A, name: a, uid: a}
  ParamKind: {apiVersion: v1, kind: ConfigMap}
  ParamRef: {name: a, parameterNotFoundAction: Deny}
  PersistentVolumeClaim: {metadata: {name: a}, spec: *claim}
  PersistentVolumeClaimCondition: *condition
  PersistentVolumeClaimVolumeSource: {claimName: a}
  PersistentVolumeSpec: {accessModes: [ReadWriteOnce], csi: {driver: a.example.com, volumeHandle: a}}
  PhotonPersistentDiskVolumeSource: {pdID: a}
  PodAffinityTerm: &term {topologyKey: a, labelSelector: {}}
  PodCondition: *condition
  PodDNSConfigOption: {name: a}
  PodFailurePolicy: {rules: [&failure {action: Count, onExitCodes: {operator: In, values: [1]}}]}
  PodFailurePolicyOnPodConditionsPattern: {type: A}
  PodFailurePolicyRule: *failure
  PodIP: {ip: 10.1.0.1}
  PodOS: {name: linux}
  PodReadinessGate: {conditionType: a}
  PodResourceClaim: {name: a, resourceClaimName: a}
  PodSchedulingGate: {name: a}
  PodsMetricSource: {metric: {name: a}, target: {type: AverageValue, averageValue: '1'}}
  PolicyRule: {verbs: [get], apiGroups: [''], resources: [pods]}
  PolicyRulesWithSubjects: {subjects: [{kind: Group, group: {name: a}}], nonResourceRules: [{verbs: [get], nonResourceURLs: [/a]}]}
  PortworxVolumeSource: {volumeID: a}
  PreferredSchedulingTerm: {weight: 1, preference: {}}
  PriorityLevelConfigurationCondition: *condition
  Probe: {exec: {command: [a]}}
  QuobyteVolumeSource: {registry: 'a:1', volume: a}
  RBDPersistentVolumeSource: {monitors: [a], image: a}
  RBDVolumeSource: {monitors: [a], image: a}
  ReplicaSetCondition: *condition
  ReplicationControllerCondition: *condition
  ResourceFieldSelector: {containerName: a, resource: limits.cpu}
  ResourceMetricSource: *resource
  ResourcePolicyRule: {verbs: [get], apiGroups: [''], resources: [pods], clusterScope: true}
  RuleWithOperations: *rule
  ScaleIOPersistentVolumeSource: &scaleio {gateway: a, system: a, volumeName: a, secretRef: {name: a}}
  ScaleIOVolumeSource: *scaleio
  ScopedResourceSelectorRequirement: {scopeName: PriorityClass, operator: Exists}
  SeccompProfile: {type: RuntimeDefault}
  SecretEnvSource: {name: a}
  SecretKeySelector: {name: a, key: a}
  SecretProjection: {name: a}
  SecretReference: {name: a, namespace: a}
  SecretVolumeSource: {secretName: a}
  ServiceAccountSubject: {name: a, namespace: a}
  ServiceAccountTokenProjection: {path: a}
  ServiceReference: {name: a, namespace: a}
  SleepAction: {seconds: 1}
  StatefulSetCondition: *condition
  StorageOSPersistentVolumeSource: {volumeName: a}
  StorageOSVolumeSource: {volumeName: a}
  Subject: {kind: User, name: a}
  SuccessPolicy: {rules: [{succeededCount: 1}]}
  Sysctl: {name: net.core.somaxconn, value: '1'}
  TCPSocketAction: {port: 80}
  Taint: {key: a, effect: NoSchedule}
  TokenRequest: {audience: a}
  Toleration: {key: a}
  TopologySelectorTerm: {matchLabelExpressions: [{key: a, values: [a]}]}
  TopologySpreadConstraint: {maxSkew: 1, topologyKey: a, whenUnsatisfiable: DoNotSchedule, labelSelector: {}}
  TypedLocalObjectReference: {kind: PersistentVolumeClaim, name: a}
  TypedObjectReference: {kind: PersistentVolumeClaim, name: a}
  UserSubject: {name: a}
  ValidatingWebhook: *webhook
  Validation: {expression: 'true'}
  Variable: {name: a, expression: '1'}
  Volume: {name: b}
  VolumeDevice: {name: claim, devicePath: /dev/a}
  VolumeMount: {name: a, mountPath: /a}
  VolumeNodeAffinity: {required: *nodes}
  VolumeProjection: {configMap: {name: a}}
  VsphereVirtualDiskVolumeSource: {volumePath: a}
  WebhookClientConfig: {url: 'https://a.invalid'}
  WebhookConversion: {conversionReviewVersions: [v1], clientConfig: {url: 'https://a.invalid'}}
  WeightedPodAffinityTerm: {weight: 1, podAffinityTerm: *term}

# Further values of a field; the first one is valid.
fields:
  Capabilities.add: [[NET_ADMIN], [CAP_SYS_ADMIN]]
  Container.image: ['a:1', a, 'a:latest', 'a@sha256:0', ' ', 'a b']
  Container.restartPolicy: [Never, OnFailure, Always]
  ContainerPort.hostIP: [10.1.0.1]
  CronJobSpec.schedule: ['@daily', '0 0 31 2 *', '@every 1h', 'TZ=UTC 0 0 * * *', '0 0 ? * 7']
  CronJobSpec.timeZone: [Europe/Berlin, Local]
  CustomResourceColumnDefinition.jsonPath: [.spec.a, '.spec.a[].b']
  DownwardAPIVolumeFile.path: [a, ../a, /a, ..a]
  EnvFromSource.prefix: [a, 1-, a=]
  EnvVar.name: [a, 'Logging:Level', 1A, a=]
  Event.type: [Warning, Error]
  HostPathVolumeSource.path: [/a, /a/../b]
  IPBlock.except: [[10.1.1.0/24], [10.2.0.0/24]]
  JobSpec.managedBy: [example.com/a, kubernetes.io/job-controller]
  LimitRangeItem.type: [Pod, PersistentVolumeClaim, example.com/a]
  NodeSelectorTerm.matchFields: [[{key: metadata.name, operator: In, values: [a]}]]
  NodeSpec.podCIDR: [10.1.0.0/24]
  NodeSpec.podCIDRs: [[10.1.0.0/24]]
  ObjectFieldSelector.fieldPath: [metadata.uid, spec.host, status.hostIPs, metadata.labels, "metadata.labels['a']"]
  ObjectMeta.finalizers: [[example.com/a], [orphan]]
  PersistentVolumeSpec.capacity: [{storage: 1Gi}, {storage: '0'}]
  PodDNSConfig.nameservers: [[10.1.0.1]]
  PodDNSConfig.searches: [[a.], [_a.b], [.]]
  PodOS.name: [linux, windows]
  ResourceFieldSelector.resource: [requests.memory, limits.hugepages-2Mi]
  ResourceQuotaSpec.hard: [{pods: '1'}, {count/a: '1'}, {example.com/a: '1'}, {requests.hugepages-2Mi: '1'}, {pods: '0.5'}, {a: '1'}]
  ResourceRequirements.limits: [{memory: 1Gi}, {example.com/a: '1'}, {example.com/a: '0.5'}, {cpu: '1', hugepages-2Mi: 2Mi}, {hugepages-2Mi: 2Mi}]
  ResourceRequirements.requests: [{memory: 1Gi}, {example.com/a: '1'}]
  EmptyDirVolumeSource.medium: [Memory, HugePages, HugePages-2Mi]
  Secret.type: [example.com/a, kubernetes.io/tls, kubernetes.io/basic-auth, kubernetes.io/dockercfg, kubernetes.io/service-account-token]
  ServiceAccountTokenProjection.expirationSeconds: [600]
  ServiceSpec.clusterIP: [None]
  ServiceSpec.clusterIPs: [[None]]
  ServiceSpec.externalIPs: [[192.0.2.7], [127.0.0.1]]
  ServiceSpec.externalName: [a.example.com, 192.0.2.7]
  ServiceSpec.loadBalancerIP: [192.0.2.7]
  ServiceSpec.loadBalancerSourceRanges: [[192.0.2.0/24]]
  ServiceSpec.trafficDistribution: [PreferClose]
  ServicePort.nodePort: [30080]
  SuccessPolicyRule.succeededIndexes: ['0']
  Sysctl.name: [kernel.shmmax, a/b]
  VolumeMount.mountPath: [/a, '/a:b']
  VolumeMount.recursiveReadOnly: [Disabled, Enabled, IfPossible]
  VolumeResourceRequirements.requests: [{storage: 2Gi}, {storage: 1Gi, a: '1'}]
  PodSecurityContext.seLinuxChangePolicy: [Recursive, MountOption]

# Fields that exclude each other.
unions:
  DeviceConstraint: [distinctAttribute, matchAttribute]
  DeviceRequest: [exactly, firstAvailable]
  DownwardAPIVolumeFile: [fieldRef, resourceFieldRef]
  EnvFromSource: [configMapRef, secretRef]
  EnvVarSource: [configMapKeyRef, fieldRef, fileKeyRef, resourceFieldRef, secretKeyRef]
  IngressBackend: [resource, service]
  LifecycleHandler: [exec, httpGet, sleep, tcpSocket]
  MetricSpec: [containerResource, external, object, pods, resource]
  NetworkPolicyPeer: [ipBlock, podSelector]
  ParamRef: [name, selector]
  PersistentVolumeSpec: [awsElasticBlockStore, azureDisk, azureFile, cephfs, cinder, csi, fc, flexVolume, flocker, gcePersistentDisk, glusterfs,
    hostPath, iscsi, local, nfs, photonPersistentDisk, portworxVolume, quobyte, rbd, scaleIO, storageos, vsphereVolume]
  PodFailurePolicyRule: [onExitCodes, onPodConditions]
  PodResourceClaim: [resourceClaimName, resourceClaimTemplateName]
  Probe: [exec, grpc, httpGet, tcpSocket]
  ResourceSliceSpec: [allNodes, nodeName, nodeSelector, perDeviceNodeSelection]
  ServiceBackendPort: [name, number]
  Volume: [awsElasticBlockStore, azureDisk, azureFile, cephfs, cinder, configMap, csi, downwardAPI, emptyDir, ephemeral, fc, flexVolume, flocker,
    gcePersistentDisk, gitRepo, glusterfs, hostPath, image, iscsi, nfs, persistentVolumeClaim, photonPersistentDisk, portworxVolume, projected,
    quobyte, rbd, scaleIO, secret, storageos, vsphereVolume]
  VolumeAttachmentSource: [inlineVolumeSpec, persistentVolumeName]
  VolumeProjection: [clusterTrustBundle, configMap, downwardAPI, podCertificate, secret, serviceAccountToken]
  WebhookClientConfig: [service, url]

# The siblings that a field needs.
company:
  AppArmorProfile.localhostProfile: {type: Localhost}
  Container.restartPolicyRules: {restartPolicy: Never}
  CustomResourceConversion.webhook: {strategy: Webhook}
  CustomResourceDefinitionVersion.deprecationWarning: {deprecated: true}
  JobSpec.backoffLimitPerIndex: &indexed {completionMode: Indexed, completions: 2}
  JobSpec.maxFailedIndexes: {<<: *indexed, backoffLimitPerIndex: 1}
  JobSpec.successPolicy: *indexed
  MetricSpec.containerResource: {type: ContainerResource}
  MetricSpec.external: {type: External}
  MetricSpec.object: {type: Object}
  MetricSpec.pods: {type: Pods}
  NetworkPolicyPort.endPort: {port: 1}
  PersistentVolumeSpec.local: {nodeAffinity: {required: *nodes}}
  SeccompProfile.localhostProfile: {type: Localhost}
  ServiceSpec.allocateLoadBalancerNodePorts: &balanced {type: LoadBalancer}
  ServiceSpec.externalName: {type: ExternalName}
  ServiceSpec.externalTrafficPolicy: *balanced
  ServiceSpec.loadBalancerClass: *balanced
  ServiceSpec.loadBalancerIP: *balanced
  ServiceSpec.loadBalancerSourceRanges: *balanced
  ServiceSpec.sessionAffinityConfig: {sessionAffinity: ClientIP}
  Toleration.tolerationSeconds: {effect: NoExecute}
  VolumeMount.recursiveReadOnly: {readOnly: true}

# Fields that address the object, or that its server writes.
skipped: [ObjectMeta.creationTimestamp, ObjectMeta.managedFields, ObjectMeta.name, ObjectMeta.namespace, ObjectMeta.resourceVersion,
  PersistentVolumeClaim.metadata]

# A valid object of each kind.
kinds:
  - {apiVersion: v1, kind: ConfigMap, metadata: &one {name: one}}
  - {apiVersion: v1, kind: Secret, metadata: *one}
  - {apiVersion: v1, kind: ServiceAccount, metadata: *one}
  - {apiVersion: v1, kind: Namespace, metadata: *one}
  - {apiVersion: v1, kind: Node, metadata: *one}
  - {apiVersion: v1, kind: PersistentVolume, metadata: *one, spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, hostPath: {path: /a}}}
  - {apiVersion: v1, kind: PersistentVolumeClaim, metadata: *one, spec: *claim}
  - apiVersion: v1
    kind: Pod
    metadata: *one
    spec: &pod
      containers: [{name: a, image: 'a:1'}]
      volumes: [{name: a, emptyDir: {}}, {name: claim, persistentVolumeClaim: {claimName: a}}]
  - apiVersion: apps/v1
    kind: Deployment
    metadata: *one
    spec: &workload {replicas: 0, selector: &selector {matchLabels: {a: a}}, template: &template {metadata: {labels: {a: a}}, spec: *pod}}
  - {apiVersion: apps/v1, kind: ReplicaSet, metadata: *one, spec: *workload}
  - {apiVersion: apps/v1, kind: StatefulSet, metadata: *one, spec: *workload}
  - {apiVersion: apps/v1, kind: DaemonSet, metadata: *one, spec: {selector: *selector, template: *template}}
  - {apiVersion: apps/v1, kind: ControllerRevision, metadata: *one, revision: 1, data: {a: 1}}
  - {apiVersion: v1, kind: ReplicationController, metadata: *one, spec: {replicas: 0, template: *template}}
  - {apiVersion: v1, kind: PodTemplate, metadata: *one, template: *template}
  - {apiVersion: batch/v1, kind: Job, metadata: *one, spec: &job {suspend: true, template: {spec: {<<: *pod, restartPolicy: Never}}}}
  - {apiVersion: batch/v1, kind: CronJob, metadata: *one, spec: {schedule: '0 0 1 1 *', jobTemplate: {spec: *job}}}
  - {apiVersion: v1, kind: Service, metadata: *one, spec: {ports: [{port: 8080}]}}
  - {apiVersion: v1, kind: Endpoints, metadata: {name: two}}
  - {apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, metadata: *one, addressType: IPv4}
  - {apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: *one, spec: {ingressClassName: a, defaultBackend: *backend}}
  - {apiVersion: networking.k8s.io/v1, kind: IngressClass, metadata: *one, spec: {controller: example.com/a}}
  - {apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: *one, spec: {podSelector: {}}}
  - {apiVersion: networking.k8s.io/v1, kind: ServiceCIDR, metadata: *one, spec: {cidrs: [10.200.0.0/24]}}
  - {apiVersion: networking.k8s.io/v1, kind: IPAddress, metadata: {name: 10.200.0.1}, spec: {parentRef: {resource: services, name: a}}}
  - {apiVersion: v1, kind: Event, metadata: *one, involvedObject: {namespace: default}}
  - {apiVersion: v1, kind: LimitRange, metadata: *one, spec: {limits: []}}
  - {apiVersion: v1, kind: ResourceQuota, metadata: *one, spec: {}}
  - {apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: *one, spec: {}}
  - {apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: *one, value: 1}
  - {apiVersion: node.k8s.io/v1, kind: RuntimeClass, metadata: *one, handler: a}
  - {apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: *one}
  - {apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: *one, spec: {maxReplicas: 2, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: a}}}
  - {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: *one}
  - {apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: *one}
  - {apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: *one, roleRef: {kind: Role, name: b}}
  - {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: *one, roleRef: {kind: ClusterRole, name: b}}
  - apiVersion: certificates.k8s.io/v1
    kind: CertificateSigningRequest
    metadata: *one
    spec:
      signerName: example.com/a
      usages: [client auth]
      request: LS0tLS1CRUdJTiBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0KTUlISU1IQUNBUUF3RGpFTU1Bb0dBMVVFQXd3RGIyNWxNRmt3RXdZSEtvWkl6ajBDQVFZSUtvWkl6ajBEQVFjRApRZ0FFZGF3UTBXbHBYSC9uM1JlelkzQU94SkI4VGx6VmlTMnJvSFdZSGFuN0xwcGtUNHZFWTBJNWxHcEJ0QWx2CjBYUjRoN1Q4Nk13M2cxYXNCejg1MGhuZ25xQUFNQW9HQ0NxR1NNNDlCQU1DQTBnQU1FVUNJUUQyOXZsYkJXRnQKT2RIeHdOR0lkSzFvYitLMlVoVUNySzAyNDBGdzdqUjQrd0lnTDVxdGdvZUVlWTJCampPWnZXajZ1MEpyZE85NQpwV3JMZ0pPNWZYQ0JrVVU9Ci0tLS0tRU5EIENFUlRJRklDQVRFIFJFUVVFU1QtLS0tLQo=
  - {apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: *one, provisioner: example.com/a}
  - {apiVersion: storage.k8s.io/v1, kind: CSIDriver, metadata: *one, spec: {}}
  - {apiVersion: storage.k8s.io/v1, kind: CSINode, metadata: *one, spec: {drivers: []}}
  - {apiVersion: storage.k8s.io/v1, kind: CSIStorageCapacity, metadata: *one, storageClassName: a}
  - {apiVersion: storage.k8s.io/v1, kind: VolumeAttachment, metadata: *one, spec: {attacher: a, nodeName: a, source: {persistentVolumeName: b}}}
  - {apiVersion: storage.k8s.io/v1, kind: VolumeAttributesClass, metadata: *one, driverName: a.example.com, parameters: {b: b}}
  - {apiVersion: resource.k8s.io/v1, kind: DeviceClass, metadata: *one, spec: {}}
  - {apiVersion: resource.k8s.io/v1, kind: ResourceClaim, metadata: *one, spec: {}}
  - {apiVersion: resource.k8s.io/v1, kind: ResourceClaimTemplate, metadata: *one, spec: {spec: {}}}
  - {apiVersion: resource.k8s.io/v1, kind: ResourceSlice, metadata: *one, spec: {driver: a.example.com, nodeName: a, pool: {name: a, resourceSliceCount: 1}}}
  - {apiVersion: flowcontrol.apiserver.k8s.io/v1, kind: FlowSchema, metadata: *one, spec: {priorityLevelConfiguration: {name: a}}}
  - {apiVersion: flowcontrol.apiserver.k8s.io/v1, kind: PriorityLevelConfiguration, metadata: *one, spec: {type: Limited, limited: {limitResponse: {type: Queue, queuing: {}}}}}
  - {apiVersion: admissionregistration.k8s.io/v1, kind: MutatingWebhookConfiguration, metadata: *one}
  - {apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, metadata: *one}
  - {apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicy, metadata: *one, spec: {matchConstraints: {resourceRules: [*rule]}, validations: [{expression: 'true'}]}}
  - {apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicyBinding, metadata: *one, spec: {policyName: b, validationActions: [Deny]}}
  - apiVersion: apiregistration.k8s.io/v1
    kind: APIService
    metadata: {name: v1.served.example.com}
    spec: {group: served.example.com, version: v1, groupPriorityMinimum: 100, versionPriority: 100, service: {name: a, namespace: a}}
  - apiVersion: apiextensions.k8s.io/v1
    kind: CustomResourceDefinition
    metadata: {name: ones.example.com}
    spec:
      group: example.com
      scope: Namespaced
      names: {kind: One, plural: ones}
      versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
