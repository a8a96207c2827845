//! The first page: the findings of `skep status`, and the workloads by application. Its size does not grow with the cluster.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use serde_json::{Value, json};
use skep_access::{Attributes, Caller, allows};
use skep_api::{
    Application, Condition, Kind, Node, Object, ObjectKey, Pod, PodPhase, Resource, health::Health,
    stack::Ending,
};
use skep_observe_metrics::Summary;
use skep_observe_verdict::{Attention, Finding, pod_obstacle, unready_pod};

use super::{
    Dashboard,
    scope::{Scope, reference},
};
use crate::{
    blocking::long,
    clock::now,
    verdict::{SUMMARIZED, Verdict},
};

const WORKLOAD_KINDS: [Kind; 6] = [
    Kind::Deployment,
    Kind::StatefulSet,
    Kind::DaemonSet,
    Kind::CronJob,
    Kind::Job,
    Kind::Pod,
];
const GROUPS_MAX: usize = 48;
const WORKLOADS_MAX: usize = 6;
const OBSTACLES_MAX: usize = 2000;

/// An application, or the workloads of a namespace that belong to none.
struct Group<'a> {
    /// Without an application, the name is empty.
    key: ObjectKey,
    application: Option<&'a Application>,
    /// The worst first.
    workloads: Vec<&'a Object>,
}

pub(super) async fn overview(dashboard: &Dashboard, caller: &Caller, namespace: &str, search: &str) -> Value {
    let verdict = dashboard.metrics.monitor.judge.verdict().await;
    let state = &verdict.state;
    let sees_cluster = SUMMARIZED
        .iter()
        .all(|kind| allows(state, &caller.user, &Attributes::collection("list", *kind, "")));
    long(|| {
        let scope = Scope::new(state, &caller.user, namespace);
        let shown = verdict
            .findings
            .iter()
            .filter(|finding| is_shown(&scope, finding, sees_cluster));
        let groups = groups(&scope, shown.clone(), search);
        let attention = Attention::of(shown.cloned(), verdict.now);
        json!({
            "attention": { "total": attention.total, "items": Vec::from_iter(attention.findings.iter().map(finding)) },
            "silenced": Vec::from_iter(attention.silenced.iter().map(finding)),
            "groups": groups,
            "cluster": sees_cluster.then(|| cluster(&scope, &verdict)),
        })
    })
}

/// Why pods are not ready, by uid.
pub(super) fn obstacles(scope: &Scope<'_>) -> Value {
    let unready = scope
        .list::<Pod>()
        .into_iter()
        .filter(|pod| !pod.is_ready() && !pod.is_terminal());
    let entries = unready.take(OBSTACLES_MAX).map(|pod| {
        let is_completed = Ending::of(pod) == Some(Ending::Completed);
        (
            pod.metadata.uid.clone(),
            json!({ "isCompleted": is_completed, "obstacle": pod_obstacle(pod, now()) }),
        )
    });
    entries.collect()
}

/// Findings quote pods, so these have to be visible too.
fn is_shown(scope: &Scope<'_>, finding: &Finding, sees_cluster: bool) -> bool {
    match &finding.object {
        Some((_, key)) if sees_cluster => scope.is_chosen(&key.namespace),
        Some((kind, key)) => scope.shows(*kind, &key.namespace) && scope.may_list(Kind::Pod, &key.namespace),
        None => sees_cluster,
    }
}

fn finding(finding: &Finding) -> Value {
    let subject = finding.object.as_ref().map(|(kind, key)| reference(*kind, key));
    json!({ "problem": finding.problem, "remedy": finding.remedy, "subject": subject, "code": finding.code, "severity": finding.severity, "since": finding.since })
}

fn cluster(scope: &Scope<'_>, verdict: &Verdict) -> Value {
    let mut summary = Summary::vitals(&verdict.state, verdict.now);
    verdict.complete(&mut summary);
    let nodes = scope.list::<Node>();
    json!({
        "nodes": nodes.len(),
        "readyNodes": nodes.iter().filter(|node| node.is_ready()).count(),
        "tolerance": verdict.store.tolerance(),
        "backups": Vec::from_iter(summary.backups.iter().map(ToString::to_string)),
        "certificates": summary.next_expiry.as_ref().map(ToString::to_string),
    })
}

