//! The default tolerations: how long a pod stays on a node that is not ready or lost.

use skep_api::{Pod, TaintEffect, Toleration, TolerationOperator};

use crate::{
    owners::recreates_pods,
    review::{DefaultTolerations, Review},
    well_known::{ADDITIONS_SINCE, NOT_READY, UNREACHABLE},
};

/// Adds the two tolerations that the pod does not state itself. They have no limit if no owner would recreate the pod.
pub(crate) fn add(review: &mut Review<'_>, pod: &mut Pod) {
    let DefaultTolerations::Add(limit) = review.tolerations else {
        return;
    };
    if review.state.format() < ADDITIONS_SINCE {
        return;
    }
    let is_recreated = pod
        .metadata
        .controller()
        .is_some_and(|owner| recreates_pods(&owner.kind));
    let limit = limit.filter(|_| is_recreated);
    for key in [NOT_READY, UNREACHABLE] {
        let covers = |own: &Toleration| {
            (own.key.is_empty() || own.key == key)
                && own.effect.is_none_or(|effect| effect == TaintEffect::NoExecute)
        };
        if !pod.spec.tolerations.iter().any(covers) {
            pod.spec.tolerations.push(Toleration {
                key: key.to_owned(),
                operator: Some(TolerationOperator::Exists),
                effect: Some(TaintEffect::NoExecute),
                toleration_seconds: limit.map(|limit| i64::try_from(limit.as_secs()).unwrap_or(i64::MAX)),
                ..Toleration::default()
            });
        }
    }
}
