//! `skep audit`: the workloads whose pods fail a standard, worst first, each with the patch that fixes it.

mod level;
mod patch;
mod text;

use std::{cmp::Reverse, collections::BTreeMap, iter::successors, ptr};

use serde::Serialize;
use serde_json::Value;
use skep_api::{Kind, Object, ObjectMeta, Pod, Resource};
use skep_state::State;

pub use self::level::Level;
use crate::{CONTROLS, Policy, strict};

/// The most findings in a report.
const FINDINGS_MAX: usize = 1000;

/// The result of an audit. `Display` gives the text for people.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    /// Such as `restricted:latest`.
    pub standard: String,
    /// The pods that have not ended.
    pub pods: usize,
    /// The number of pods that fail.
    pub failing_pods: usize,
    /// Worst first.
    pub findings: Vec<Finding>,
    /// The number of findings beyond the limit.
    pub omitted: usize,
}

/// A workload, or a pod without one, that fails.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Finding {
    /// The workload's namespace.
    pub namespace: String,
    /// Such as `deployment/web`.
    pub object: String,
    /// The number of its failing pods.
    pub pods: usize,
    /// The lowest level that it fails.
    pub fails: String,
    /// True if its namespace would refuse the pod today.
    pub refused: bool,
    /// Of its worst pod, worst first.
    pub violations: Vec<String>,
    /// A JSON patch of the object; empty if its template passes.
    pub patch: Vec<Value>,
    /// True for pods and jobs, which have to be created again.
    pub immutable: bool,
}

/// The failing pods of one workload.
struct Group<'a> {
    workload: Option<&'a Object>,
    worst: &'a Pod,
    harm: u32,
    pods: usize,
}

impl Report {
    /// Audits one namespace, or all.
    pub fn of(state: &State, namespace: Option<&str>, level: Level) -> Self {
        let pods: Vec<&Pod> = state
            .list::<Pod>(namespace)
            .filter(|pod| !pod.is_terminal())
            .collect();
        let mut groups = groups(state, &pods, level);
        groups.sort_by_key(|group| Reverse((group.harm, group.pods)));
        Self {
            standard: level.to_string(),
            pods: pods.len(),
            failing_pods: groups.iter().map(|group| group.pods).sum(),
            findings: groups
                .iter()
                .take(FINDINGS_MAX)
                .map(|group| group.finding(state, level))
                .collect(),
            omitted: groups.len().saturating_sub(FINDINGS_MAX),
        }
    }
}

impl Group<'_> {
    fn finding(&self, state: &State, level: Level) -> Finding {
        let pod = self.worst;
        let (kind, meta) = self
            .workload
            .map_or((Kind::Pod, &pod.metadata), |one| (one.kind(), one.meta()));
        let violations = Vec::from_iter(level.standard.violations(&pod.spec));
        Finding {
            namespace: meta.namespace.clone(),
            object: format!("{}/{}", kind.singular(), meta.name),
            pods: self.pods,
            fails: violations
                .first()
                .map_or(strict::NAME.to_owned(), |worst| worst.control.level.to_string()),
            refused: !Policy::of(state, &meta.namespace, None).enforce.allows(&pod.spec),
            violations: violations
                .iter()
                .map(ToString::to_string)
                .chain(level.strict_violations(&pod.spec))
                .collect(),
            patch: match self.workload.and_then(Object::pod_template) {
                Some((template, path)) => patch::fixing(
                    level,
                    &template.metadata,
                    &template.spec,
                    &format!("/{}", path.replace('.', "/")),
                ),
                None => patch::fixing(level, &pod.metadata, &pod.spec, ""),
            },
            immutable: matches!(kind, Kind::Pod | Kind::Job),
        }
    }
}

fn groups<'a>(state: &'a State, pods: &[&'a Pod], level: Level) -> Vec<Group<'a>> {
    let mut groups = BTreeMap::new();
    for (pod, harm) in pods
        .iter()
        .map(|pod| (*pod, harm(level, pod)))
        .filter(|(_, harm)| *harm > 0)
    {
        let workload = workload_of(state, pod);
        let key = workload.map_or_else(|| (pod.key(), Kind::Pod), |one| (one.key(), one.kind()));
        let group = groups.entry(key).or_insert(Group {
            workload,
            worst: pod,
            harm,
            pods: 0,
        });
        group.pods += 1;
        if harm > group.harm {
            (group.worst, group.harm) = (pod, harm);
        }
    }
    groups.into_values().collect()
}

/// One bit for each failed control, the worst the highest; the lowest is for the additions of `strict`.
fn harm(level: Level, pod: &Pod) -> u32 {
    let bits = level.standard.violations(&pod.spec).filter_map(|one| {
        CONTROLS
            .iter()
            .rev()
            .position(|control| ptr::eq(control, one.control))
    });
    bits.map(|bit| 2_u32 << bit).sum::<u32>() + u32::from(!level.strict_violations(&pod.spec).is_empty())
}

/// The pod's controller, or the Deployment or CronJob above that.
fn workload_of<'a>(state: &'a State, pod: &Pod) -> Option<&'a Object> {
    let controller = |meta: &ObjectMeta| {
        let owner: &Object = state.by_uid(&meta.controller()?.uid)?;
        (owner.pod_template().is_some() && owner.meta().namespace == meta.namespace).then_some(owner)
    };
    successors(controller(&pod.metadata), |owner| controller(owner.meta()))
        .take(2)
        .last()
}
