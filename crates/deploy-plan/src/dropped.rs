//! Decides what becomes of each object and Helm release that an application has dropped.

use std::{cmp::Reverse, collections::BTreeSet, time::Duration};

use serde_json::Value;
use skep_api::{Application, ApplicationObject, ApplicationSpec, Kind, duration};
use skep_proto::{Header, ResourceId};

use crate::{
    Action, Consent, Detail, Item, Needs, Plan, Stage, Step, Target, Vocabulary,
    account::{account_name, binding_name},
    cascade::{Cascade, Losses},
    entry, marks,
    stack::STORAGE,
};

/// An object, or a Helm release with its objects, that is no longer wanted.
#[derive(Clone, Debug)]
pub struct Dropped {
    /// As the application lists it.
    pub listed: Listed,
    /// The live object, or those that Helm deletes with the release: all or none.
    pub objects: Vec<Item>,
    /// Names the data that their deletion takes along.
    pub data: Vec<String>,
    /// What becomes of it.
    pub fate: Fate,
    /// The consent whose lack keeps it.
    pub awaits: Option<Consent>,
}

/// An entry of an application's list.
#[derive(Clone, Debug)]
pub enum Listed {
    /// An object.
    Object(ApplicationObject),
    /// A Helm release, as `NAMESPACE/NAME`.
    Chart(String),
}

/// What becomes of a dropped object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fate {
    /// It is deleted.
    Delete,
    /// It stays listed until the release is healthy.
    Postpone,
    /// It stays listed, for this reason.
    Keep(String),
    /// It is gone, or somebody else needs it.
    Forget,
}

/// The limits on pruning.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Pruning {
    /// Nothing.
    pub is_off: bool,
    /// Also claims, volumes, snapshots and namespaces, with their data.
    pub delete_claims: bool,
    /// Also CustomResourceDefinitions, with all their objects.
    pub delete_definitions: bool,
}

/// The application that drops objects.
#[derive(Clone, Copy)]
pub struct Owner<'a> {
    /// Its record.
    pub app: &'a Application,
    /// True if it is a stack.
    pub is_stack: bool,
    /// The objects of its new release; none for a removal.
    pub wanted: &'a [ApplicationObject],
    /// All other applications.
    pub others: &'a [Application],
}

/// The objects of a release, and its Helm releases as `NAMESPACE/NAME`.
pub type Entries<'a> = (&'a [ApplicationObject], &'a [String]);

/// The entries that an application has, and its release has not.
pub fn candidates(spec: &ApplicationSpec, (objects, charts): Entries<'_>) -> Vec<Listed> {
    let identities = BTreeSet::from_iter(objects.iter().map(ApplicationObject::identity));
    let old_charts = Vec::from_iter(spec.charts.iter().rev().filter(|chart| !charts.contains(chart)));
    let is_dropped = |object: &&ApplicationObject| {
        // Helm would delete only the record of a child.
        let goes_with_chart = old_charts.contains(&&object.chart) && !object.is_of(Kind::Application);
        !identities.contains(&object.identity()) && !goes_with_chart
    };
    let old_objects = spec
        .objects
        .iter()
        .filter(is_dropped)
        .cloned()
        .map(Listed::Object);
    old_objects
        .chain(old_charts.iter().map(|chart| Listed::Chart((*chart).clone())))
        .collect()
}

/// Keeps whatever holds data or has a mark, unless the user has allowed its deletion. Returns them in the order of deletion.
pub fn decide(mut dropped: Vec<Dropped>, cascade: &Cascade, pruning: Pruning) -> Vec<Dropped> {
    let ids = ids(&dropped);
    let losses = cascade.losses(&ids);
    dropped.iter_mut().for_each(|one| one.decide(&losses, pruning));
    spare_containers(&mut dropped);
    dropped.sort_by_key(|dropped| match dropped.object() {
        Some(live) if live.id.kind.is_custom() => (0, None),
        Some(live) => (2, Some(Reverse(live.id.kind))),
        None => (1, None),
    });
    dropped
}

/// The live objects of all of them.
pub fn ids(dropped: &[Dropped]) -> Vec<ResourceId> {
    let objects = dropped.iter().flat_map(|one| &one.objects);
    objects.map(|live| live.id.clone()).collect()
}

/// True for a kind whose deletion takes data along.
pub fn holds_data(document: &Value) -> bool {
    match Kind::from_name(Header::of(document).kind()) {
        Some(
            Kind::PersistentVolumeClaim
            | Kind::VolumeSnapshot
            | Kind::Namespace
            | Kind::CustomResourceDefinition,
        ) => true,
        Some(Kind::StatefulSet) => document
            .pointer("/spec/persistentVolumeClaimRetentionPolicy/whenDeleted")
            .is_some_and(|policy| policy == "Delete"),
        _ => false,
    }
}

/// A namespace or a definition would take the objects along that a mark protects.
fn spare_containers(dropped: &mut [Dropped]) {
    let objects = dropped.iter().flat_map(|one| &one.objects);
    let protected = objects.filter(|live| marks::against_deletion(&live.object).is_some());
    let protected = Vec::from_iter(protected.map(|live| entry(&live.id)));
    for one in dropped.iter_mut().filter(|one| one.fate == Fate::Delete) {
        let is_inside = |object: &&ApplicationObject| {
            one.objects
                .iter()
                .any(|live| contains(&live.id, &live.object, object))
        };
        if let Some(object) = protected.iter().find(is_inside) {
            one.fate = Fate::Keep(format!("it would take {object} along, which is kept"));
        }
    }
}

