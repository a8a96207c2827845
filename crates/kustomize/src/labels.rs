//! Adds labels and annotations to resources, their templates and their selectors.

use serde_json::Value;
use skep_api::Kind;

use crate::{
    fields::{extend, templates, visit},
    kustomization::{Labels, Pairs},
    resource::Resource,
};

pub(crate) fn annotate(resource: &mut Resource, pairs: &Pairs) {
    extend(&mut resource.document, "metadata.annotations", pairs);
    for template in templates(resource.built_in()) {
        extend(
            &mut resource.document,
            &format!("{template}.metadata.annotations"),
            pairs,
        );
    }
}

pub(crate) fn label(resource: &mut Resource, labels: &Labels) {
    let (kind, pairs) = (resource.built_in(), &labels.pairs);
    let document = &mut resource.document;
    extend(document, "metadata.labels", pairs);
    if labels.include_templates || labels.include_selectors {
        for template in templates(kind) {
            extend(document, &format!("{template}.metadata.labels"), pairs);
        }
        if kind == Some(Kind::StatefulSet) {
            visit(document, "spec.volumeClaimTemplates", &mut |claim| {
                extend(claim, "metadata.labels", pairs);
            });
        }
    }
    if let Some(kind) = kind.filter(|_| labels.include_selectors) {
        label_selectors(document, kind, pairs);
    }
}

fn label_selectors(document: &mut Value, kind: Kind, pairs: &Pairs) {
    match kind {
        Kind::ReplicationController | Kind::Service => extend(document, "spec.selector", pairs),
        Kind::Deployment | Kind::ReplicaSet | Kind::StatefulSet | Kind::DaemonSet => {
            extend(document, "spec.selector.matchLabels", pairs);
        }
        _ => {}
    }
    for selector in optional_selectors(kind) {
        visit(document, &format!("{selector}.matchLabels"), &mut |labels| {
            extend(labels, "", pairs);
        });
    }
}

/// The selectors that get the labels only if they have `matchLabels` already.
fn optional_selectors(kind: Kind) -> Vec<String> {
    match kind {
        Kind::Job | Kind::PodDisruptionBudget => vec!["spec.selector".to_owned()],
        Kind::CronJob => vec!["spec.jobTemplate.spec.selector".to_owned()],
        Kind::NetworkPolicy => ["spec", "spec.ingress.from", "spec.egress.to"]
            .map(|peer| format!("{peer}.podSelector"))
            .into(),
        Kind::Deployment | Kind::StatefulSet => {
            let terms = ["podAffinity", "podAntiAffinity"].into_iter().flat_map(|affinity| [
                format!("affinity.{affinity}.requiredDuringSchedulingIgnoredDuringExecution"),
                format!("affinity.{affinity}.preferredDuringSchedulingIgnoredDuringExecution.podAffinityTerm"),
            ]);
            let terms = terms.chain(["topologySpreadConstraints".to_owned()]);
            terms
                .map(|term| format!("spec.template.spec.{term}.labelSelector"))
                .collect()
        }
        _ => Vec::new(),
    }
}
