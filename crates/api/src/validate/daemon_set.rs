//! Validates daemon sets.

use super::{meta, workload};
use crate::{DaemonSet, DaemonSetUpdateStrategy, DaemonSetUpdateStrategyType, errors::Errors, path::Path};

/// Checks a daemon set, whose spec is found at `path`.
pub(crate) fn check(set: &DaemonSet, path: &Path<'_>, errors: &mut Errors) {
    let spec = &set.spec;
    for (field, number) in [
        ("minReadySeconds", spec.min_ready_seconds),
        ("revisionHistoryLimit", spec.revision_history_limit),
    ] {
        meta::non_negative(number, &path.field(field), errors);
    }
    strategy(&spec.update_strategy, &path.field("updateStrategy"), errors);
    workload::pods(&spec.selector, &spec.template, path, errors);
}

fn strategy(strategy: &DaemonSetUpdateStrategy, path: &Path<'_>, errors: &mut Errors) {
    let path = path.field("rollingUpdate");
    let Some(update) = &strategy.rolling_update else {
        return;
    };
    if strategy.r#type == DaemonSetUpdateStrategyType::OnDelete {
        return errors.forbidden(&path, "must be left out where the type is OnDelete");
    }
    let [unavailable, surge] = [
        ("maxUnavailable", &update.max_unavailable),
        ("maxSurge", &update.max_surge),
    ]
    .map(|(field, bound)| workload::share(bound.as_ref()?, &path.field(field), errors));
    match (unavailable, surge) {
        (Some(0), Some(0)) => errors.invalid(
            &path.field("maxUnavailable"),
            "may not be 0 where maxSurge is 0: no pod could ever be replaced",
        ),
        (Some(1..), Some(1..)) => errors.invalid(
            &path.field("maxSurge"),
            "must be 0 where maxUnavailable is more than 0: the new pod starts either before or after the old one has ended",
        ),
        _ => {}
    }
}
