//! Decides what becomes of each object and Helm release that an application has dropped.

use std::{cmp::Reverse, collections::BTreeSet, time::Duration};

use serde_json::Value;
use skep_api::{Application, ApplicationObject, Kind, ReleaseMethod, duration};
use skep_client::{ResourceId, discovery, errors::if_permitted, reads};

use super::Pruning;
use crate::{
    app::{Record, account_name, binding_name},
    cascade::{Cascade, Losses},
    chart::{
        claims::{chart_object, holds_data, is_kept},
        revision::Revision,
    },
    marks,
};

/// An object, or a Helm release with its objects, that is no longer wanted.
pub(super) struct Dropped {
    pub target: Target,
    /// The live object, or those that Helm deletes with the release: all or none.
    pub objects: Vec<(ResourceId, Value)>,
    /// Names the data that their deletion takes along.
    pub data: Vec<String>,
    pub action: PruneAction,
}

pub(super) enum Target {
    Object(ApplicationObject),
    /// As `NAMESPACE/NAME`.
    Chart(String),
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum PruneAction {
    Delete,
    /// The object stays listed until the release is healthy.
    Postpone,
    /// The object stays listed, for this reason.
    Keep(String),
    /// The object is gone, or somebody else needs it.
    Forget,
}

/// The objects of the last release, and its Helm releases as `NAMESPACE/NAME`.
pub(crate) type Wanted<'a> = (&'a [ApplicationObject], &'a [String]);

/// In the order of deletion.
pub(super) async fn survey(
    record: &Record<'_>,
    (objects, charts): Wanted<'_>,
    pruning: Pruning,
) -> anyhow::Result<Vec<Dropped>> {
    let spec = &record.app.spec;
    let identities = BTreeSet::from_iter(objects.iter().map(ApplicationObject::identity));
    let old_charts = Vec::from_iter(spec.charts.iter().rev().filter(|chart| !charts.contains(chart)));
    let is_dropped = |object: &&ApplicationObject| {
        // Helm would delete only the record of a child.
        let goes_with_chart = old_charts.contains(&&object.chart) && !object.is_of(Kind::Application);
        !identities.contains(&object.identity()) && !goes_with_chart
    };
    let old_objects = Vec::from_iter(spec.objects.iter().filter(is_dropped));
    if old_objects.is_empty() && old_charts.is_empty() {
        return Ok(Vec::new());
    }
    let kinds = discovery::kinds(record.ctx).await?;
    let mut dropped = Vec::new();
    for object in old_objects {
        dropped.push(Dropped::of_object(record, &kinds, object, objects).await?);
    }
    for chart in old_charts {
        dropped.push(Dropped::of_chart(record, &kinds, chart, pruning).await?);
    }
    let ids = Vec::from_iter(
        dropped
            .iter()
            .flat_map(|one| &one.objects)
            .map(|(id, _)| id.clone()),
    );
    let cascade = if pruning.is_off {
        Cascade::default()
    } else {
        Cascade::read(record.ctx, &ids).await?
    };
    let losses = cascade.losses(&ids);
    dropped.iter_mut().for_each(|one| one.decide(&losses, pruning));
    spare_containers(&mut dropped);
    dropped.sort_by_key(|dropped| match (&dropped.target, &dropped.objects[..]) {
        (Target::Object(_), [(id, _)]) if id.kind.is_custom() => (0, None),
        (Target::Object(_), [(id, _)]) => (2, Some(Reverse(id.kind))),
        _ => (1, None),
    });
    Ok(dropped)
}

/// A namespace or a definition would take the objects along that a mark protects.
fn spare_containers(dropped: &mut [Dropped]) {
    let objects = dropped.iter().flat_map(|one| &one.objects);
    let protected = objects.filter(|(_, live)| marks::against_deletion(live).is_some());
    let protected = Vec::from_iter(protected.map(|(id, _)| crate::app::entry(id)));
    for one in dropped.iter_mut().filter(|one| one.action == PruneAction::Delete) {
        let is_inside =
            |object: &&ApplicationObject| one.objects.iter().any(|(id, live)| contains(id, live, object));
        if let Some(object) = protected.iter().find(is_inside) {
            one.action = PruneAction::Keep(format!("it would take {object} along, which is kept"));
        }
    }
}

impl Dropped {
    fn new(target: Target, action: PruneAction) -> Self {
        Self {
            target,
            objects: Vec::new(),
            data: Vec::new(),
            action,
        }
    }

