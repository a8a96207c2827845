//! Warns the author of an image policy of the existing pods that violate it.

use skep_admission::image_policies::selected_pods;
use skep_api::{ImagePolicy, ScanReport, Time};
use skep_image_policy::violating_pods;
use skep_state::State;

/// The most workloads that warnings name.
const WARNINGS_MAX: usize = 5;

/// For the author of a policy.
pub(super) fn warnings(state: &State, policy: &ImagePolicy, now: Time) -> Vec<String> {
    let pods = violating_pods(
        policy,
        &selected_pods(state, policy),
        &|key| state.get::<ScanReport>(key),
        now,
    );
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
