resources: [workloads.yaml, access.yaml]
commonLabels: {part-of: shop}
generatorOptions:
  labels: {generated: "yes"}
configMapGenerator:
  - name: settings
    envs: [settings.env]
    literals: ['GREETING="<b>tea & café</b>"']
  - name: empty
  - name: fixed
    files: [settings.env]
    options: {disableNameSuffixHash: true, immutable: true}
secretGenerator:
  - name: keys
    literals: [short=abc]
    files: [long=settings.env]
