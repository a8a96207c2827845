# The kind that kubeseal writes.
group: bitnami.com
categories: []

kinds:
- kind: SealedSecret
  plural: sealedsecrets
  scope: Namespaced
  versions: [v1alpha1]
  description: A Secret that kubeseal has encrypted. It opens with a key from `skep sealing-key import`.
  columns:
  - {name: Status, type: string, jsonPath: '.status.conditions[0].message'}
  - {name: Synced, type: string, jsonPath: '.status.conditions[0].status'}
  - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
  spec:
    type: object
    required: [encryptedData]
    properties:
      encryptedData: {type: object, additionalProperties: {type: string}}
      data: {type: string, description: The form of early versions of kubeseal. skep does not open it.}
      template: {type: object, x-kubernetes-preserve-unknown-fields: true, description: The other fields of the Secret.}
  status: {type: object, x-kubernetes-preserve-unknown-fields: true}
