//! The plan of an application's release: waves, hooks and charts, and the pruning around them.

pub(crate) mod text;

use std::collections::HashMap;

use skep_api::{Application, Kind, merge::last_applied, rollout::KINDS};
use skep_proto::ResourceId;

use crate::{
    Action, ChartChange, Data, Item, Live, Needs, Options, Plan, Reuse, Stage, Step, Target, Trial,
    Vocabulary, Wanted,
    dropped::{self, Dropped, Fate},
    entry, marks,
    sync_order::{self, Hook, Phase, Wave},
};

struct Planner<'a> {
    live: &'a Live,
    existing: HashMap<&'a ResourceId, &'a Item>,
    options: &'a Options,
}

pub(crate) fn plan(wanted: &Wanted, live: &Live, options: &Options) -> Plan {
    let planner = Planner::new(live, options);
    let needs = Needs::of(&wanted.manifests, &wanted.entries);
    let dropped = dropped::decide(live.dropped.clone(), &live.cascade, options.pruning);
    let mut plan = Plan {
        vocabulary: Vocabulary::Kubernetes,
        ..Plan::default()
    };
    let (namespaces, objects): (Vec<&Item>, Vec<&Item>) = wanted
        .objects
        .iter()
        .partition(|item| item.id.kind == Kind::Namespace);
    plan.in_turn(planner.writes(Stage::Namespaces, namespaces));
    let (waves, after_failure): (Vec<Wave>, Vec<Wave>) = wanted
        .waves()
        .into_iter()
        .partition(|wave| wave.phase != Phase::SyncFail);
    let first_of_sync = waves.partition_point(|wave| wave.phase < Phase::Sync);
    let is_ordered = options.is_new && wanted.manifests.iter().any(sync_order::is_ordered);
    for (index, &wave) in waves.iter().enumerate() {
        if index == first_of_sync {
            plan.in_turn(predecessors(&dropped, &needs));
        }
        plan.in_turn(planner.wave(wave, &objects, wanted));
        if is_ordered && index + 1 < waves.len() {
            plan.in_turn([Step::new(Stage::Wave(wave), Action::Wait, Target::Wave(wave))]);
        }
    }
    conclude(&mut plan, &dropped, &needs, options);
    for wave in after_failure {
        plan.in_turn(planner.wave(wave, &objects, wanted));
    }
    let stay = dropped.iter().filter(|one| matches!(one.fate, Fate::Keep(_)));
    plan.note_second_writers(stay.flat_map(|one| &one.objects));
    plan
}

/// The steps for documents that could not be planned with their release.
pub fn writes(stage: Stage, documents: &[Item], live: &Live, options: &Options) -> Vec<Step> {
    Planner::new(live, options).writes(stage, documents)
}

/// Ends the dropped workloads whose claims, paths or ports the release takes over, so that no two write the same data.
pub fn predecessors(dropped: &[Dropped], needs: &Needs) -> Vec<Step> {
    let due = dropped.iter().filter(|one| one.is_predecessor(needs));
    due.map(|one| Step {
        action: Action::Stop,
        ..one.step(Stage::Predecessors)
    })
    .collect()
}

/// A release that waits keeps what it has dropped until it is healthy, unless that could stand in its way.
fn conclude(plan: &mut Plan, dropped: &[Dropped], needs: &Needs, options: &Options) {
    let left = dropped
        .iter()
        .filter(|one| one.is_shown() && !one.is_predecessor(needs));
    let (obstacles, others): (Vec<&Dropped>, Vec<&Dropped>) =
        left.partition(|one| one.fate == Fate::Delete && one.is_obstacle(needs, options.pruning));
    plan.in_turn(obstacles.into_iter().map(|one| one.step(Stage::Obstacles)));
    if options.waits {
        let written = plan.steps.iter().filter_map(Step::written);
        let awaited = written.filter(|item| {
            (item.id.kind == Kind::Job || item.is_any(&KINDS)) && Hook::of(&item.object).is_none()
        });
        let waits =
            awaited.map(|item| Step::new(Stage::Health, Action::Wait, Target::Object(item.id.clone())));
        plan.in_turn(Vec::from_iter(waits));
    }
    plan.in_turn(others.into_iter().map(|one| one.step(Stage::Cleanup)));
}

