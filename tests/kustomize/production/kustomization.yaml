resources: [../base]
components: [../tracing]
namespace: shop
namePrefix: prod-
labels:
  - pairs: {team: sales}
  - {pairs: {stage: production}, includeTemplates: true}
commonAnnotations: {note: built}
configMapGenerator: [{name: settings, behavior: merge, literals: [MODE=fast]}]
replicas: [{name: web, count: 3}]
images:
  - {name: web, newName: registry.internal/web, newTag: "2"}
  - {name: "registry.internal:5000/db", digest: "sha256:0123"}
patches:
  - path: web.yaml
  - target: {kind: Ingress}
    patch: |
      - {op: add, path: /spec/rules/0/host, value: shop.example.com}
      - {op: add, path: /metadata/annotations/public, value: "true"}
      - {op: replace, path: /spec/ingressClassName, value: skep}
replacements:
  - source: {kind: Service, name: db}
    targets:
      - select: {kind: Deployment}
        fieldPaths: ["spec.template.spec.containers.[name=web].args.0"]
        options: {delimiter: "=", index: 1}
      - select: {name: web}
        reject: [{kind: Service}]
        fieldPaths: ["metadata.annotations.[example.com/db]"]
        options: {create: true}
