# Values and lists that kustomize treats in a way of its own.
resources: [app.yaml]
configMapGenerator:
- name: empty
  literals:
  envs:
  options:
labels:
- pairs: {team: shop}
  fields:
  - {path: spec/podLabels, kind: Widget, create: true}
  - {path: spec/absent, kind: Widget}
  - {path: "spec/parts[]/labels", group: example.com, version: v1, create: true}
patches:
- patch: |
    apiVersion: apps/v1
    kind: Deployment
    metadata:
      name: web
      finalizers: [example.com/patch, example.com/both]
      annotations: {patched: 7, switch: on}
    spec:
      template:
        spec:
          topologySpreadConstraints:
          - {topologyKey: zone, whenUnsatisfiable: ScheduleAnyway, maxSkew: 2}
          - {topologyKey: rack, whenUnsatisfiable: DoNotSchedule, maxSkew: 3}
- patch: |
    {apiVersion: v1, kind: Service, metadata: {name: web}, spec: {ports: [{port: 2, protocol: TCP, name: b}, {port: 2, protocol: UDP}]}}
replacements:
- source: {kind: ConfigMap, name: settings, fieldPath: data.APPENDONLY}
  targets:
  - select: {kind: Deployment}
    fieldPaths: ["spec.template.spec.containers.[name=we.*].workingDir", "spec.template.spec.containers.[name=car].image"]
