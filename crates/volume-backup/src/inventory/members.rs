//! Finds the workloads whose members have claims of their own. A backup pauses one pod at a time, so replicas of a database may
//! be ahead of their primary in it.

use std::collections::{BTreeMap, BTreeSet};

use skep_api::Kind;

use super::Inventory;
use crate::Source;

/// The controllers whose pods are no members of one store.
const INDEPENDENT: [Kind; 4] = [
    Kind::DaemonSet,
    Kind::Job,
    Kind::ReplicaSet,
    Kind::ReplicationController,
];

impl Inventory<'_> {
    /// The workloads whose claims among `sources` are of different moments, such as `StatefulSet shop/db`.
    pub fn saved_apart(&self, sources: &BTreeSet<Source>) -> Vec<String> {
        let groups = self.moments(sources).into_iter().enumerate();
        let moment_of = BTreeMap::from_iter(
            groups.flat_map(|(index, group)| group.into_iter().map(move |source| (source, index))),
        );
        let mut moments = BTreeMap::<String, BTreeSet<usize>>::new();
        for (pod, own) in &self.uses {
            let owner = pod.metadata.controller();
            let Some(owner) =
                owner.filter(|owner| INDEPENDENT.iter().all(|kind| kind.as_str() != owner.kind))
            else {
                continue;
            };
            let claims = own.iter().filter(|source| matches!(source, Source::Claim(_)));
            let workload = format!("{} {}/{}", owner.kind, pod.metadata.namespace, owner.name);
            moments
                .entry(workload)
                .or_default()
                .extend(claims.filter_map(|claim| moment_of.get(claim)));
        }
        moments
            .into_iter()
            .filter(|(_, own)| own.len() > 1)
            .map(|(workload, _)| workload)
            .collect()
    }
}

/// The warning about a result of [`Inventory::saved_apart`].
pub fn apart_warning(workload: &str) -> String {
    format!(
        "the members of {workload} are saved at different moments. If they are replicas of one database, keep only the primary's \
         claim after a restore: delete the other members' claims and pods, so that they are copied anew"
    )
}
