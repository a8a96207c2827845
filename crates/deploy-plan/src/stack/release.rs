//! The plan of a stack's deployment. As under Compose, orphans end before anything else starts.

use skep_api::{Kind, PersistentVolume, Service, VolumePhase, marks::SPEC_HASH, stack::SERVICE};
use skep_proto::ResourceId;

use super::{CONTENT, NETWORK, STORAGE, WORKLOADS, is_used_by, run_state, succeeds, unwanted, words};
use crate::{
    Action, Item, Live, Note, Options, Plan, Refusal, Reuse, Stage, Step, Target, Wanted, sync_order::Wave,
};

const WRITES: Stage = Stage::Wave(Wave::DEFAULT);

pub(crate) fn plan(stack: &str, wanted: &Wanted, live: &Live, options: &Options) -> Result<Plan, Refusal> {
    let old = Vec::from_iter(unwanted(stack, &wanted.objects, &live.objects));
    let is_pruned =
        |orphan: &&Item| !options.pruning.is_off && !options.scope.leaves(orphan) || orphan.is_deleting();
    let orphans = old.iter().copied().filter(|old| old.is_any(&WORKLOADS));
    let (pruned, kept): (Vec<&Item>, Vec<&Item>) = orphans.partition(is_pruned);
    let writes = wanted
        .objects
        .iter()
        .map(|new| write(stack, new, live, options.reuse));
    let (workloads, others): (Vec<Step>, Vec<Step>) = writes
        .collect::<Result<Vec<_>, _>>()?
        .into_iter()
        .partition(|step| kind_of(step).is_some_and(|kind| WORKLOADS.contains(&kind)));
    let of_kinds = |is_due: fn(Kind) -> bool| {
        others
            .iter()
            .filter(move |step| kind_of(step).is_some_and(is_due))
            .cloned()
    };
    let starts = Vec::from_iter(workloads.iter().filter_map(|step| start(step, live, options)));

    let mut plan = Plan::default();
    plan.in_turn(of_kinds(|kind| kind == Kind::Namespace));
    plan.together(
        pruned
            .iter()
            .map(|old| Step::on(Stage::Predecessors, Action::Stop, old)),
    );
    // Policies are in place before pods exist, and a Job is replaced before its dependents look at it.
    plan.together(of_kinds(|kind| !kind.namespaced() && kind != Kind::Namespace));
    plan.together(of_kinds(Kind::namespaced));
    plan.in_turn(workloads);
    plan.in_turn(wanted.copies.iter().map(|copy| {
        let claim = ResourceId::new(Kind::PersistentVolumeClaim, stack, &copy.claim);
        Step::new(WRITES, Action::Copy, Target::Object(claim)).with(Action::Copy, &copy.source)
    }));
    plan.in_turn(starts);
    let unused = unused(&old, &kept, &plan, live);
    plan.together(
        unused
            .into_iter()
            .map(|old| Step::on(Stage::Cleanup, Action::Delete, old)),
    );
    if options.waits {
        let workloads = wanted.objects.iter().filter(|new| new.is_any(&WORKLOADS));
        plan.together(workloads.map(|new| Step::of_document(Stage::Health, Action::Wait, new, None)));
    }

    let orphans = Vec::from_iter(kept.into_iter().filter(|old| !options.scope.leaves(old)));
    plan.notes
        .extend(orphans.iter().map(|old| Note::Orphan(old.id.name.clone())));
    plan.note_second_writers(orphans.into_iter().filter(|old| !run_state::is_stopped(old)));
    words::mark_minor_steps(&mut plan, wanted.objects.iter().chain(&live.objects));
    Ok(plan)
}

fn kind_of(step: &Step) -> Option<Kind> {
    step.new.as_ref().map(|new| new.id.kind)
}

