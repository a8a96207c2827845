# What the controllers of Jobs and CronJobs write.
.steps:
  - &succeeds {spec: {restartPolicy: Never, containers: [{name: main, command: ["true"]}]}}
  - &fails {spec: {restartPolicy: Never, containers: [{name: main, command: [sh, -c, exit 3]}]}}
  - &waits {spec: {restartPolicy: Never, nodeSelector: {absent: label}, containers: [{name: main}]}}
  - &complete {wait: jobs/a, has: {status: {conditions: [{type: Complete}]}}}
  - &failed {wait: jobs/a, has: {status: {conditions: [{type: Failed}]}}}
  - &job {record: jobs/a, as: job}
  - &pods {record: pods, as: pods, spec: true, without: ["*.status"]}
  - &events {record: "events?fieldSelector=involvedObject.kind!=Pod", as: events}

# A yearly schedule whose last run is set back starts one job at once, and no other. Kubernetes drops skep's two fields.
cron-job:
  - create: {kind: CronJob, metadata: {name: a}, spec: {schedule: "@yearly", jobTemplate: {spec: {template: *succeeds}}}}
  - &due {patch: cronjobs/a/status, with: {status: {lastScheduleTime: "2020-01-01T00:00:00Z", observedSchedule: "@yearly", scheduledFrom: null}}}
  - {wait: cronjobs/a, has: {status: {lastSuccessfulTime: "*"}}}
  - {record: cronjobs/a, as: done}
  - {record: jobs, as: jobs}
  - {patch: cronjobs/a, with: {spec: {successfulJobsHistoryLimit: 0}}}
  - {wait: pods, count: 0}
  - {<<: *events, reasons: [SuccessfulCreate, SawCompletedJob, SuccessfulDelete]}

cron-job-loses-its-job:
  - create: {kind: CronJob, metadata: {name: a}, spec: {schedule: "@yearly", jobTemplate: {spec: {template: *waits}}}}
  - *due
  - {wait: cronjobs/a, has: {status: {active: "*"}}}
  - {record: cronjobs/a, as: active}
  - {run: kubectl delete jobs --all}
  - {record: cronjobs/a, as: idle}
  - {<<: *events, reasons: [MissingJob]}

succeeds:
  - create: {kind: Job, metadata: {name: a}, spec: {suspend: true, template: *succeeds}}
  - {record: jobs/a, as: suspended}
  - {patch: jobs/a, with: {spec: {suspend: false}}}
  - *complete
  - *job
  - *pods
  - *events
  - {patch: jobs/a, with: {spec: {ttlSecondsAfterFinished: 0}}}
  - {wait: pods, count: 0}

fails:
  - create: {kind: Job, metadata: {name: a}, spec: {backoffLimit: 0, template: *fails}}
  - *failed
  - *job
  - *events

failure-policy:
  - create:
      kind: Job
      metadata: {name: a}
      spec: {podFailurePolicy: {rules: [{action: FailJob, onExitCodes: {operator: In, values: [3]}}]}, template: *fails}
  - *failed
  - *job
  - *events

deadline:
  - create: {kind: Job, metadata: {name: a}, spec: {template: *waits}}
  - {wait: jobs/a, has: {status: {active: 1}}}
  - {record: jobs/a, as: active}
  - *pods
  - {patch: jobs/a, with: {spec: {activeDeadlineSeconds: 1}}}
  - *failed
  - *job
  - *events

indexes:
  - create:
      kind: Job
      metadata: {name: a}
      spec:
        completionMode: Indexed
        completions: 2
        parallelism: 2
        backoffLimitPerIndex: 1
        template: {spec: {restartPolicy: Never, containers: [{name: main, command: [sh, -c, exit $JOB_COMPLETION_INDEX]}]}}
  - *failed
  - *job
  - *pods
  - *events

ignored-failure:
  - create:
      kind: Job
      metadata: {name: a}
      spec:
        completionMode: Indexed
        completions: 1
        backoffLimitPerIndex: 0
        podFailurePolicy: {rules: [{action: Ignore, onExitCodes: {operator: In, values: [1]}}]}
        successPolicy: {rules: [{succeededCount: 1}]}
        template:
          spec:
            restartPolicy: Never
            containers:
              - name: main
                command: [sh, -c, test "$IGNORED" = 1]
                env:
                  - name: IGNORED
                    valueFrom: {fieldRef: {fieldPath: "metadata.annotations['batch.kubernetes.io/job-index-ignored-failure-count']"}}
  - *complete
  - *job
  - {<<: *pods, spec: false}
