//! The RollingUpdate strategy: new pods start while old ones stop, within the limits.

use skep_api::Deployment;

use super::{
    bounds::Bounds,
    scaling,
    sets::{SetView, Sets},
};
use crate::pods::total;

/// One step: adds as many new pods as the surge allows, then removes as many old ones as may be unavailable.
pub(super) fn step(deployment: &Deployment, sets: &mut Sets<'_>) {
    grow_new(deployment, sets);
    shrink_old(deployment, sets);
}

/// Scales the new set towards the deployment's size, within the limit on all pods. Terminating pods count.
pub(super) fn grow_new(deployment: &Deployment, sets: &mut Sets<'_>) {
    let bounds = Bounds::of(deployment);
    let headroom = (bounds.total_max(deployment) - total(sets.iter().map(SetView::most))).max(0);
    let Some(new) = &mut sets.new else { return };
    let missing = deployment.spec.replicas - new.wanted();
    if missing != 0 {
        new.resize(new.wanted() + missing.min(headroom));
        scaling::note_size(deployment, &bounds, &mut new.set);
    }
}

/// Removes old pods: unready ones first, as they serve nobody, then those that are not available yet, then as many available
/// ones as allowed.
fn shrink_old(deployment: &Deployment, sets: &mut Sets<'_>) {
    let bounds = Bounds::of(deployment);
    let available_min = bounds.available_min(deployment);
    let unavailable_new = sets.new.as_ref().map_or(0, |new| new.wanted() - new.available());
    // A saturated sum would shrink huge sets by a few pods a pass.
    let wanted: i64 = sets.iter().map(|view| i64::from(view.wanted())).sum();
    let spare = wanted - i64::from(available_min) - i64::from(unavailable_new);
    let spare = i32::try_from(spare.max(0)).unwrap_or(i32::MAX);
    if spare == 0 {
        return;
    }
    let spare = shrink(&mut sets.old, spare, deployment, |view| {
        view.wanted() - view.counts.ready
    });
    shrink(&mut sets.old, spare, deployment, |view| {
        view.wanted() - view.available()
    });
    let available: i32 = sets.iter().map(SetView::available).sum();
    shrink(&mut sets.old, available - available_min, deployment, |view| {
        view.wanted()
    });
}

/// Removes up to `most` pods, from the oldest set first, and at most `least(set)` from each; returns what is left of `most`.
fn shrink(
    sets: &mut [SetView<'_>],
    mut most: i32,
    deployment: &Deployment,
    least: impl Fn(&SetView<'_>) -> i32,
) -> i32 {
    let bounds = Bounds::of(deployment);
    for view in sets {
        let count = least(view).min(most);
        if count > 0 {
            view.resize(view.wanted() - count);
            scaling::note_size(deployment, &bounds, &mut view.set);
            most -= count;
        }
    }
    most
}
