//! Validates stateful sets.

use super::{claim, meta, storage, workload};
use crate::{
    StatefulSet, StatefulSetUpdateStrategy, StatefulSetUpdateStrategyType, errors::Errors, names, path::Path,
};

/// The longest name: pods are called after it and their number, and their revision by it and a hash, both in labels and host
/// names of at most 63 characters.
const NAME_MAX: usize = 52;

pub(crate) fn check(set: &StatefulSet, root: &Path<'_>, errors: &mut Errors) {
    let spec = &set.spec;
    let path = root.field("spec");
    name(&set.metadata.name, &root.field("metadata").field("name"), errors);
    for (field, number) in [
        ("replicas", spec.replicas),
        ("minReadySeconds", spec.min_ready_seconds),
        ("revisionHistoryLimit", spec.revision_history_limit),
    ] {
        meta::non_negative(number, &path.field(field), errors);
    }
    if let Some(ordinals) = &spec.ordinals {
        let path = path.field("ordinals");
        meta::non_negative(ordinals.start, &path.field("start"), errors);
    }
    if !spec.service_name.is_empty() {
        let problem = names::dns_label(&spec.service_name);
        errors.about(&path.field("serviceName"), &spec.service_name, problem);
    }
    let retention = &spec.persistent_volume_claim_retention_policy;
    let field_path = path.field("persistentVolumeClaimRetentionPolicy");
    storage::not_recycled(retention.when_deleted, &field_path.field("whenDeleted"), errors);
    storage::not_recycled(retention.when_scaled, &field_path.field("whenScaled"), errors);
    strategy(&spec.update_strategy, &path.field("updateStrategy"), errors);
    claim::templates(
        &spec.volume_claim_templates,
        &path.field("volumeClaimTemplates"),
        errors,
    );
    let mut template = spec.template.clone();
    spec.add_claims("0", &mut template.spec);
    workload::pods(&spec.selector, &template, &path, errors);
}

/// The name becomes part of host names, so it may have no dots.
fn name(name: &str, path: &Path<'_>, errors: &mut Errors) {
    if name.is_empty() {
        return;
    }
    if let Some(problem) = names::dns_label(name).filter(|_| !name.contains('.')) {
        errors.about(path, name, Some(problem));
    } else if name.len() > NAME_MAX {
        let message = format!(
            "`{name}` is {} characters long: with more than {NAME_MAX}, the labels of its pods get too long, and none is created",
            name.len()
        );
        errors.warn(path, message);
    } else if name.contains('.') {
        let message = format!("`{name}` may have no dots, as its pods' host names begin with it");
        errors.invalid(path, message);
    }
}

fn strategy(strategy: &StatefulSetUpdateStrategy, path: &Path<'_>, errors: &mut Errors) {
    let path = path.field("rollingUpdate");
    let Some(update) = &strategy.rolling_update else {
        return;
    };
    if strategy.r#type == StatefulSetUpdateStrategyType::OnDelete {
        return errors.forbidden(&path, "must be left out where the type is OnDelete");
    }
    meta::non_negative(update.partition, &path.field("partition"), errors);
    let path = path.field("maxUnavailable");
    if update
        .max_unavailable
        .as_ref()
        .and_then(|most| workload::share(most, &path, errors))
        == Some(0)
    {
        errors.invalid(&path, "must be more than 0: no pod could ever be replaced");
    }
}