    async fn of_object(
        record: &Record<'_>,
        kinds: &[Kind],
        object: &ApplicationObject,
        wanted: &[ApplicationObject],
    ) -> anyhow::Result<Self> {
        let mut dropped = Self::new(Target::Object(object.clone()), PruneAction::Forget);
        let Some(kind) = kinds.iter().find(|kind| object.is_of(**kind)) else {
            return Ok(dropped);
        };
        let id = ResourceId::new(*kind, &object.namespace, &object.name);
        if id == record.id() || id.kind == Kind::Application && record.ancestors.contains(&object.key()) {
            return Ok(dropped);
        }
        let listed = wanted
            .iter()
            .chain(record.others.iter().flat_map(|app| &app.spec.objects));
        match if_permitted(reads::find(record.ctx, &id).await)? {
            None => dropped.action = PruneAction::Keep("you may not read it".to_owned()),
            Some(Some(live)) if record.sharer(object).is_none() && is_prunable(&id, &live, listed) => {
                // A stack's release never deletes storage. That of a restricted user omits it, although it is in use.
                let is_storage = matches!(
                    id.kind,
                    Kind::StorageClass | Kind::PersistentVolume | Kind::PersistentVolumeClaim
                );
                dropped.action = if is_storage && record.origin.method == ReleaseMethod::Stack {
                    PruneAction::Keep("only `skep stack rm --volumes` deletes it".to_owned())
                } else if !wanted.is_empty() && is_needed_for_pulls(&record.app, &id) {
                    PruneAction::Keep("the application needs it to pull".to_owned())
                } else {
                    PruneAction::Delete
                };
                dropped.objects.push((id, live));
            }
            Some(_) => {}
        }
        Ok(dropped)
    }

    async fn of_chart(
        record: &Record<'_>,
        kinds: &[Kind],
        chart: &String,
        pruning: Pruning,
    ) -> anyhow::Result<Self> {
        let (namespace, release) = chart.split_once('/').unwrap_or_default();
        let target = Target::Chart(chart.clone());
        let is_shared = record
            .others
            .iter()
            .any(|app| !app.is_dropped() && app.spec.charts.contains(chart));
        let Some(last) = Revision::last(record.ctx, namespace, release)
            .await?
            .filter(|_| !is_shared)
        else {
            return Ok(Self::new(target, PruneAction::Forget));
        };
        if pruning.is_off {
            return Ok(Self::new(target, PruneAction::Keep("pruning is off".to_owned())));
        }
        let mut dropped = Self::new(target, PruneAction::Delete);
        for object in last.objects.into_iter().filter(|object| !is_kept(object)) {
            let Some(id) = chart_object(kinds, &object, namespace) else {
                continue;
            };
            let live = if_permitted(reads::find(record.ctx, &id).await)?.unwrap_or(Some(object));
            dropped.objects.extend(live.map(|live| (id, live)));
        }
        Ok(dropped)
    }

    fn decide(&mut self, losses: &Losses<'_>, pruning: Pruning) {
        for (id, live) in &self.objects {
            let data = losses.of(id);
            let kept = losses
                .kept(id)
                .map(|kept| format!("it would take {kept} along, which is kept"));
            if let Some(why) = reason_to_keep(id.kind, live, data.as_deref(), pruning).or(kept) {
                self.action = PruneAction::Keep(match self.target {
                    Target::Object(_) => why,
                    Target::Chart(_) => format!("it has {id}, and {why}"),
                });
                return;
            }
            self.data.extend(data);
        }
    }
}

/// True for the account and the Secrets of an application's source, and for the binding of `skep app add`. A root may list them.
fn is_needed_for_pulls(app: &Application, id: &ResourceId) -> bool {
    let meta = &app.metadata;
    let is_near = id.namespace == meta.namespace;
    app.spec.source.as_ref().is_some_and(|source| {
        let has_own_account = source.service_account_name == account_name(&meta.name);
        match id.kind {
            Kind::ServiceAccount => is_near && id.name == source.service_account_name,
            Kind::Secret => {
                is_near && [&source.secret_name, &source.decryption_secret_name].contains(&&id.name)
            }
            Kind::RoleBinding => has_own_account && is_near && id.name == source.service_account_name,
            Kind::ClusterRoleBinding => {
                has_own_account && id.name == binding_name(&meta.namespace, &meta.name)
            }
            _ => false,
        }
    })
}

/// False for a node, to which a manifest only gives labels or taints, and for the namespace or definition of a `listed` object.
fn is_prunable<'a>(
    id: &ResourceId,
    live: &Value,
    mut listed: impl Iterator<Item = &'a ApplicationObject>,
) -> bool {
    id.kind != Kind::Node && (id.kind.namespaced() || !listed.any(|other| contains(id, live, other)))
}

/// True for the namespace or the definition of an object.
fn contains(id: &ResourceId, live: &Value, object: &ApplicationObject) -> bool {
    match id.kind {
        Kind::Namespace => object.namespace == id.name,
        Kind::CustomResourceDefinition => {
            live["spec"]["group"] == object.group && live["spec"]["names"]["kind"] == object.kind
        }
        _ => false,
    }
}