/// Those with findings first.
fn groups<'a>(scope: &Scope<'_>, findings: impl Iterator<Item = &'a Finding>, search: &str) -> Value {
    let open = findings.filter(|finding| finding.silenced_until.is_none());
    let subjects = BTreeSet::from_iter(open.filter_map(|finding| finding.object.clone()));
    let mut groups = Vec::from_iter(
        all_groups(scope)
            .into_iter()
            .filter(|group| group.matches(search))
            .map(|group| (group.is_among(&subjects), group)),
    );
    groups.sort_by_key(|(has_findings, group)| (!has_findings, group.application.is_none()));
    let items = groups
        .iter()
        .take(GROUPS_MAX)
        .map(|(has_findings, group)| group.to_value(scope, *has_findings));
    json!({ "total": groups.len(), "items": Vec::from_iter(items) })
}

fn all_groups<'a>(scope: &Scope<'a>) -> Vec<Group<'a>> {
    let mut groups = BTreeMap::new();
    let mut owners = BTreeMap::new();
    for application in scope.list::<Application>() {
        groups.insert(
            application.key(),
            Group::new(application.key(), Some(application)),
        );
        owners.extend(
            application
                .spec
                .objects
                .iter()
                .map(|object| (object.identity(), application)),
        );
    }
    for kind in WORKLOAD_KINDS {
        for object in scope
            .state
            .objects(kind, None)
            .filter(|object| is_top_level(object))
        {
            let meta = object.meta();
            let owner = owners.get(&(
                meta.namespace.as_str(),
                kind.as_str(),
                meta.name.as_str(),
                kind.group(),
            ));
            let key = owner.map_or_else(|| ObjectKey::new(&meta.namespace, ""), |owner| owner.key());
            if scope.is_chosen(&key.namespace) && scope.may_list(kind, &meta.namespace) {
                let group = groups.entry(key.clone()).or_insert_with(|| Group::new(key, None));
                group.workloads.push(object);
            }
        }
    }
    for group in groups.values_mut() {
        group
            .workloads
            .sort_by_cached_key(|workload| Reverse(health(workload)));
    }
    groups.into_values().collect()
}

/// An operator's Deployment counts, but not the pods and Jobs that other workloads create.
fn is_top_level(object: &Object) -> bool {
    !matches!(object, Object::Pod(_) | Object::Job(_)) || object.meta().controller().is_none()
}

impl<'a> Group<'a> {
    fn new(key: ObjectKey, application: Option<&'a Application>) -> Self {
        Self {
            key,
            application,
            workloads: Vec::new(),
        }
    }

    fn matches(&self, search: &str) -> bool {
        let workloads = self.workloads.iter().map(|workload| &workload.meta().name);
        workloads
            .chain([&self.key.namespace, &self.key.name])
            .any(|name| name.contains(search))
    }

    fn is_among(&self, subjects: &BTreeSet<(Kind, ObjectKey)>) -> bool {
        let workloads = self
            .workloads
            .iter()
            .map(|workload| (workload.kind(), workload.key()));
        workloads
            .chain([(Kind::Application, self.key.clone())])
            .any(|subject| subjects.contains(&subject))
    }

    fn to_value(&self, scope: &Scope<'_>, has_findings: bool) -> Value {
        let ready = self
            .application
            .and_then(|application| Condition::find(&application.status.conditions, Application::READY));
        let release = self
            .application
            .and_then(|application| application.spec.releases.last());
        let workloads = self
            .workloads
            .iter()
            .take(WORKLOADS_MAX)
            .map(|object| workload(scope, object));
        let wanted = self
            .workloads
            .iter()
            .filter_map(|workload| workload.availability())
            .map(|(_, wanted)| wanted);
        json!({
            "namespace": self.key.namespace,
            "name": self.key.name,
            "needsAttention": has_findings,
            "isStopped": wanted.max() == Some(0),
            "health": ready.map(|condition| &condition.reason),
            "release": release.map(|release| json!({ "number": release.number, "time": release.time })),
            "workloads": { "total": self.workloads.len(), "items": Vec::from_iter(workloads) },
        })
    }
}

fn workload(scope: &Scope<'_>, object: &Object) -> Value {
    let health = health(object);
    let explains = health >= Health::Unavailable && scope.may_list(Kind::Pod, &object.meta().namespace);
    let pod = explains.then(|| Pod::from_object(object).or_else(|| unready_pod(scope.state, object)));
    json!({
        "object": reference(object.kind(), &object.key()),
        "health": format!("{health:?}"),
        "isCompleted": object.ending() == Some(Ending::Completed),
        "availability": object.availability(),
        "obstacle": pod.flatten().map(|pod| pod_obstacle(pod, now())),
    })
}

fn health(object: &Object) -> Health {
    match Pod::from_object(object) {
        Some(pod) if pod.status.phase == PodPhase::Failed => Health::Failed,
        Some(pod) if !pod.is_ready() && !pod.is_terminal() => Health::Unavailable,
        _ => object.health(),
    }
}
