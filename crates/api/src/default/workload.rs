//! Defaults of the kinds that run pods from a template.

use super::{pod, storage};
use crate::{
    DaemonSet, DaemonSetUpdateStrategyType, Deployment, DeploymentStrategyType, IntOrString, LabelSelector,
    PodTemplateSpec, ReplicaSet, RollingUpdateDeployment, RollingUpdateStatefulSetStrategy, StatefulSet,
    StatefulSetUpdateStrategyType, path::Path,
};

pub(crate) fn replica_set(replica_set: &mut ReplicaSet, warnings: &mut Vec<String>) {
    template(
        &mut replica_set.spec.template,
        &replica_set.spec.selector,
        warnings,
    );
}

pub(crate) fn deployment(deployment: &mut Deployment, warnings: &mut Vec<String>) {
    let spec = &mut deployment.spec;
    template(&mut spec.template, &spec.selector, warnings);
    if spec.strategy.r#type == DeploymentStrategyType::RollingUpdate && spec.strategy.rolling_update.is_none()
    {
        spec.strategy.rolling_update = Some(RollingUpdateDeployment::default());
    }
}

pub(crate) fn stateful_set(set: &mut StatefulSet, warnings: &mut Vec<String>) {
    let spec = &mut set.spec;
    template(&mut spec.template, &spec.selector, warnings);
    for (index, claim) in spec.volume_claim_templates.iter_mut().enumerate() {
        storage::claim(
            &claim.metadata,
            &mut claim.spec,
            &Path::ROOT
                .field("spec")
                .field("volumeClaimTemplates")
                .index(index),
            warnings,
        );
    }
    let strategy = &mut spec.update_strategy;
    if strategy.r#type == StatefulSetUpdateStrategyType::RollingUpdate && strategy.rolling_update.is_none() {
        strategy.rolling_update = Some(RollingUpdateStatefulSetStrategy::default());
    }
}

pub(crate) fn daemon_set(set: &mut DaemonSet, warnings: &mut Vec<String>) {
    let spec = &mut set.spec;
    template(&mut spec.template, &spec.selector, warnings);
    if spec.update_strategy.r#type != DaemonSetUpdateStrategyType::RollingUpdate {
        return;
    }
    let update = spec.update_strategy.rolling_update.get_or_insert_default();
    let surge = update.max_surge.get_or_insert_default();
    let surges = surge.scaled(100, true).is_some_and(|surge| surge > 0);
    update
        .max_unavailable
        .get_or_insert_with(|| IntOrString::Int(i32::from(!surges)));
    if surges && spec.template.spec.host_ports().next().is_some() {
        warnings.push(
            "spec.updateStrategy.rollingUpdate.maxSurge: the new pod never starts beside the old one, as both want the same \
             host port; write maxUnavailable instead"
                .to_owned(),
        );
    }
}

fn template(template: &mut PodTemplateSpec, selector: &LabelSelector, warnings: &mut Vec<String>) {
    template_at(template, selector, &Path::ROOT.field("spec"), warnings);
}

/// Fills in the template of a spec that is found at `path`.
pub(super) fn template_at(
    template: &mut PodTemplateSpec,
    selector: &LabelSelector,
    path: &Path<'_>,
    warnings: &mut Vec<String>,
) {
    let path = path.field("template");
    if template.metadata.labels.is_empty() && !selector.match_labels.is_empty() {
        template.metadata.labels.clone_from(&selector.match_labels);
        let metadata = path.field("metadata");
        let labels_path = metadata.field("labels");
        let taken = LabelSelector {
            match_labels: selector.match_labels.clone(),
            ..LabelSelector::default()
        };
        warnings.push(format!(
            "{labels_path}: left out; taken from spec.selector.matchLabels ({taken})"
        ));
    }
    pod::spec(&mut template.spec, &path.field("spec"), warnings);
}