impl<'a> Planner<'a> {
    fn new(live: &'a Live, options: &'a Options) -> Self {
        Self {
            live,
            existing: live.index(),
            options,
        }
    }

    fn wave(&self, wave: Wave, objects: &[&Item], wanted: &Wanted) -> Vec<Step> {
        let stage = Stage::Wave(wave);
        let mut due = Vec::from_iter(objects.iter().copied().filter(|item| wave.has(&item.object)));
        sort_children(&mut due);
        let mut steps = self.writes(stage, due);
        let unresolved = |name: &String, reason| {
            Step::new(stage, Action::Change, Target::Named(name.clone())).with(Action::Change, reason)
        };
        let late = wanted.unresolved.iter().filter(|one| one.waves.contains(&wave));
        steps.extend(late.map(|one| unresolved(&one.name, "")));
        if wave == Wave::DEFAULT {
            steps.extend(wanted.charts.iter().map(chart));
            let deferred = wanted.unresolved.iter().filter(|one| one.waves.is_empty());
            steps.extend(deferred.map(|one| unresolved(&one.name, "after its chart")));
        }
        steps
    }

    fn writes<'i>(&self, stage: Stage, documents: impl IntoIterator<Item = &'i Item>) -> Vec<Step> {
        let is_applied = |new: &&Item| self.options.is_new || !sync_order::is_applied_once(&new.object);
        let applied = documents.into_iter().filter(is_applied);
        applied.map(|new| self.write(stage, new)).collect()
    }

    fn write(&self, stage: Stage, new: &Item) -> Step {
        let reuse = self.options.reuse;
        let old = self.existing.get(&new.id).copied();
        let keep = || Step::of_document(stage, Action::Keep, new, old);
        let Some(old) = old else {
            let has_expired =
                new.id.kind == Kind::Job && new.object.pointer("/spec/ttlSecondsAfterFinished").is_some();
            return if reuse == Reuse::Repeat && has_expired {
                keep()
            } else {
                Step::write(stage, new, None, self.live)
            };
        };
        if let Some(mark) = marks::against_update(&new.object, &old.object) {
            return keep().with(Action::Keep, format_args!("it has {mark}"));
        }
        let is_immutable = matches!(self.live.trials.get(&new.id), Some(Trial::Immutable));
        if reuse.spares(new.id.kind) || is_immutable && has_run_as(old, new) {
            return keep();
        }
        let is_recreated = Hook::of(&new.object).is_some_and(|hook| hook.runs && hook.is_recreated);
        if is_recreated || new.id.kind == Kind::Job && (is_immutable || old.has_failed()) {
            return Step::replace(stage, new, old);
        }
        Step::write(stage, new, Some(old), self.live)
    }
}

/// True for a Job that has completed with this very manifest. Only an admission policy can make it differ from the manifest now.
pub fn has_run_as(old: &Item, new: &Item) -> bool {
    old.has_completed() && last_applied::is_of(&old.object, &new.object)
}

pub(crate) fn chart(change: &ChartChange) -> Step {
    let target = Target::Chart {
        name: change.name.clone(),
        has_site_values: change.has_site_values,
    };
    let mut data = Vec::from_iter(change.restarted.iter().flat_map(Data::of));
    data.sort();
    data.dedup();
    Step {
        reason: change.chart.clone(),
        details: change.parts.clone(),
        restarts: change.restarted.iter().map(|item| item.id.name.clone()).collect(),
        data,
        ..Step::new(Stage::Wave(Wave::DEFAULT), change.action, target)
    }
}

/// Puts each Application after its dependencies, so that it does not take their old state for their readiness.
fn sort_children(documents: &mut [&Item]) {
    let kinds = documents.chunk_by_mut(|one, other| one.id.kind == other.id.kind);
    for children in kinds.filter(|chunk| chunk[0].id.kind == Kind::Application) {
        let apps = children
            .iter()
            .filter_map(|child| child.get::<Application>().cloned());
        let depths = sync_order::dependency_depths(&Vec::from_iter(apps));
        children.sort_by_cached_key(|child| depths.get(&entry(&child.id).key()).copied());
    }
}
