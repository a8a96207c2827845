apiVersion: batch/v1
kind: Job
metadata: {name: indexed}
spec:
  completionMode: Indexed
  completions: 4
  parallelism: 2
  backoffLimit: 6
  successPolicy: {rules: [{succeededIndexes: 0-2}]}
  template: {metadata: {labels: {app: sum}}, spec: {restartPolicy: Never, containers: [{name: main, image: "app:old"}]}}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: nightly}
spec:
  schedule: "*/5 * 1 1 *"
  startingDeadlineSeconds: 600
  successfulJobsHistoryLimit: 1
  jobTemplate: {spec: {template: {metadata: {labels: {app: sum}}, spec: {restartPolicy: Never, containers: [{name: main, image: "app:old"}]}}}}
---
apiVersion: batch/v1
kind: Job
metadata: {name: plain}
spec:
  completions: 4
  parallelism: 2
  activeDeadlineSeconds: 600
  ttlSecondsAfterFinished: 10
  template: {metadata: {labels: {app: sum}}, spec: {restartPolicy: Never, containers: [{name: main, image: "app:old"}]}}
