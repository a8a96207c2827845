//! The `kube_*` families of workloads, autoscalers and disruption budgets.

use skep_api::{
    CronJob, DaemonSet, Deployment, HorizontalPodAutoscaler, Job, Kind, Object, PodDisruptionBudget,
    ReplicaSet, StatefulSet, stack::Ending,
};
use skep_state::State;

use super::{
    Exposition, Group,
    objects::{condition, conditions, identity, kind, owner},
};

/// Families that expose a numeric field as it is; the field's path is the help text.
macro_rules! fields {
    ($group:expr, { $($name:ident: $part:ident.$field:ident,)* }) => {$(
        let help = concat!("The field ", stringify!($part), ".", stringify!($field), ".");
        $group.value(stringify!($name), help, |object| object.$part.$field);
    )*};
}

pub(super) fn write(out: &mut Exposition<'_>, state: &State) {
    deployments(&mut kind(out, state, "kube_deployment"));
    replica_sets(&mut kind(out, state, "kube_replicaset"));
    stateful_sets(&mut kind(out, state, "kube_statefulset"));
    daemon_sets(&mut kind(out, state, "kube_daemonset"));
    jobs(&mut kind(out, state, "kube_job"));
    cron_jobs(&mut kind(out, state, "kube_cronjob"));
    autoscalers(&mut kind(out, state, "kube_horizontalpodautoscaler"));
    budgets(&mut kind(out, state, "kube_poddisruptionbudget"));
    completed(out, state);
}

/// Alerts on missing replicas and pending pods leave these out.
fn completed(out: &mut Exposition<'_>, state: &State) {
    let ending = |object: &Object| match object {
        Object::Pod(pod) => Ending::of(pod),
        workload => workload.ending(),
    };
    let objects = [Kind::Deployment, Kind::StatefulSet, Kind::DaemonSet, Kind::Pod]
        .into_iter()
        .flat_map(|kind| state.objects(kind, None))
        .filter(|object| ending(object) == Some(Ending::Completed));
    out.group(
        "skep_stack",
        objects.map(|object| (identity(object.kind(), object.meta()), ())),
    )
    .value(
        "completed",
        "A workload or pod of a stack that has run to its end.",
        |()| true,
    );
}

fn deployments(group: &mut Group<'_, '_, &Deployment>) {
    fields!(group, {
        metadata_generation: metadata.generation,
        spec_replicas: spec.replicas,
        spec_paused: spec.paused,
        status_observed_generation: status.observed_generation,
        status_replicas: status.replicas,
        status_replicas_ready: status.ready_replicas,
        status_replicas_available: status.available_replicas,
        status_replicas_unavailable: status.unavailable_replicas,
        status_replicas_updated: status.updated_replicas,
    });
    group.samples("status_condition", "Conditions.", |deployment, out| {
        conditions(out, &deployment.status.conditions);
    });
}

fn replica_sets(group: &mut Group<'_, '_, &ReplicaSet>) {
    fields!(group, {
        spec_replicas: spec.replicas,
        status_replicas: status.replicas,
        status_ready_replicas: status.ready_replicas,
    });
    group.samples("owner", "The owner.", owner);
}

fn stateful_sets(group: &mut Group<'_, '_, &StatefulSet>) {
    fields!(group, {
        metadata_generation: metadata.generation,
        replicas: spec.replicas,
        status_observed_generation: status.observed_generation,
        status_replicas: status.replicas,
        status_replicas_ready: status.ready_replicas,
        status_replicas_available: status.available_replicas,
        status_replicas_current: status.current_replicas,
        status_replicas_updated: status.updated_replicas,
    });
    group
        .samples("status_current_revision", "The old revision.", |set, out| {
            out.put(&[("revision", &set.status.current_revision)], 1);
        })
        .samples("status_update_revision", "The new revision.", |set, out| {
            out.put(&[("revision", &set.status.update_revision)], 1);
        });
}

fn daemon_sets(group: &mut Group<'_, '_, &DaemonSet>) {
    fields!(group, {
        metadata_generation: metadata.generation,
        status_observed_generation: status.observed_generation,
        status_desired_number_scheduled: status.desired_number_scheduled,
        status_current_number_scheduled: status.current_number_scheduled,
        status_updated_number_scheduled: status.updated_number_scheduled,
        status_number_misscheduled: status.number_misscheduled,
        status_number_ready: status.number_ready,
        status_number_available: status.number_available,
        status_number_unavailable: status.number_unavailable,
    });
}

fn jobs(group: &mut Group<'_, '_, &Job>) {
    fields!(group, {
        spec_completions: spec.completions,
        spec_parallelism: spec.parallelism,
        status_active: status.active,
        status_succeeded: status.succeeded,
        status_failed: status.failed,
        status_start_time: status.start_time,
        status_completion_time: status.completion_time,
    });
    group
        .value("info", "Always 1.", |_| 1)
        .samples("owner", "The owner.", owner)
        .samples("complete", "The Complete condition.", |job, out| {
            condition(out, &job.status.conditions, "Complete");
        })
        .samples("failed", "The Failed condition.", |job, out| {
            condition(out, &job.status.conditions, "Failed");
        });
}

fn cron_jobs(group: &mut Group<'_, '_, &CronJob>) {
    fields!(group, {
        spec_suspend: spec.suspend,
        status_last_schedule_time: status.last_schedule_time,
        status_last_successful_time: status.last_successful_time,
    });
    group
        .value("status_active", "Running jobs.", |job| job.status.active.len())
        .samples("info", "The schedule.", |job, out| {
            out.put(
                &[
                    ("schedule", &job.spec.schedule),
                    ("timezone", &job.spec.time_zone),
                ],
                1,
            );
        });
}

fn autoscalers(group: &mut Group<'_, '_, &HorizontalPodAutoscaler>) {
    fields!(group, {
        spec_min_replicas: spec.min_replicas,
        spec_max_replicas: spec.max_replicas,
        status_current_replicas: status.current_replicas,
        status_desired_replicas: status.desired_replicas,
    });
    group
        .samples("status_condition", "Conditions.", |autoscaler, out| {
            conditions(out, &autoscaler.status.conditions);
        })
        .samples("info", "The target.", |autoscaler, out| {
            let target = &autoscaler.spec.scale_target_ref;
            out.put(
                &[
                    ("scaletargetref_kind", &target.kind),
                    ("scaletargetref_name", &target.name),
                ],
                1,
            );
        });
}

fn budgets(group: &mut Group<'_, '_, &PodDisruptionBudget>) {
    fields!(group, {
        status_current_healthy: status.current_healthy,
        status_desired_healthy: status.desired_healthy,
        status_expected_pods: status.expected_pods,
        status_pod_disruptions_allowed: status.disruptions_allowed,
    });
}