/// Why an object stays, which would take this `data` along.
fn reason_to_keep(kind: Kind, live: &Value, data: Option<&str>, pruning: Pruning) -> Option<String> {
    if let Some(mark) = marks::against_deletion(live) {
        return Some(format!("it has {mark}"));
    }
    let is_definition = kind == Kind::CustomResourceDefinition;
    let holds_data = holds_data(live) && !is_definition || kind == Kind::PersistentVolume;
    let password = has_lasting_password(live).then_some("its generated password");
    match data.or(password).or(holds_data.then_some("its data")) {
        _ if pruning.is_off => Some("pruning is off".to_owned()),
        _ if is_definition && !pruning.delete_definitions => {
            Some("--delete-definitions deletes it, with all its objects".to_owned())
        }
        Some(data) if !pruning.delete_claims => Some(format!("--delete-claims deletes it, with {data}")),
        _ => None,
    }
}

/// True for an ExternalSecret that owns a generated value which no schedule replaces. A volume that stays may open only with it.
fn has_lasting_password(live: &Value) -> bool {
    let spec = &live["spec"];
    let mut sources = spec["dataFrom"].as_array().into_iter().flatten();
    let interval = spec["refreshInterval"].as_str().map(duration::parse);
    let is_lasting = spec["target"]["immutable"] == true
        || matches!(spec["refreshPolicy"].as_str(), Some("CreatedOnce" | "OnChange"))
        || interval == Some(Ok(Duration::ZERO));
    live["kind"] == "ExternalSecret"
        && matches!(spec["target"]["creationPolicy"].as_str(), None | Some("Owner"))
        && sources.any(|source| source["sourceRef"]["generatorRef"].is_object())
        && is_lasting
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use skep_api::{Object, secret_operators::OperatorKind};
    use skep_test_kit::{config_map, namespace};

    use super::*;

    #[test]
    fn each_flag_deletes_only_its_own_kinds() {
        let kinds = [
            Kind::Deployment,
            Kind::PersistentVolumeClaim,
            Kind::Namespace,
            Kind::VolumeSnapshot,
            Kind::CustomResourceDefinition,
        ];
        let deleted = |delete_claims, delete_definitions| {
            let pruning = Pruning {
                is_off: false,
                delete_claims,
                delete_definitions,
            };
            let goes =
                |kind: &Kind| reason_to_keep(*kind, &json!({"kind": kind.as_str()}), None, pruning).is_none();
            Vec::from_iter(kinds.into_iter().filter(goes).map(Kind::as_str)).join(" ")
        };
        assert_eq!(deleted(false, false), "Deployment");
        assert_eq!(
            deleted(true, false),
            "Deployment PersistentVolumeClaim Namespace VolumeSnapshot"
        );
        assert_eq!(deleted(false, true), "Deployment CustomResourceDefinition");
    }

    #[test]
    fn a_password_that_is_generated_once_counts_as_data() {
        let reason = |mut spec: Value| {
            spec["dataFrom"] = json!([{"sourceRef": {"generatorRef": {"kind": "Password", "name": "db"}}}]);
            let live = json!({"kind": "ExternalSecret", "spec": spec});
            reason_to_keep(
                OperatorKind::ExternalSecret.kind(),
                &live,
                None,
                Pruning::default(),
            )
        };
        for lasting in [
            json!({"refreshPolicy": "CreatedOnce"}),
            json!({"refreshInterval": "0s"}),
            json!({"refreshInterval": "0"}),
        ] {
            assert_eq!(
                reason(lasting).unwrap(),
                "--delete-claims deletes it, with its generated password"
            );
        }
        assert_eq!(reason(json!({"refreshInterval": "24h"})), None);
        assert_eq!(
            reason(json!({"refreshInterval": "0s", "target": {"creationPolicy": "Orphan"}})),
            None
        );
    }

    #[test]
    fn nodes_and_namespaces_in_use_are_never_pruned() {
        let listed = [ApplicationObject::new(Kind::ConfigMap, "shop", "prices")];
        let goes =
            |kind, name: &str| is_prunable(&ResourceId::new(kind, "", name), &Value::Null, listed.iter());
        assert!(!goes(Kind::Node, "old"));
        assert!(!goes(Kind::Namespace, "shop"));
        assert!(goes(Kind::Namespace, "old"));
    }

    /// With `--delete-claims`.
    fn decided(objects: &[Object]) -> Vec<Dropped> {
        let pruning = Pruning {
            delete_claims: true,
            ..Pruning::default()
        };
        let mut all = Vec::new();
        for live in objects.iter().map(Object::to_value) {
            let id = ResourceId::of_document(&live).unwrap();
            let mut one = Dropped::new(Target::Object(crate::app::entry(&id)), PruneAction::Delete);
            one.objects.push((id, live));
            one.decide(&Cascade::default().losses(&[]), pruning);
            all.push(one);
        }
        spare_containers(&mut all);
        all
    }

    #[test]
    fn a_marked_object_keeps_its_namespace_but_not_its_neighbours() {
        let all = decided(&[
            config_map("prices")
                .namespace("shop")
                .annotation("helm.sh/resource-policy", "keep")
                .object(),
            namespace("shop").object(),
            config_map("banner").namespace("shop").object(),
            namespace("old").object(),
        ]);
        let deleted = Vec::from_iter(all.iter().map(|one| one.action == PruneAction::Delete));
        assert_eq!(deleted, [false, false, true, true]);
    }
}