impl Plan {
    /// The plan of an application's removal, or of a pruning on its own. [`decide`] gives the input.
    pub fn of_pruning(dropped: &[Dropped]) -> Self {
        let mut plan = Self {
            vocabulary: Vocabulary::Kubernetes,
            ..Self::default()
        };
        let shown = dropped.iter().filter(|one| one.is_shown());
        plan.in_turn(shown.map(|one| one.step(Stage::Cleanup)));
        plan
    }
}

impl Dropped {
    /// Without live objects.
    pub fn new(listed: Listed, fate: Fate) -> Self {
        Self {
            listed,
            objects: Vec::new(),
            data: Vec::new(),
            fate,
            awaits: None,
        }
    }

    /// An existing object that no other application has.
    pub fn of_object(object: ApplicationObject, live: Item, owner: Owner<'_>) -> Self {
        let others = owner.others.iter().flat_map(|app| &app.spec.objects);
        let fate = if !is_prunable(&live.id, &live.object, owner.wanted.iter().chain(others)) {
            return Self::new(Listed::Object(object), Fate::Forget);
        } else if owner.is_stack && live.is_any(&STORAGE) {
            // That of a restricted user omits storage, although it is in use.
            Fate::Keep("only `skep stack down --volumes` deletes it".to_owned())
        } else if !owner.wanted.is_empty() && is_needed_for_pulls(owner.app, &live.id) {
            Fate::Keep("the application needs it to pull".to_owned())
        } else {
            Fate::Delete
        };
        Self {
            objects: vec![live],
            ..Self::new(Listed::Object(object), fate)
        }
    }

    /// The live object; `None` for a Helm release.
    pub fn object(&self) -> Option<&Item> {
        match (&self.listed, &self.objects[..]) {
            (Listed::Object(_), [live]) => Some(live),
            _ => None,
        }
    }

    /// Its deletion, or the reason against that.
    pub fn step(&self, stage: Stage) -> Step {
        let mut step = match (&self.listed, self.object()) {
            (_, Some(live)) => Step::on(stage, Action::Delete, live),
            (Listed::Object(object), None) => {
                Step::new(stage, Action::Delete, Target::Named(object.to_string()))
            }
            (Listed::Chart(name), None) => {
                let target = Target::Chart {
                    name: name.clone(),
                    has_site_values: false,
                };
                let part = |live: &Item| Detail::Part {
                    action: Action::Delete,
                    name: live.id.to_string(),
                };
                Step {
                    details: self.objects.iter().map(part).collect(),
                    ..Step::new(stage, Action::Delete, target)
                }
            }
        };
        if let Fate::Keep(why) = &self.fate {
            step.details.clear();
            step.restarts.clear();
            step.awaits = self.awaits;
            return step.with(Action::Keep, why);
        }
        step.erases.clone_from(&self.data);
        step
    }

    /// False if nothing becomes of it, and for an object of a chart: the chart's step has that.
    pub fn is_shown(&self) -> bool {
        self.fate != Fate::Forget
            && !matches!(&self.listed, Listed::Object(object) if !object.chart.is_empty())
    }

    /// True if it could keep the release from getting healthy, and its deletion loses nothing.
    pub fn is_obstacle(&self, needs: &Needs, pruning: Pruning) -> bool {
        self.data.is_empty()
            && self.objects.iter().any(|live| match self.listed {
                Listed::Object(_) => needs.is_obstacle(&live.id, &live.object),
                Listed::Chart(_) => needs.is_contested_by(&live.id, &live.object) && !pruning.delete_claims,
            })
    }

    /// True for a workload whose claims, paths or ports the release takes over.
    pub(crate) fn is_predecessor(&self, needs: &Needs) -> bool {
        let is_contested = |live: &Item| needs.is_contested_by(&live.id, &live.object);
        self.fate == Fate::Delete
            && self.is_shown()
            && self.data.is_empty()
            && self.object().is_some_and(is_contested)
    }

    fn decide(&mut self, losses: &Losses<'_>, pruning: Pruning) {
        for live in &self.objects {
            let id = &live.id;
            let data = losses.of(id);
            let kept = losses
                .kept(id)
                .map(|kept| (format!("it would take {kept} along, which is kept"), None));
            if let Some((why, awaits)) =
                reason_to_keep(id.kind, &live.object, data.as_deref(), pruning).or(kept)
            {
                self.awaits = awaits;
                self.fate = Fate::Keep(match self.listed {
                    Listed::Object(_) => why,
                    Listed::Chart(_) => format!("it has {id}, and {why}"),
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
fn reason_to_keep(
    kind: Kind,
    live: &Value,
    data: Option<&str>,
    pruning: Pruning,
) -> Option<(String, Option<Consent>)> {
    if let Some(mark) = marks::against_deletion(live) {
        return Some((format!("it has {mark}"), None));
    }
    let is_definition = kind == Kind::CustomResourceDefinition;
    let holds_data = holds_data(live) && !is_definition || kind == Kind::PersistentVolume;
    let password = has_lasting_password(live).then_some("its generated password");
    match data.or(password).or(holds_data.then_some("its data")) {
        _ if pruning.is_off => Some(("pruning is off".to_owned(), None)),
        _ if is_definition && !pruning.delete_definitions => Some((
            "--delete-definitions deletes it, with all its objects".to_owned(),
            Some(Consent::DeleteDefinitions),
        )),
        Some(data) if !pruning.delete_claims => Some((
            format!("--delete-claims deletes it, with {data}"),
            Some(Consent::DeleteClaims),
        )),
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
            .map(|(why, _)| why)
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
            let live = Item::new(live).unwrap();
            let mut one = Dropped::new(Listed::Object(entry(&live.id)), Fate::Delete);
            one.objects.push(live);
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
        let deleted = Vec::from_iter(all.iter().map(|one| one.fate == Fate::Delete));
        assert_eq!(deleted, [false, false, true, true]);
    }
}
