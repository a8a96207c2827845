# Alert rules for a skep cluster. The annotation `command` is the first thing to run.
groups:
  - name: skep-control-plane
    rules:
      - alert: SkepServerDown
        expr: up{job="apiserver"} == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: Server {{ $labels.instance }} does not answer.
          command: skep member list
      - alert: SkepClusterMetricsMissing
        expr: absent(kube_node_info)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: No node is scraped, so most alerts cannot fire.
          command: skep status
      - alert: SkepNoQuorum
        expr: skep_store_has_quorum == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Server {{ $labels.instance }} reaches no quorum.
          command: skep member list
      - alert: SkepFrequentElections
        expr: changes(skep_store_term[30m]) > 3
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The leader changes often.
          command: skep member list
      - alert: SkepMachineCertificateExpiring
        expr: min by (subject) (skep_certificate_expiration_timestamp_seconds) - time() < 3 * 86400
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: The certificate of {{ $labels.subject }} expires within 3 days.
          command: skep cert
      - alert: SkepCertificateRenewalOverdue
        expr: time() - certmanager_certificate_renewal_timestamp_seconds > 3600
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Certificate {{ $labels.namespace }}/{{ $labels.name }} was not renewed in time.
          command: skep describe certificate {{ $labels.name }} -n {{ $labels.namespace }}

  - name: skep-nodes
    rules:
      - alert: SkepNodeNotReady
        expr: kube_node_status_condition{condition="Ready", status="true"} == 0 unless on (node) kube_node_spec_unschedulable == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.node }} is not ready.
          command: skep describe node {{ $labels.node }}
      - alert: SkepNodePressure
        expr: kube_node_status_condition{condition=~".+Pressure", status="true"} == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.node }} has {{ $labels.condition }}.
          command: skep describe node {{ $labels.node }}
      - alert: SkepNodeMemoryHigh
        expr: node_memory_working_set_bytes / on (node) machine_memory_bytes > 0.9
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.node }} uses over 90% of its memory.
          command: skep top pods -A --sort-by memory --field-selector spec.nodeName={{ $labels.node }}
      - alert: SkepVolumeAlmostFull
        expr: kubelet_volume_stats_available_bytes / kubelet_volume_stats_capacity_bytes < 0.1
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: Claim {{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }} has under 10% free.
          command: skep volume usage -n {{ $labels.namespace }}

  - name: skep-workloads
    rules:
      - alert: SkepContainerRestarting
        expr: increase(kube_pod_container_status_restarts_total[20m]) > 2
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Container {{ $labels.container }} of {{ $labels.namespace }}/{{ $labels.pod }} keeps restarting.
          command: skep logs {{ $labels.pod }} -n {{ $labels.namespace }} -c {{ $labels.container }} --previous
      - alert: SkepContainerOutOfMemory
        expr: increase(kube_pod_container_status_restarts_total[10m]) > 0 and on (uid, container) kube_pod_container_status_last_terminated_reason{reason="OOMKilled"}
        labels: { severity: warning }
        annotations:
          summary: Container {{ $labels.container }} of {{ $labels.namespace }}/{{ $labels.pod }} was killed for lack of memory.
          command: skep advise -n {{ $labels.namespace }}
      - alert: SkepContainerThrottled
        expr: rate(container_cpu_cfs_throttled_periods_total[5m]) / rate(container_cpu_cfs_periods_total[5m]) > 0.5
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Container {{ $labels.container }} of {{ $labels.namespace }}/{{ $labels.pod }} is held back by its CPU limit.
          command: skep advise -n {{ $labels.namespace }}
      - alert: SkepPodPending
        expr: kube_pod_status_phase{phase="Pending"} == 1 unless on (namespace, pod) skep_stack_completed
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Pod {{ $labels.namespace }}/{{ $labels.pod }} does not start.
          command: skep describe pod {{ $labels.pod }} -n {{ $labels.namespace }}
      - alert: SkepDeploymentDegraded
        expr: kube_deployment_status_replicas_available < kube_deployment_spec_replicas unless on (namespace, deployment) skep_stack_completed
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Deployment {{ $labels.namespace }}/{{ $labels.deployment }} lacks replicas.
          command: skep describe deployment {{ $labels.deployment }} -n {{ $labels.namespace }}
      - alert: SkepStatefulSetDegraded
        expr: kube_statefulset_status_replicas_ready < kube_statefulset_replicas unless on (namespace, statefulset) skep_stack_completed
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: StatefulSet {{ $labels.namespace }}/{{ $labels.statefulset }} lacks replicas.
          command: skep describe statefulset {{ $labels.statefulset }} -n {{ $labels.namespace }}
      - alert: SkepDaemonSetDegraded
        expr: kube_daemonset_status_number_unavailable > 0 unless on (namespace, daemonset) skep_stack_completed
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: DaemonSet {{ $labels.namespace }}/{{ $labels.daemonset }} lacks pods.
          command: skep describe daemonset {{ $labels.daemonset }} -n {{ $labels.namespace }}
      - alert: SkepJobFailed
        expr: kube_job_failed{condition="true"} == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Job {{ $labels.namespace }}/{{ $labels.job_name }} has failed.
          command: skep describe job {{ $labels.job_name }} -n {{ $labels.namespace }}
      - alert: SkepAutoscalerAtMaximum
        expr: kube_horizontalpodautoscaler_status_desired_replicas >= kube_horizontalpodautoscaler_spec_max_replicas
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: Autoscaler {{ $labels.namespace }}/{{ $labels.horizontalpodautoscaler }} cannot add replicas.
          command: skep describe hpa {{ $labels.horizontalpodautoscaler }} -n {{ $labels.namespace }}
      - alert: SkepIngressErrors
        expr: sum by (namespace, ingress) (rate(skep_ingress_failures_total[5m])) / sum by (namespace, ingress) (rate(skep_ingress_requests_total[5m])) > 0.05
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: Over 5% of the requests to Ingress {{ $labels.namespace }}/{{ $labels.ingress }} fail.
          command: skep describe ingress {{ $labels.ingress }} -n {{ $labels.namespace }}
