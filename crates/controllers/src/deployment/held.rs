//! Canary and blue/green: sizes of the replica sets while a step holds the rollout.

use skep_api::Deployment;

use super::{
    bounds::Bounds,
    scaling,
    sets::{SetView, Sets},
};
use crate::{pods::total, rollout::Hold};

/// One step towards the sizes that the hold asks for, within the limits. Sets that are neither new nor stable are emptied.
/// The sizes follow from the deployment's, so scaling needs no rules of its own.
pub(super) fn step(deployment: &Deployment, hold: &Hold, sets: &mut Sets<'_>) {
    let bounds = Bounds::of(deployment);
    let size = deployment.spec.replicas;
    let new = hold.new_pods(size);
    let (stable, total_max) = if hold.beside {
        (size, size.saturating_mul(2))
    } else {
        let total_max = bounds.total_max(deployment);
        (hold.stable_pods(size).min(total_max - new), total_max)
    };
    let goal = |view: &SetView<'_>| match &view.set.metadata.name {
        name if *name == hold.revision => new,
        name if *name == hold.stable => stable,
        _ => 0,
    };
    let mut headroom = (total_max - total(sets.iter().map(SetView::most))).max(0);
    let mut spare =
        (sets.iter().map(SetView::available).sum::<i32>() - bounds.available_min(deployment)).max(0);
    for view in sets.iter_mut() {
        let goal = goal(view);
        if view.wanted() < goal {
            let added = (goal - view.wanted()).min(headroom);
            headroom -= added;
            view.resize(view.wanted() + added);
        } else {
            // Pods that are not available go first, and cost nothing.
            let removed = (view.available() - goal).clamp(0, spare);
            spare -= removed;
            view.resize(goal.max(view.available() - removed));
        }
        if view.wanted() > 0 {
            scaling::note_size(deployment, &bounds, &mut view.set);
        }
    }
}
