//! A deployment's replica sets: their current and desired versions.

use skep_api::{Deployment, Kind, Pod, ReplicaSet, Resource};
use skep_state::{Change, DeleteOptions, PodCounts, State};

use super::NAME;
use crate::{
    Context, EventNote, Reconciled,
    count::{Count, at_a_glance},
    pods::{dependents, is_active, replicas, same_template, total},
};

/// The replica sets of a deployment.
#[derive(Debug)]
pub(super) struct Sets<'a> {
    /// The set with the current template.
    pub(super) new: Option<SetView<'a>>,
    /// The other sets, oldest first.
    pub(super) old: Vec<SetView<'a>>,
}

/// The desired version of a replica set, and counts of its pods.
#[derive(Debug)]
pub(super) struct SetView<'a> {
    /// The desired version, changed step by step.
    pub(super) set: ReplicaSet,
    /// The current version; `None` if the set is to be created.
    pub(super) before: Option<&'a ReplicaSet>,
    /// True if the set is to be deleted.
    pub(super) dropped: bool,
    /// Counts of its active pods.
    pub(super) counts: Count,
    /// True if a pod will become available through the passing of time alone.
    pub(super) ripens: bool,
    state: &'a State,
}

impl<'a> Sets<'a> {
    pub(super) fn of(ctx: &Context<'a>, deployment: &'a Deployment) -> Self {
        let mut sets: Vec<&ReplicaSet> = dependents(ctx.state, &deployment.metadata.uid).collect();
        sets.sort_by_key(|set| (set.metadata.creation_timestamp, &set.metadata.name));
        let new = sets.iter().position(|set| is_of_template(set, deployment));
        let new = new.map(|index| SetView::of(ctx, sets.remove(index), deployment.spec.min_ready_seconds));
        Self {
            new,
            old: sets
                .into_iter()
                .map(|set| SetView::of(ctx, set, set.spec.min_ready_seconds))
                .collect(),
        }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &SetView<'a>> {
        self.old.iter().chain(&self.new)
    }

    pub(super) fn iter_mut(&mut self) -> impl Iterator<Item = &mut SetView<'a>> {
        self.old.iter_mut().chain(&mut self.new)
    }

    /// The total size of all sets.
    pub(super) fn wanted(&self) -> i32 {
        total(self.iter().map(SetView::wanted))
    }

    /// Proposes the changes, with an event for each change of size.
    pub(super) fn propose(&self, ctx: &Context<'_>, deployment: &Deployment, result: &mut Reconciled) {
        for view in self.iter() {
            if view.dropped {
                let object = ctx.state.object(Kind::ReplicaSet, &view.set.key());
                result
                    .changes
                    .extend(object.map(|set| Change::delete(set, DeleteOptions::default())));
                continue;
            }
            match view.before {
                None => result.changes.push(Change::create(view.set.clone())),
                Some(before) if *before != view.set => result.changes.push(Change::update(view.set.clone())),
                Some(_) => {}
            }
            let from = view.before.map_or(0, |before| before.spec.replicas);
            let to = view.wanted();
            if from != to {
                let direction = if to > from { "up" } else { "down" };
                let message = format!(
                    "Scaled {direction} replica set {} from {from} to {to}",
                    view.set.metadata.name
                );
                result
                    .events
                    .push(EventNote::normal(deployment, NAME, "ScalingReplicaSet", message));
            }
        }
    }
}

impl<'a> SetView<'a> {
    /// Only the new set takes the deployment's `minReadySeconds`; old sets keep their own.
    fn of(ctx: &Context<'a>, set: &'a ReplicaSet, min_ready: i32) -> Self {
        let glance = at_a_glance(ctx.state, set, min_ready, ctx.now, |_| true);
        Self {
            set: set.clone(),
            before: Some(set),
            dropped: false,
            counts: glance.unwrap_or_else(|| counted(ctx, set, min_ready)),
            ripens: glance.is_none(),
            state: ctx.state,
        }
    }

    /// A set that is to be created.
    pub(super) fn to_create(ctx: &Context<'a>, set: ReplicaSet) -> Self {
        Self {
            set,
            before: None,
            dropped: false,
            counts: Count::default(),
            ripens: false,
            state: ctx.state,
        }
    }

    /// All pods, including terminated and terminating ones; visits each.
    pub(super) fn pods(&self) -> impl Iterator<Item = &'a Pod> + use<'a> {
        let state = self.state;
        let set = self.before;
        set.into_iter()
            .flat_map(move |set| dependents(state, &set.metadata.uid))
    }

    /// Counts of all pods, including terminated and terminating ones.
    pub(super) fn pods_all(&self) -> PodCounts {
        let mut all = PodCounts::default();
        if let Some(set) = self.before {
            let groups = self.state.pods_managed_by(&set.metadata.uid);
            groups.iter().for_each(|group| all += group.counts);
        }
        all
    }

    /// Its desired size.
    pub(super) fn wanted(&self) -> i32 {
        self.set.spec.replicas
    }

    /// The larger of its desired size and its number of pods.
    pub(super) fn most(&self) -> i32 {
        self.wanted().max(self.counts.active)
    }

    /// Available pods that remain after scaling to the desired size.
    pub(super) fn available(&self) -> i32 {
        self.wanted().min(self.counts.available)
    }

    pub(super) fn resize(&mut self, replicas: i32) {
        self.set.spec.replicas = replicas.max(0);
    }
}

fn counted(ctx: &Context<'_>, set: &ReplicaSet, min_ready_seconds: i32) -> Count {
    let pods = dependents::<Pod>(ctx.state, &set.metadata.uid);
    let active: Vec<&Pod> = pods.filter(|pod| is_active(pod)).collect();
    let count = |holds: &dyn Fn(&Pod) -> bool| replicas(set, &active, ctx.now, holds);
    Count {
        active: count(&|_| true),
        labelled: count(&|_| true),
        ready: count(&Pod::is_ready),
        available: count(&|pod| pod.is_available(min_ready_seconds, ctx.now)),
    }
}

/// True if the set has the deployment's current template.
pub(super) fn is_of_template(set: &ReplicaSet, deployment: &Deployment) -> bool {
    !set.metadata.is_deleting() && same_template(&set.spec.template, &deployment.spec.template)
}
