# The standard channel of Kubernetes' API for cluster-wide network policies.
group: policy.networking.k8s.io
categories: []

shapes:
- &text {type: string}
- &choice {type: object, minProperties: 1, maxProperties: 1}
- &list {type: array, minItems: 1, maxItems: 25}
- &selector
  type: object
  x-kubernetes-map-type: atomic
  properties:
    matchLabels: {type: object, additionalProperties: *text}
    matchExpressions:
      type: array
      items:
        type: object
        required: [key, operator]
        properties: {key: *text, operator: {type: string, enum: [In, NotIn, Exists, DoesNotExist]}, values: {type: array, items: *text}}
- &pods
  namespaces: *selector
  pods: {type: object, required: [podSelector], properties: {namespaceSelector: *selector, podSelector: *selector}}
- &number {type: integer, format: int32, minimum: 1, maximum: 65535}
- &ports
  type: object
  minProperties: 1
  properties:
    destinationPort:
      <<: *choice
      properties: {number: *number, range: {type: object, required: [start, end], properties: {start: *number, end: *number}}}
- &rule
  name: {type: string, maxLength: 100}
  action: {type: string, enum: [Accept, Deny, Pass], description: Pass leaves the decision to the next tier.}
  protocols: {<<: *list, items: {<<: *choice, properties: {tcp: *ports, udp: *ports, sctp: *ports, destinationNamedPort: *text}}}

kinds:
- kind: ClusterNetworkPolicy
  plural: clusternetworkpolicies
  shortNames: [cnp]
  scope: Cluster
  versions: [v1alpha2]
  description: Accepts or denies connections of pods in many namespaces.
  columns:
  - {name: Tier, type: string, jsonPath: .spec.tier}
  - {name: Priority, type: integer, jsonPath: .spec.priority}
  - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
  spec:
    type: object
    required: [tier, priority, subject]
    properties:
      tier: {type: string, enum: [Admin, Baseline], description: Admin overrides NetworkPolicies. Baseline is for pods that none selects.}
      priority: {type: integer, format: int32, minimum: 0, maximum: 1000, description: Lower numbers are evaluated first.}
      subject: {<<: *choice, properties: *pods, description: The pods to which the rules apply.}
      ingress:
        type: array
        maxItems: 25
        description: Rules for connections from pods. The first match decides.
        items: {type: object, required: [action, from], properties: {<<: *rule, from: {<<: *list, items: {<<: *choice, properties: *pods}}}}
      egress:
        type: array
        maxItems: 25
        description: Rules for connections to pods and addresses. The first match decides.
        items:
          type: object
          required: [action, to]
          properties:
            <<: *rule
            to: {<<: *list, items: {<<: *choice, properties: {<<: *pods, networks: {<<: *list, items: {type: string, maxLength: 43}}}}}
  status: {type: object, x-kubernetes-preserve-unknown-fields: true}
