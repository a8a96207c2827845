# Objects of the kinds of Kubernetes, and a custom kind. None of them starts a container.
apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: Namespace, metadata: {name: one}}
- {apiVersion: v1, kind: Node, metadata: {name: one}, spec: {unschedulable: true}}
- {apiVersion: v1, kind: Pod, metadata: {name: one}, spec: &pod {restartPolicy: Never, containers: [{name: c, image: none}]}}
- {apiVersion: v1, kind: Service, metadata: {name: one}, spec: {ports: [{port: 80}]}}
- {apiVersion: v1, kind: ResourceQuota, metadata: {name: one}, spec: {hard: {secrets: "9"}}}
- apiVersion: v1
  kind: PersistentVolume
  metadata: {name: one}
  spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, hostPath: {path: /none}, storageClassName: a}
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata: {name: one}
  spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}, storageClassName: b}
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: one}
  spec: &workload
    selector: {matchLabels: {app: one}}
    template: {metadata: {labels: {app: one}}, spec: {containers: [{name: c, image: none}]}}
- {apiVersion: apps/v1, kind: ReplicaSet, metadata: {name: one}, spec: {replicas: 0, selector: {matchLabels: {app: set}}, template: {metadata: {labels: {app: set}}, spec: {containers: [{name: c, image: none}]}}}}
- {apiVersion: apps/v1, kind: StatefulSet, metadata: {name: one}, spec: *workload}
- {apiVersion: apps/v1, kind: DaemonSet, metadata: {name: one}, spec: *workload}
- {apiVersion: batch/v1, kind: Job, metadata: {name: one}, spec: {suspend: true, template: {spec: *pod}}}
- {apiVersion: batch/v1, kind: CronJob, metadata: {name: one}, spec: {suspend: true, schedule: "0 0 * * *", jobTemplate: {spec: {template: {spec: *pod}}}}}
- {apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: one}, spec: {minAvailable: 1, selector: {matchLabels: {app: one}}}}
- {apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: one}, spec: {maxReplicas: 2, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: none}}}
- {apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: one}, spec: {ingressClassName: none, defaultBackend: {service: {name: one, port: {number: 80}}}}}
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: pumps.example.com}
  spec:
    group: example.com
    scope: Namespaced
    names: {kind: Pump, plural: pumps}
    versions:
    - name: v1
      served: true
      storage: true
      subresources: {status: {}, scale: {specReplicasPath: .spec.count, statusReplicasPath: .status.count}}
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
- {apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: one}}
- {apiVersion: v1, kind: ConfigMap, metadata: {name: one}}
- {apiVersion: v1, kind: Secret, metadata: {name: one}}
- {apiVersion: v1, kind: LimitRange, metadata: {name: one}, spec: {limits: []}}
- {apiVersion: v1, kind: ServiceAccount, metadata: {name: one}}
- {apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, metadata: {name: one}, addressType: IPv4, endpoints: []}
- {apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: one}}
- {apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: one}, spec: {podSelector: {}}}
- {apiVersion: networking.k8s.io/v1, kind: IngressClass, metadata: {name: one}, spec: {controller: example.com/other}}
- {apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: one}, value: 1}
- {apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: one}, provisioner: example.com/other}
- {apiVersion: apps/v1, kind: ControllerRevision, metadata: {name: one}, revision: 1, data: {size: 3}}
- {apiVersion: admissionregistration.k8s.io/v1, kind: MutatingWebhookConfiguration, metadata: {name: one}}
- {apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, metadata: {name: one}}
