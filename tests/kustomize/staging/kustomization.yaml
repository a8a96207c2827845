# The older names of fields.
bases: [../base]
namespace: shop
namePrefix: staging-
nameSuffix: -b
secretGenerator: [{name: keys, behavior: replace, literals: [short=xyz]}]
patchesStrategicMerge:
  - |
    apiVersion: batch/v1
    kind: CronJob
    metadata: {name: report}
    $patch: delete
patchesJson6902:
  - target: {group: apps, version: v1, kind: Deployment, name: web}
    patch: '[{"op": "remove", "path": "/spec/strategy"}]'
