# Requests that both servers get in this order. `send` has the method, the path, and the subtype of the body's media type. A step with
# `until` is repeated until it has that code, and one with `says` needs these words in both messages.
- {name: a finalizer, send: POST /apis/apps/v1/namespaces/default/deployments, body: &held {apiVersion: apps/v1, kind: Deployment,
    metadata: {name: held, finalizers: [example.com/hold]},
    spec: {replicas: 0, paused: true, selector: {matchLabels: {a: a}}, template: {metadata: {labels: {a: a}}, spec: {hostNetwork: true,
      containers: [{name: a, image: 'a:1', ports: [{containerPort: 80}], resources: {limits: {memory: 1Gi}}}]}}}}}
- {name: a lower limit, send: &patch PATCH /apis/apps/v1/namespaces/default/deployments/held json-patch+json,
    body: [{op: replace, path: /spec/template/spec/containers/0/resources/limits/memory, value: 512Mi}]}
- {name: no host network, send: *patch, body: [{op: remove, path: /spec/template/spec/hostNetwork}]}
- {name: an annotation, send: *patch, body: [{op: add, path: /metadata/annotations, value: {a: a}}]}
- {name: test of a missing member, send: *patch, body: [{op: test, path: /spec/minReadySeconds, value: null}, {op: replace, path: /spec/minReadySeconds, value: 1}]}
- {name: test that fails, send: *patch, body: [{op: test, path: /spec/replicas, value: null}]}
- {name: below a default, send: *patch, body: [{op: add, path: /spec/template/spec/securityContext/runAsUser, value: 1}]}
- {name: below nothing, send: *patch, body: [{op: replace, path: /spec/none/a, value: 1}]}
- {name: a selector, send: *patch, says: field is immutable, body: [{op: add, path: /spec/selector/matchLabels/b, value: b}, {op: add, path: /spec/template/metadata/labels/b, value: b}]}
- {name: deletion, send: DELETE /apis/apps/v1/namespaces/default/deployments/held}
- {name: creation during deletion, send: POST /apis/apps/v1/namespaces/default/deployments, body: *held, says: object is being deleted}
- {name: a finalizer during deletion, send: *patch, body: [{op: add, path: /metadata/finalizers/-, value: example.com/more}]}

- {name: an invalid value, send: &pods 'POST /api/v1/namespaces/default/pods?dryRun=All', says: 'sysctls[0].name: Invalid value: "a-"',
    body: {metadata: {name: a}, spec: {containers: [&plain {name: a, image: a}], securityContext: {sysctls: [{name: a-, value: '1'}]}}}}
- {name: an unsupported value, send: *pods, says: 'spec.restartPolicy: Unsupported value: "Often"', body: {metadata: {name: a}, spec: {containers: [*plain], restartPolicy: Often}}}
- {name: a required value, send: *pods, says: 'spec.containers[0].image: Required value', body: {metadata: {name: a}, spec: {containers: [{name: a}]}}}
- {name: a duplicate value, send: *pods, says: 'spec.containers[1].name: Duplicate value: "a"', body: {metadata: {name: a}, spec: {containers: [*plain, *plain]}}}
- {name: a copy of a claim, send: 'POST /api/v1/namespaces/default/persistentvolumeclaims?dryRun=All', body: {metadata: {name: copy},
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}, storageClassName: a,
      dataSource: &source {apiGroup: '', kind: PersistentVolumeClaim, name: a}, dataSourceRef: *source}}}
- {name: a budget, send: POST /apis/policy/v1/namespaces/default/poddisruptionbudgets, body: {metadata: {name: replaced}, spec: {selector: {matchLabels: {a: a, b: b}}}}}
- {name: its selector is replaced, send: PATCH /apis/policy/v1/namespaces/default/poddisruptionbudgets/replaced strategic-merge-patch+json,
    body: {spec: {selector: {matchLabels: {a: a}}}}}

