apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
configMapGenerator: [{name: settings, behavior: merge, literals: [TRACING=all]}]
patches:
  - target: {kind: Deployment|StatefulSet, labelSelector: tier=front}
    patch: |
      kind: Any
      metadata: {name: any}
      spec: {template: {spec: {containers: [{name: tracer, image: "tracer:1"}]}}}
