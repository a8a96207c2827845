//! Adds labels and annotations to resources, their templates and their selectors.

use serde_json::Value;
use skep_api::Kind;

use crate::{
    fields::{extend, templates, visit},
    kustomization::{FieldSpec, Labels, Pairs},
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
    let kind = resource.built_in();
    let pairs = &labels.pairs;
    let (group, version) = resource.group_version();
    let fits = |wanted: &str, own: &str| wanted.is_empty() || wanted == own;
    let matches = |field: &&FieldSpec| {
        fits(&field.group, group) && fits(&field.version, version) && fits(&field.kind, resource.kind())
    };
    let further = Vec::from_iter(labels.fields.iter().filter(matches));
    let document = &mut resource.document;
    extend(document, "metadata.labels", pairs);
    for field in further {
        let path = Vec::from_iter(field.path.split('/').filter(|name| !name.is_empty()));
        label_field(document, &path, field.create, pairs);
    }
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

/// A path passes through lists; `name[]` marks one, which is not created.
fn label_field(value: &mut Value, path: &[&str], create: bool, pairs: &Pairs) {
    match (value, path) {
        (Value::Array(items), _) => items
            .iter_mut()
            .for_each(|item| label_field(item, path, create, pairs)),
        (value, []) => extend(value, "", pairs),
        (Value::Object(fields), [name, rest @ ..]) => {
            let list = name.strip_suffix("[]");
            if create && list.is_none() && fields.get(*name).is_none_or(Value::is_null) {
                fields.insert((*name).to_owned(), serde_json::json!({}));
            }
            if let Some(field) = fields
                .get_mut(list.unwrap_or(name))
                .filter(|field| !field.is_null())
            {
                label_field(field, rest, create, pairs);
            }
        }
        _ => {}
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
