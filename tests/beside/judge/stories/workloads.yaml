# What the controllers of workloads write: statuses, dependents and events.
.steps:
  - &template {metadata: &labelled {labels: {app: a}}, spec: {containers: [{name: main}]}}
  - &spec {selector: {matchLabels: {app: a}}, template: *template}
  - &unschedulable {metadata: *labelled, spec: {nodeSelector: {absent: label}, containers: [{name: main}]}}
  - &refused {metadata: *labelled, spec: {serviceAccountName: absent, containers: [{name: main}]}}
  - &change {spec: {template: {metadata: {labels: {version: "2"}}}}}
  - &pods {record: pods, as: pods, spec: true, without: ["*.status"]}
  - &no-pods {wait: pods, count: 0}
  - &events {record: "events?fieldSelector=involvedObject.kind!=Pod", as: events}
  - &rolled-out {run: kubectl rollout status deployment/a --timeout=60s}

deployment:
  - create: {kind: Deployment, metadata: {name: a, annotations: {kubernetes.io/change-cause: first}}, spec: *spec}
  - *rolled-out
  - {record: deployments/a, as: available}
  - *pods
  - {patch: deployments/a, with: *change}
  - *rolled-out
  - {wait: pods, count: 1}
  - {record: deployments/a, as: updated}
  - {record: replicasets, as: sets}
  - {run: kubectl rollout undo deployment/a}
  - *rolled-out
  - {wait: pods, count: 1}
  - {record: replicasets, as: sets after undo}
  - {patch: deployments/a, with: {spec: {paused: true}}}
  - {record: deployments/a, as: paused}
  - *events
  - {delete: deployments/a, with: {propagationPolicy: Foreground}}
  - {wait: deployments/a, count: 0}
  - {record: replicasets, as: no sets}

deployment-stalls:
  - create:
      kind: Deployment
      metadata: {name: a}
      spec: {<<: *spec, replicas: 2, progressDeadlineSeconds: 2, strategy: {type: Recreate}, template: *unschedulable}
  - &stalled {wait: deployments/a, has: {status: {conditions: [{reason: ProgressDeadlineExceeded}]}}}
  - {record: deployments/a, as: stalled}
  - {patch: deployments/a, with: *change}
  - {wait: "pods?labelSelector=version=2", count: 2}
  - *stalled
  - {record: replicasets, as: recreated}
  - *events
  - {delete: deployments/a, with: {propagationPolicy: Orphan}}
  - {wait: deployments/a, count: 0}
  - {record: replicasets, as: orphans}

deployment-terminates:
  - create:
      kind: Deployment
      metadata: {name: a}
      spec:
        <<: *spec
        template: {metadata: *labelled, spec: {terminationGracePeriodSeconds: 90, containers: [{name: main, command: [sleep, "900"]}]}}
  - *rolled-out
  - {patch: deployments/a/scale, type: merge, with: {spec: {replicas: 0}}}
  - {record: deployments/a, as: terminating}
  - {record: replicasets, as: sets}
  - {run: kubectl delete pods --all --force}
  - {record: deployments/a, as: empty}

pods-are-refused:
  - create: {kind: Deployment, metadata: {name: a}, spec: {<<: *spec, template: *refused}}
  - create: {kind: StatefulSet, metadata: {name: b}, spec: {<<: *spec, template: *refused}}
  - create: {kind: DaemonSet, metadata: {name: c}, spec: {<<: *spec, template: *refused}}
  - {wait: deployments/a, has: {status: {conditions: [{type: ReplicaFailure}]}}}
  - {record: deployments/a, as: deployment}
  - {record: replicasets, as: sets}
  - {record: statefulsets/b, as: stateful set}
  - {record: daemonsets/c, as: daemon set}
  - *events