- {name: a uid, send: &maps POST /api/v1/namespaces/default/configmaps, body: {metadata: {name: copy, uid: a}}}
- {name: the same uid, send: *maps, body: {metadata: {name: other, uid: a}}}
- {name: a wrong type, send: *maps, body: {metadata: {name: typed}, data: {a: 1}}}
- {name: an unknown field, send: 'POST /api/v1/namespaces/default/configmaps?fieldValidation=Strict', says: unknown field "metadata.colour", body: {metadata: {name: a, colour: red}}}
- {name: apply of a uid, send: &apply 'PATCH /api/v1/namespaces/default/configmaps/gone?fieldManager=a apply-patch+yaml', says: uid mismatch,
    body: {apiVersion: v1, kind: ConfigMap, metadata: {name: gone, uid: a}}}
- {name: apply of a revision, send: *apply, body: {apiVersion: v1, kind: ConfigMap, metadata: {name: gone, resourceVersion: '1'}}}
- {name: PUT of a new config map, send: PUT /api/v1/namespaces/default/configmaps/new, body: {metadata: {name: new}}}
- {name: PUT of new endpoints, send: PUT /api/v1/namespaces/default/endpoints/new, body: {metadata: {name: new}}}
- {name: PUT of a new lease, send: PUT /apis/coordination.k8s.io/v1/namespaces/default/leases/new, body: {metadata: {name: new}}}
- {name: PUT of a new role, send: PUT /apis/rbac.authorization.k8s.io/v1/namespaces/default/roles/new, body: {metadata: {name: new}}}
- {name: an event of a role, send: POST /api/v1/namespaces/default/events, body: {metadata: {name: 'shop:reader.1'}, type: Error, involvedObject: {namespace: default}}}

- {name: a limit range, send: POST /api/v1/namespaces/default/limitranges, body: {metadata: {name: small}, spec: {limits: [{type: Container, max: {cpu: '1'}}]}}}
- {name: a pod beyond it, send: 'POST /api/v1/namespaces/default/pods?dryRun=All', until: 403, says: 'forbidden: maximum cpu usage per Container is 1, but limit is 2',
  body: {metadata: {name: large}, spec: {containers: [{name: a, image: 'a:1', resources: {limits: {cpu: '2'}}}]}}}
- {name: the end of the limit range, send: DELETE /api/v1/namespaces/default/limitranges/small}

- {name: a namespace, send: POST /api/v1/namespaces, body: {metadata: {name: ending}, spec: {finalizers: [example.com/hold]}}}
- {name: its deletion, send: DELETE /api/v1/namespaces/ending}
- {name: creation in it, send: 'POST /api/v1/namespaces/ending/configmaps?dryRun=All', until: 403, says: because it is being terminated, body: {metadata: {name: a}}}

- {name: a rule with wrong syntax, send: &definitions POST /apis/apiextensions.k8s.io/v1/customresourcedefinitions, says: compilation failed, body: {
    metadata: {name: valves.example.com}, spec: {group: example.com, scope: Cluster, names: {kind: Valve, plural: valves},
      versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-validations: [{rule: 'self.('}]}}}]}}}
- name: rules
  send: *definitions
  body:
    metadata: {name: valves.example.com}
    spec:
      group: example.com
      scope: Cluster
      names: {kind: Valve, plural: valves}
      versions:
        - name: v1
          served: true
          storage: true
          schema:
            openAPIV3Schema:
              type: object
              x-kubernetes-validations: [{rule: self.min <= self.max, messageExpression: "'%s has no room'.format([self.metadata.name])"}]
              properties:
                min: {type: integer}
                max: {type: integer, x-kubernetes-validations: [{rule: self >= oldSelf, message: may only grow}]}
                flows: {type: object, maxProperties: 9, additionalProperties: {type: integer, x-kubernetes-validations: [{rule: self > 0}]}}
                sizes: {type: array, x-kubernetes-list-type: set, items: {type: integer}}
                gauge: {type: object, x-kubernetes-embedded-resource: true, x-kubernetes-preserve-unknown-fields: true}
                pipes:
                  type: array
                  maxItems: 9
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [id]
                  items: {type: object, required: [id], properties: {id: {type: integer}, bore: {type: integer, x-kubernetes-validations: [{rule: self == oldSelf}]}}}
- {name: a valid object, send: &valves POST /apis/example.com/v1/valves, until: 201,
    body: {apiVersion: example.com/v1, kind: Valve, metadata: {name: a}, min: 1, max: 2, pipes: [{id: 1, bore: 1}]}}
