//! Stateful sets, daemon sets and their revisions.

use skep_api::{ControllerRevision, DaemonSet, IntOrString, ObjectMeta, StatefulSet, Time};
use skep_state::State;

use super::{
    controlled_by, labels, names,
    page::Page,
    waiting,
    workload::{conditions, pods_status, rollout, template},
};
use crate::{age::date, cells};

pub(super) fn stateful_set(page: &mut Page, state: &State, set: &StatefulSet, now: Time) {
    let meta = &set.metadata;
    let spec = &set.spec;
    let status = &set.status;
    head(page, meta, &cells::selector(&spec.selector));
    let replicas = format!("{} desired | {} total", spec.replicas, status.replicas);
    page.field(0, "Replicas", replicas);
    page.field(0, "Service", cells::or_none(&spec.service_name));
    page.field(0, "Pod Management", format!("{:?}", spec.pod_management_policy));
    page.field(0, "Update Strategy", format!("{:?}", spec.update_strategy.r#type));
    if let Some(update) = &spec.update_strategy.rolling_update {
        page.field(1, "Partition", update.partition.to_string());
        page.field(
            1,
            "Max Unavailable",
            update
                .max_unavailable
                .as_ref()
                .map_or_else(|| "1".to_owned(), ToString::to_string),
        );
    }
    if let Some(ordinals) = &spec.ordinals {
        page.field(0, "First Ordinal", ordinals.start.to_string());
    }
    page.field_if(0, "Current Revision", &status.current_revision);
    page.field_if(0, "Update Revision", &status.update_revision);
    pods_status(page, state, meta);
    rollout(page, set);
    waits(page, waiting::messages(waiting::stateful_set(state, set, now)));
    template(page, &spec.template);
    super::storage::claim_templates(page, spec);
    conditions(page, &status.conditions);
}

pub(super) fn daemon_set(page: &mut Page, state: &State, set: &DaemonSet, now: Time) {
    let meta = &set.metadata;
    let spec = &set.spec;
    let status = &set.status;
    head(page, meta, &cells::selector(&spec.selector));
    page.field(0, "Node-Selector", cells::node_selector(&spec.template.spec));
    for (label, number) in [
        (
            "Desired Number of Nodes Scheduled",
            status.desired_number_scheduled,
        ),
        (
            "Current Number of Nodes Scheduled",
            status.current_number_scheduled,
        ),
        (
            "Number of Nodes Scheduled with Up-to-date Pods",
            status.updated_number_scheduled,
        ),
        (
            "Number of Nodes Scheduled with Available Pods",
            status.number_available,
        ),
        ("Number of Nodes Misscheduled", status.number_misscheduled),
    ] {
        page.field(0, label, number.to_string());
    }
    page.field(0, "Update Strategy", format!("{:?}", spec.update_strategy.r#type));
    if let Some(update) = &spec.update_strategy.rolling_update {
        let bound = |bound: &Option<IntOrString>| bound.clone().unwrap_or_default().to_string();
        page.field(1, "Max Unavailable", bound(&update.max_unavailable));
        page.field(1, "Max Surge", bound(&update.max_surge));
    }
    pods_status(page, state, meta);
    rollout(page, set);
    waits(page, waiting::messages(waiting::daemon_set(state, set, now)));
    template(page, &spec.template);
    conditions(page, &status.conditions);
}

pub(super) fn revision(page: &mut Page, revision: &ControllerRevision) {
    let meta = &revision.metadata;
    names(page, meta);
    page.field(0, "CreationTimestamp", date(meta.creation_timestamp));
    labels(page, 0, meta);
    controlled_by(page, meta);
    page.field(0, "Revision", revision.revision.to_string());
    if revision.data.has_template() {
        template(page, &revision.data.spec.template);
    } else if let Some(data) = revision.data.stated() {
        page.field(0, "Data", skep_api::yaml::to_string(data));
    }
}

fn waits(page: &mut Page, waits: Vec<String>) {
    if !waits.is_empty() {
        page.list(0, "Waiting for", waits);
    }
}

fn head(page: &mut Page, meta: &ObjectMeta, selector: &str) {
    names(page, meta);
    page.field(0, "CreationTimestamp", date(meta.creation_timestamp));
    labels(page, 0, meta);
    page.field(0, "Selector", selector);
}
