//! The existing pods that a policy would not admit as they are.

use std::collections::HashSet;

use futures::FutureExt as _;
use skep_api::{ImagePolicy, Pod, Time};
use skep_image_policy::{Checker, Violation};
use skep_state::State;

use super::{evidence::Stored, selects};

/// The most workloads that warnings name.
const WARNINGS_MAX: usize = 5;

/// `namespace/name: violation` for one pod of each workload, by stored evidence alone.
pub fn violating_pods(state: &State, policy: &ImagePolicy, now: Time) -> Vec<String> {
    let mut seen = HashSet::new();
    state
        .list::<Pod>(None)
        .filter(|pod| !pod.is_terminal() && selects(state, policy, &pod.metadata.namespace))
        .filter(|pod| {
            let meta = &pod.metadata;
            let images = Vec::from_iter(pod.spec.all_containers().map(|container| &container.image));
            seen.insert((
                meta.controller().map_or(&meta.uid, |owner| &owner.uid),
                images,
                &meta.annotations,
            ))
        })
        .filter_map(|pod| {
            Some(format!(
                "{}: {}",
                pod.metadata.key(),
                violation(state, policy, pod, now)?
            ))
        })
        .collect()
}

/// For the author of a policy.
pub fn warnings(state: &State, policy: &ImagePolicy, now: Time) -> Vec<String> {
    let pods = violating_pods(state, policy, now);
    let mut warnings = Vec::from_iter(
        pods.iter()
            .take(WARNINGS_MAX)
            .map(|pod| format!("existing pod {pod}")),
    );
    if pods.len() > WARNINGS_MAX {
        let more = pods.len() - WARNINGS_MAX;
        let name = &policy.metadata.name;
        warnings.push(format!("and {more} more: see `skep describe imagepolicy {name}`"));
    }
    if !pods.is_empty() && policy.spec.is_enforced() {
        let advice = "these pods keep running, but their nodes check each restart; `skep rollout restart` admits a workload anew";
        warnings.push(advice.to_owned());
    }
    warnings
}

fn violation(state: &State, policy: &ImagePolicy, pod: &Pod, now: Time) -> Option<Violation> {
    let checker = Checker {
        policies: &[policy],
        evidence: &Stored {
            state,
            meta: &pod.metadata,
            with_neighbours: false,
        },
        at: now,
    };
    pod.spec.all_containers().find_map(|container| {
        checker
            .check(&container.image, None)
            .now_or_never()?
            .violations
            .pop()
    })
}