- {name: a broken rule, send: *valves, says: b has no room, body: {apiVersion: example.com/v1, kind: Valve, metadata: {name: b}, min: 3, max: 2}}
- {name: a rule that fails, send: *valves, says: 'no such key: min', body: {apiVersion: example.com/v1, kind: Valve, metadata: {name: b}, max: 2}}
- {name: a transition, send: &valve PATCH /apis/example.com/v1/valves/a merge-patch+json, body: {max: 3, pipes: [{id: 2, bore: 2}, {id: 1, bore: 1}]}}
- {name: a forbidden transition, send: *valve, says: may only grow, body: {max: 2}}
- {name: a forbidden transition of an item, send: *valve, says: 'failed rule: self == oldSelf', body: {pipes: [{id: 1, bore: 2}]}}
- {name: a broken rule in a map, send: *valve, says: 'flows[in]', body: {flows: {in: 0}}}
- {name: unknown embedded metadata, send: 'POST /apis/example.com/v1/valves?fieldValidation=Strict', says: gauge.metadata.lables,
    body: {apiVersion: example.com/v1, kind: Valve, metadata: {name: b}, min: 1, max: 2, gauge: &gauge {apiVersion: v1, kind: Pod, metadata: {name: a, lables: {a: a}}}}}
- {name: pruned embedded metadata, send: *valve, body: {gauge: *gauge, sizes: [1, 9]}}
- {name: embedded metadata in an update, send: 'PATCH /apis/example.com/v1/valves/a?fieldValidation=Strict merge-patch+json', body: {gauge: *gauge}}
- {name: a stricter set, send: PATCH /apis/apiextensions.k8s.io/v1/customresourcedefinitions/valves.example.com json-patch+json,
    body: [{op: add, path: /spec/versions/0/schema/openAPIV3Schema/properties/sizes/items/maximum, value: 5}]}
- {name: an old item in a changed set, send: &dry 'PATCH /apis/example.com/v1/valves/a?dryRun=All merge-patch+json', until: 422, body: {sizes: [1, 9, 2]}}
- {name: an old item in an unchanged set, send: *dry, until: 200, body: {min: 0}}

- {name: a condition of a client, send: PATCH /apis/apiextensions.k8s.io/v1/customresourcedefinitions/valves.example.com/status json-patch+json,
    body: [{op: add, path: /status/conditions/-, value: {message: checked}}]}

- name: a policy
  send: POST /apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies
  body:
    metadata: {name: sizes}
    spec:
      paramKind: {apiVersion: v1, kind: ConfigMap}
      matchConstraints: {resourceRules: [{operations: [CREATE, DELETE], apiGroups: [example.com], apiVersions: [v1], resources: [valves]}]}
      matchConditions: [{name: marked, expression: "!request.name.startsWith('free')"}]
      variables: [{name: limit, expression: int(params.data.limit)}]
      validations:
        - {expression: "request.operation != 'DELETE'", message: valves stay, reason: Forbidden}
        - {expression: object == null || object.max <= variables.limit, messageExpression: "'at most ' + string(variables.limit)"}
        - {expression: "authorizer.group('').resource('pods').check('get').allowed()"}
- {name: its binding, send: POST /apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings,
    body: {metadata: {name: sizes}, spec: {policyName: sizes, validationActions: [Deny], paramRef: {name: sizes, namespace: default, parameterNotFoundAction: Deny}}}}
- {name: no parameters, send: &try 'POST /apis/example.com/v1/valves?dryRun=All', until: 422, says: no params found,
    body: &small {apiVersion: example.com/v1, kind: Valve, metadata: {name: c}, min: 1, max: 5}}
- {name: parameters, send: *maps, body: {metadata: {name: sizes}, data: {limit: '5'}}}
- {name: within the policy, send: *try, until: 201, body: *small}
- {name: beyond the policy, send: *try, says: "ValidatingAdmissionPolicy 'sizes' with binding 'sizes' denied request: at most 5", body: {<<: *small, max: 6}}
- {name: outside its condition, send: *try, body: {<<: *small, metadata: {name: free}, max: 6}}
- {name: deletion against the policy, send: DELETE /apis/example.com/v1/valves/a, says: valves stay}