replica-set:
  - create: {kind: Pod, <<: *unschedulable, metadata: {<<: *labelled, name: stray}}
  - create: {kind: ReplicaSet, metadata: {name: a}, spec: {<<: *spec, replicas: 2, template: *unschedulable}}
  - {wait: replicasets/a, has: {status: {replicas: 2}}}
  - *pods
  - {patch: pods/stray, with: {metadata: {labels: {app: other}}}}
  - {wait: pods, count: 3}
  - {record: pods/stray, as: released, without: [.status]}
  - {record: replicasets/a, as: set}
  - *events
  - {delete: replicasets/a}
  - {wait: pods, count: 1}

replication-controller:
  - create: {kind: ReplicationController, metadata: {name: a}, spec: {template: *template}}
  - {wait: replicationcontrollers/a, has: {status: {availableReplicas: 1}}}
  - {record: replicationcontrollers/a, as: available}
  - *pods
  - {patch: replicationcontrollers/a, with: {spec: {replicas: 0}}}
  - *no-pods
  - {record: replicationcontrollers/a, as: empty}
  - *events

stateful-set:
  - create: {kind: StatefulSet, metadata: {name: a, annotations: {note: first}}, spec: {<<: *spec, replicas: 2, serviceName: members}}
  - {wait: statefulsets/a, has: {status: {availableReplicas: 2}}}
  - {record: statefulsets/a, as: available}
  - *pods
  - {patch: statefulsets/a, with: {spec: {updateStrategy: {rollingUpdate: {partition: 1}}}}}
  - {patch: statefulsets/a, with: *change}
  - {wait: statefulsets/a, has: {status: {observedGeneration: 3, updatedReplicas: 1, availableReplicas: 2}}}
  - {record: statefulsets/a, as: partitioned}
  - {record: controllerrevisions, as: revisions}
  - {patch: statefulsets/a, with: {spec: {replicas: 0}}}
  - *no-pods
  - {record: statefulsets/a, as: empty}
  - {<<: *events, reasons: [SuccessfulCreate, SuccessfulDelete]}
  - {delete: statefulsets/a}
  - {wait: controllerrevisions, count: 0}

daemon-set:
  - create: {kind: DaemonSet, metadata: {name: a, annotations: {note: first}}, spec: *spec}
  - {wait: daemonsets/a, has: {status: {numberAvailable: 1}}}
  - {record: daemonsets/a, as: available}
  - *pods
  - {patch: daemonsets/a, with: *change}
  - {wait: daemonsets/a, has: {status: {observedGeneration: 2, updatedNumberScheduled: 1, numberAvailable: 1}}}
  - {record: daemonsets/a, as: updated}
  - {record: controllerrevisions, as: revisions}
  - {patch: daemonsets/a, with: {spec: {template: *unschedulable}}}
  - *no-pods
  - {record: daemonsets/a, as: no nodes}
  - {<<: *events, reasons: [SuccessfulCreate, SuccessfulDelete]}
  - {delete: daemonsets/a}
  - {wait: controllerrevisions, count: 0}

budget-and-quota:
  - create: {kind: ResourceQuota, metadata: {name: a}, spec: {hard: {pods: "1", count/replicasets.apps: "2", services: "1"}}}
  - create: {kind: PodDisruptionBudget, metadata: {name: a}, spec: {selector: {matchLabels: {app: a}}, minAvailable: 1}}
  - {wait: resourcequotas/a, has: {status: {used: {count/replicasets.apps: "0"}}}}
  - {record: poddisruptionbudgets/a, as: no pods}
  - create: {kind: ReplicaSet, metadata: {name: a}, spec: {<<: *spec, replicas: 2}}
  - {wait: poddisruptionbudgets/a, has: {status: {currentHealthy: 1}}}
  - {record: poddisruptionbudgets/a, as: exhausted}
  - {patch: poddisruptionbudgets/a, with: {spec: {minAvailable: 0}}}
  - {record: poddisruptionbudgets/a, as: open}
  - {record: resourcequotas/a, as: quota}
  - {record: replicasets/a, as: set}
