# The kinds of External Secrets Operator. No field is pruned, so that the operator finds all of them if it is installed later.
# The crate server-secrets reads the fields, and names those that it does not implement.
group: external-secrets.io
categories: [external-secrets]

shapes:
- &open {type: object, x-kubernetes-preserve-unknown-fields: true}
- &reason {name: Status, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].reason'}
- &ready {name: Ready, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status'}
- &message {name: Message, type: string, priority: 1, jsonPath: '.status.conditions[?(@.type=="Ready")].message'}
- &store
  <<: *open
  required: [provider]
  properties:
    provider: {<<: *open, description: Either vault or aws.}

kinds:
- kind: ExternalSecret
  plural: externalsecrets
  shortNames: [es]
  scope: Namespaced
  versions: [v1, v1beta1]
  description: Keeps a Secret filled from stores and generators.
  columns:
  - {name: Store, type: string, jsonPath: .spec.secretStoreRef.name}
  - {name: Refresh Interval, type: string, jsonPath: .spec.refreshInterval}
  - *reason
  - *ready
  - *message
  spec:
    <<: *open
    properties:
      secretStoreRef: {<<: *open, description: Name and kind of the store.}
      refreshInterval: {type: string, default: 1h0m0s, description: How often values are read or generated. 0s is for once.}
      target: {<<: *open, description: Name and template of the Secret.}
      data: {type: array, items: *open, description: Single values.}
      dataFrom: {type: array, items: *open, description: All properties of a secret or the values of a generator.}
  status: *open

- kind: SecretStore
  plural: secretstores
  shortNames: [ss]
  scope: Namespaced
  versions: [v1, v1beta1]
  description: A provider of secrets for the ExternalSecrets of its namespace.
  columns: [*reason, *ready, *message]
  spec: *store
  status: *open

- kind: ClusterSecretStore
  plural: clustersecretstores
  shortNames: [css]
  scope: Cluster
  versions: [v1, v1beta1]
  description: A provider of secrets for all namespaces or those of spec.conditions.
  columns: [*reason, *ready, *message]
  spec: *store
  status: *open
