# What the controllers of endpoints write.
.steps:
  # Kubernetes notes the time of only those changes that it sees in different seconds.
  - &timing ["*.annotations"]
  - &slices {record: endpointslices}
  - &endpoints {record: endpoints}

selected-pod:
  - create: {kind: Service, metadata: {name: a, labels: {team: a}}, spec: {selector: {app: a}, ports: [{name: web, port: 80, targetPort: http, appProtocol: http}]}}
  - create: {kind: Service, metadata: {name: members}, spec: {clusterIP: None, selector: {app: a}}}
  - {<<: *slices, as: empty slices}
  - {<<: *endpoints, as: empty endpoints}
  - create:
      kind: Pod
      metadata: {name: a, labels: {app: a}}
      spec:
        hostname: first
        subdomain: members
        terminationGracePeriodSeconds: 90
        readinessGates: [{conditionType: example.com/open}]
        containers: [{name: main, command: [sleep, "900"], ports: [{name: http, containerPort: 8080}]}]
  - {wait: pods/a, has: {status: {phase: Running}}}
  - {<<: *slices, as: unready slices, without: *timing}
  - {<<: *endpoints, as: unready endpoints, without: *timing}
  - {patch: pods/a/status, with: {status: {conditions: [{type: example.com/open, status: "True"}]}}}
  - {wait: pods/a, has: {status: {conditions: [{type: Ready, status: "True"}]}}}
  - {<<: *slices, as: ready slices, without: *timing}
  - {<<: *endpoints, as: ready endpoints, without: *timing}
  - {delete: pods/a}
  - {<<: *slices, as: terminating slices, without: *timing}
  - {<<: *endpoints, as: terminating endpoints, without: *timing}
  - {delete: pods/a, with: {gracePeriodSeconds: 0}}
  - {delete: services/a}
  - {wait: endpointslices, count: 1}
  - {wait: endpoints, count: 1}

mirrored:
  - create: {kind: Service, metadata: {name: a}, spec: {ports: [{port: 80}]}}
  - create: {kind: Service, metadata: {name: alias}, spec: {type: ExternalName, externalName: example.com}}
  - create:
      kind: Endpoints
      metadata: {name: a, labels: {team: a}, annotations: {note: first}}
      subsets: [{addresses: [{ip: 203.0.113.1}], ports: [{port: 8080}]}]
  - {<<: *slices, as: slices}
  - {record: services, as: services, spec: true}
  - {patch: endpoints/a, with: {subsets: [{notReadyAddresses: [{ip: 203.0.113.2}], ports: [{port: 8080}]}]}}
  - {<<: *slices, as: updated, without: ["*.generateName"]}
  - {delete: endpoints/a}
  - {wait: endpointslices, count: 0}
