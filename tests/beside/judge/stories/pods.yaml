# What the kubelet writes: the statuses and events of pods.
.steps:
  - &ready {wait: pods/a, has: {status: {conditions: [{type: Ready, status: "True"}]}}}
  - &failed {wait: pods/a, has: {status: {phase: Failed}}}
  - &pod {record: pods/a, as: pod}
  - &events {record: events, as: events}

runs-and-is-deleted:
  - create:
      kind: Pod
      metadata: {name: a, finalizers: [example.com/keep]}
      spec:
        initContainers: [{name: init, command: ["true"]}, {name: sidecar, restartPolicy: Always}]
        containers:
          - name: main
            resources: {requests: {cpu: 10m, memory: 16Mi}, limits: {memory: 64Mi}}
            securityContext: {runAsUser: 1000}
            volumeMounts: [{name: data, mountPath: /data}, {name: data, mountPath: /read, readOnly: true}]
        volumes: [{name: data, emptyDir: {}}]
  - *ready
  - *pod
  - {patch: pods/a, with: {spec: {activeDeadlineSeconds: 3600}}}
  - {record: pods/a, as: updated, without: ["*Statuses"]}
  - {delete: pods/a}
  - {wait: pods/a, has: {metadata: {deletionGracePeriodSeconds: 0}}}
  - {record: pods/a, as: deleted}
  - *events
  - {patch: pods/a, type: merge, with: {metadata: {finalizers: null}}}
  - {wait: pods/a, count: 0}

succeeds:
  - create:
      kind: Pod
      metadata: {name: a}
      spec: {restartPolicy: Never, containers: [{name: main, command: [sh, -c, echo done >/dev/termination-log]}]}
  - {wait: pods/a, has: {status: {phase: Succeeded}}}
  - *pod

fails:
  - create:
      kind: Pod
      metadata: {name: a}
      spec:
        restartPolicy: Never
        containers:
          - {name: exits, command: [sh, -c, echo broken; exit 3], terminationMessagePolicy: FallbackToLogsOnError}
          - {name: missing, command: [/missing]}
  - *failed
  - *pod
  - *events

init-fails:
  - create:
      kind: Pod
      metadata: {name: a}
      spec: {restartPolicy: Never, initContainers: [{name: init, command: ["false"]}], containers: [{name: main}]}
  - *failed
  - *pod

restarts-after-a-probe:
  - create:
      kind: Pod
      metadata: {name: a}
      spec:
        containers:
          - name: main
            livenessProbe: {exec: {command: [sh, -c, "! ls /tmp/sick 2>/dev/null"]}, periodSeconds: 2, timeoutSeconds: 60, failureThreshold: 1}
  - *ready
  - run: kubectl exec a -- touch /tmp/sick
  - {wait: pods/a, has: {status: {containerStatuses: [{restartCount: 1, ready: true}]}}}
  - *pod
  - {record: events, reasons: [Unhealthy, Killing], as: events}

cannot-start:
  - create:
      kind: Pod
      metadata: {name: a}
      spec:
        containers:
          - {name: absent, image: skep-test/absent:1, imagePullPolicy: Never}
          - {name: config, envFrom: [{configMapRef: {name: missing}}]}
          - {name: mistyped, image: "127.0.0.1:1/shop/Web:1"}
          - {name: root, securityContext: {runAsNonRoot: true}}
  - {wait: pods/a, has: {status: {containerStatuses: [{name: root, state: {waiting: {reason: CreateContainerConfigError}}}]}}}
  - *pod
  - *events

waits-for-a-volume:
  - create:
      kind: Pod
      metadata: {name: a}
      spec: {containers: [{name: main, volumeMounts: [{name: keys, mountPath: /keys}]}], volumes: [{name: keys, secret: {secretName: missing}}]}
  - {wait: events, has: {reason: FailedMount}}
  - *pod
  - *events

deadline:
  - create: {kind: Pod, metadata: {name: a}, spec: {containers: [{name: main}]}}
  - *ready
  - {patch: pods/a, with: {spec: {activeDeadlineSeconds: 1}}}
  - *failed
  - *pod
  - {record: events, reasons: [DeadlineExceeded, Killing], as: events}

rejected:
  - create: {kind: Pod, metadata: {name: a}, spec: {schedulerName: other, containers: [{name: main, resources: {requests: {memory: 900Ti}}}]}}
  - {post: pods/a/binding, with: {apiVersion: v1, kind: Binding, metadata: {name: a}, target: {kind: Node, name: $NODE}}}
  - create: {kind: Pod, metadata: {name: selector}, spec: {nodeName: $NODE, nodeSelector: {disk: none}, containers: [{name: main}]}}
  - create: {kind: Pod, metadata: {name: windows}, spec: {nodeName: $NODE, os: {name: windows}, containers: [{name: main}]}}
  - create:
      kind: Pod
      metadata: {name: sysctl}
      spec: {nodeName: $NODE, securityContext: {sysctls: [{name: vm.swappiness, value: "1"}]}, containers: [{name: main}]}
  - {wait: pods/selector, has: {status: {phase: Failed}}}
  # The message has the node's capacity.
  - {record: pods, as: pods, without: [.a.status.message]}
  - {record: events, as: events, without: [.Pod/a *.messages]}

restart-rules:
  - create:
      kind: Pod
      metadata: {name: a}
      spec:
        restartPolicy: Always
        containers:
          - {name: once, restartPolicy: Never, command: ["true"]}
          - name: retried
            restartPolicy: Never
            restartPolicyRules: [{action: Restart, exitCodes: {operator: In, values: [42]}}]
            command: [sh, -c, "mkdir /data/tried && exit 42; exit 7"]
            volumeMounts: [{name: data, mountPath: /data}]
        volumes: [{name: data, emptyDir: {}}]
  - *failed
  - *pod

drains:
  - create:
      kind: Pod
      metadata: {name: a}
      spec:
        terminationGracePeriodSeconds: 300
        containers:
          - name: main
            command: [sh, -c, 'trap "rm /tmp/ok" TERM; touch /tmp/ok; httpd -h /tmp; until [ -e /tmp/end ]; do sleep 1; done']
            lifecycle: {postStart: {exec: {command: [sh, -c, until nc 127.0.0.1 80 -e true; do sleep 1; done]}}}
            livenessProbe: &health {httpGet: {path: /ok, port: 80}, periodSeconds: 1, timeoutSeconds: 60}
            readinessProbe: *health
  - *ready
  - {delete: pods/a}
  - {wait: pods/a, has: {status: {containerStatuses: [{ready: false}]}}}
  - {record: events, reasons: [Unhealthy], as: events}
  - run: kubectl exec a -- touch /tmp/end || true