- {name: a condition with wrong syntax, send: &hooks POST /apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations, says: compilation failed,
    body: {metadata: {name: a}, webhooks: [&hook {name: a.example.com, sideEffects: None, admissionReviewVersions: [v1], clientConfig: {service: {name: none, namespace: default}},
      rules: [{operations: [CREATE], apiGroups: [''], apiVersions: [v1], resources: [limitranges]}], matchConditions: [{name: a, expression: '... []'}]}]}}
- {name: a webhook with a condition, send: *hooks, body: {metadata: {name: a}, webhooks: [{<<: *hook, matchConditions: [{name: a, expression: "object.metadata.name == 'asked'"}]}]}}
- {name: the condition holds, send: &ranges 'POST /api/v1/namespaces/default/limitranges?dryRun=All', until: 500, says: failed calling webhook, body: {metadata: {name: asked}, spec: {limits: [{type: Pod}]}}}
- {name: the condition does not hold, send: *ranges, body: {metadata: {name: passed}, spec: {limits: [{type: Pod}]}}}
- {name: another condition, send: PATCH /apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/a json-patch+json,
    body: [&another {op: add, path: /webhooks/0/matchConditions/-, value: {name: b, expression: "object.metadata.namespace == 'other'"}}]}
- {name: one of two conditions holds, send: *ranges, until: 201, body: &asked {metadata: {name: asked}, spec: {limits: [{type: Pod}]}}}

- {name: a mutating condition with wrong syntax, send: &mutating POST /apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations, says: compilation failed,
    body: {metadata: {name: a}, webhooks: [*hook]}}
- {name: a mutating webhook with a condition, send: *mutating, body: {metadata: {name: a}, webhooks: [{<<: *hook, matchConditions: [{name: a, expression: "object.metadata.name != 'passed'"}]}]}}
- {name: the mutating condition holds, send: *ranges, until: 500, says: failed calling webhook, body: *asked}
- {name: the mutating condition does not hold, send: *ranges, body: {metadata: {name: passed}, spec: {limits: [{type: Pod}]}}}
- {name: another mutating condition, send: PATCH /apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations/a json-patch+json, body: [*another]}
- {name: one of two mutating conditions holds, send: *ranges, until: 201, body: *asked}

- name: a policy for deployments
  send: POST /apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies
  body:
    metadata: {name: pairs}
    spec:
      matchConstraints:
        namespaceSelector: &default {matchLabels: {kubernetes.io/metadata.name: default}}
        resourceRules: [{operations: [CREATE], apiGroups: [apps], apiVersions: [v1], resources: [deployments]}]
      variables: [{name: count, expression: object.spec.replicas}, {name: odd, expression: variables.count % 2}]
      validations:
        # The message fails, as it adds a number to a text.
        - {expression: variables.odd == 0, messageExpression: "'an odd ' + object.spec.replicas"}
        - {expression: "namespaceObject.metadata.name == 'default'"}
- {name: its binding to a namespace, send: POST /apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings,
    body: {metadata: {name: pairs}, spec: {policyName: pairs, validationActions: [Deny], matchResources: {namespaceSelector: *default}}}}
- {name: an odd deployment, send: &deployments 'POST /apis/apps/v1/namespaces/default/deployments?dryRun=All', until: 422, says: 'failed expression: variables.odd == 0',
    body: &odd {metadata: {name: odd}, spec: &one {replicas: 1, selector: {matchLabels: {a: a}}, template: {metadata: {labels: {a: a}}, spec: {containers: [{name: a, image: 'a:1'}]}}}}}
- {name: an even deployment, send: *deployments, until: 201, body: {metadata: {name: even}, spec: {<<: *one, replicas: 2}}}
- {name: an odd replica set, send: 'POST /apis/apps/v1/namespaces/default/replicasets?dryRun=All', until: 201, body: *odd}
- {name: an odd deployment elsewhere, send: 'POST /apis/apps/v1/namespaces/kube-public/deployments?dryRun=All', until: 201, body: *odd}