fn write(stack: &str, new: &Item, live: &Live, reuse: Reuse) -> Result<Step, Refusal> {
    let stage = if new.id.kind == Kind::Namespace {
        Stage::Namespaces
    } else {
        WRITES
    };
    let all = || live.objects.iter();
    let same = all().find(|old| old.id == new.id);
    let Some(old) = same.or_else(|| all().find(|old| old.is_in(stack) && succeeds(new, old))) else {
        return Ok(Step::write(stage, new, None, live));
    };
    // The PersistentVolume of an external volume outlasts its claim, and binds no other; its data is retained.
    let is_released = |volume: &PersistentVolume| volume.status.phase == VolumePhase::Released;
    if old.is_deleting() || old.is_in(stack) && old.get().is_some_and(is_released) {
        return Ok(Step::replace(stage, new, old));
    }
    // A move gives a Docker volume another class than the earlier releases have.
    let may_differ = old.id.kind == Kind::StorageClass && matches!(reuse, Reuse::RollBack | Reuse::Repeat);
    if old.is_any(&STORAGE) && old.is_in(stack) && !may_differ && is_other_storage(new, old) {
        return Err(Refusal::OtherStorage {
            volume: old.id.clone(),
            stack: stack.to_owned(),
        });
    }
    let is_itself = !new.header().uid().is_empty();
    if is_itself || old.is_any(&STORAGE) || old.id.kind == Kind::Namespace {
        return Ok(Step::of_document(stage, Action::Keep, new, Some(old)));
    }
    if !old.is_in(stack) {
        return Err(Refusal::Foreign {
            object: old.id.clone(),
            stack: stack.to_owned(),
        });
    }
    let is_headless = |item: &Item| item.get().is_some_and(Service::is_headless);
    let is_replaced = old.id.kind != new.id.kind
        || is_headless(old) != is_headless(new)
        || old.annotation(SPEC_HASH) != new.annotation(SPEC_HASH)
        || old.id.kind == Kind::Job && old.template_pins() != new.template_pins()
        || old.has_failed();
    Ok(if is_replaced {
        Step::replace(stage, new, old)
    } else {
        Step::write(stage, new, Some(old), live)
    })
}

fn is_other_storage(wanted: &Item, old: &Item) -> bool {
    let fields = [
        "/parameters",
        "/spec/csi/volumeHandle",
        "/spec/storageClassName",
        "/spec/accessModes",
    ];
    fields.into_iter().any(|field| {
        wanted
            .object
            .pointer(field)
            .is_some_and(|value| old.object.pointer(field) != Some(value))
    })
}

/// For a workload that is written in place. `up` starts all that is idle; a stored release leaves a completed service alone, as it
/// also has those of profiles that nobody has enabled.
fn start(write: &Step, live: &Live, options: &Options) -> Option<Step> {
    let is_in_place = matches!(write.action, Action::Change | Action::Unchanged);
    let old = write.old.as_ref().filter(|_| is_in_place)?;
    let pods = Vec::from_iter(run_state::pods_of(old, &live.dependents));
    if run_state::is_stopped(old) || pods.iter().any(|pod| run_state::has_ended(pod)) {
        let is_done =
            options.reuse != Reuse::None && write.restarts.is_empty() && run_state::has_completed(old, &pods);
        return (!is_done).then(|| Step {
            new: write.new.clone(),
            ..Step::on(WRITES, Action::Start, old)
        });
    }
    let is_named = old
        .container_names()
        .iter()
        .any(|name| options.scope.recreated.contains(name));
    (is_named && write.restarts.is_empty()).then(|| Step::on(WRITES, Action::Restart, old))
}

/// The `old` Services, policies and networks that no `kept` workload needs, and the secrets and configs that nothing names.
fn unused<'a>(old: &[&'a Item], kept: &[&Item], plan: &Plan, live: &Live) -> Vec<&'a Item> {
    let ended = plan.steps.iter().filter_map(|step| match step.action {
        Action::Stop => step.old.as_ref(),
        _ => step.replaced(),
    });
    let ended = Vec::from_iter(
        ended
            .filter(|old| old.is_any(&WORKLOADS))
            .map(|old| old.id.name.as_str()),
    );
    // A one-off pod has no owner, and outlives its service.
    let goes = |user: &Item| {
        (user.is_any(&WORKLOADS) || user.header().has_owners())
            && user
                .label(SERVICE)
                .is_some_and(|service| ended.contains(&service))
    };
    let workloads = live.objects.iter().filter(|item| item.is_any(&WORKLOADS));
    let users = Vec::from_iter(workloads.chain(&live.dependents).filter(|user| !goes(user)));
    let is_unused = |item: &&Item| {
        if item.is_any(&CONTENT) {
            return !users.iter().any(|user| user.mentions(&item.id.name));
        }
        let is_needed = |workload: &&Item| {
            super::selects(item, workload) || item.label(SERVICE).is_some() && is_used_by(item, workload)
        };
        (item.is_any(&NETWORK) || item.is_network_definition() && kept.is_empty())
            && !kept.iter().any(is_needed)
    };
    old.iter().copied().filter(is_unused).collect()
}
