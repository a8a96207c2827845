//! Judges the health of applications from their last release and their objects.

use skep_api::{
    Application, ApplicationObject, Condition, ConditionStatus, Kind, Object, ObjectKey, ReleasePhase,
    Resource, health::Health, stack::Ending,
};
use skep_state::{State, StateEvent};

use crate::{Context, Controller, Reconciled, pods::status_change};

/// Sets the conditions `Ready` and `Prunable`. Its keys are those of applications.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ApplicationController;

/// The problem of one object, from the mildest to the worst. No message has a count of pods, so that a rollout does not
/// write the application once for each pod.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Problem {
    Unready,
    Failed,
    Missing,
}

impl Controller for ApplicationController {
    fn name(&self) -> &'static str {
        "application-controller"
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::Application)
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        let kind = event.kind;
        let key = &*event.key;
        let mut woken = Vec::from_iter((kind == Kind::Application).then(|| key.clone()));
        let problems = [&event.before, &event.after].map(|object| {
            let child = object.as_deref().and_then(Application::from_object);
            (problem(object.as_deref()), child.map(Application::is_settled))
        });
        if problems[0] != problems[1] {
            let identity = (
                key.namespace.as_str(),
                kind.as_str(),
                key.name.as_str(),
                kind.group(),
            );
            let owners = state.list::<Application>(None);
            woken.extend(
                owners
                    .filter(|app| app.spec.position(identity).is_ok())
                    .map(Resource::key),
            );
        }
        woken
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        state.list::<Application>(None).map(Resource::key).collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let mut result = Reconciled::default();
        let Some(app) = ctx.state.get::<Application>(key) else {
            return result;
        };
        let condition = |r#type: &str, (reason, message): (&str, String)| {
            let holds = if matches!(reason, "Healthy" | "Settled") {
                ConditionStatus::True
            } else {
                ConditionStatus::False
            };
            Condition {
                last_transition_time: Some(ctx.now.whole_secs()),
                observed_generation: app.metadata.generation,
                ..Condition::new(r#type, holds, reason, message)
            }
        };
        let mut status = app.status.clone();
        status.observed_generation = app.metadata.generation;
        let conditions = &mut status.conditions;
        Condition::set(
            conditions,
            condition(Application::READY, health(ctx.state, app, true)),
        );
        if app.children().next().is_some() {
            Condition::set(
                conditions,
                condition(Application::PRUNABLE, prunability(ctx.state, app)),
            );
        } else {
            conditions.retain(|condition| condition.r#type != Application::PRUNABLE);
        }
        if status != app.status {
            result.changes.push(status_change(Application {
                metadata: app.metadata.clone(),
                status,
                ..Application::default()
            }));
        }
        result
    }
}

/// The reason and the message of `Prunable`. One crashing child must not stop the pruning of a whole site.
fn prunability(state: &State, app: &Application) -> (&'static str, String) {
    let is_unsettled = |key: &ObjectKey| !state.get::<Application>(key).is_some_and(Application::is_settled);
    match (health(state, app, false), app.children().find(is_unsettled)) {
        (("Healthy", _), None) => ("Settled", String::new()),
        (("Healthy", _), Some(key)) => (
            "ChildNotSynced",
            format!("the application {key} is not synced, and may yet take over dropped objects"),
        ),
        (own, _) => own,
    }
}

/// The reason and the message of `Ready`.
fn health(state: &State, app: &Application, with_children: bool) -> (&'static str, String) {
    let Some(release) = app.spec.releases.last() else {
        return ("Empty", "it has no release".to_owned());
    };
    let number = release.number;
    match release.phase {
        ReleasePhase::Pending if app.spec.source.as_ref().is_some_and(|source| !source.suspend) => {
            return ("Installing", format!("release {number} is not complete"));
        }
        ReleasePhase::Pending => {
            let advice = format!(
                "if its command has ended, run {} or {}",
                app.command("sync"),
                app.command("rollback")
            );
            return (
                "Installing",
                format!("release {number} is not complete: {advice}"),
            );
        }
        ReleasePhase::Failed => return ("Failed", format!("release {number}: {}", release.message)),
        ReleasePhase::Deployed | ReleasePhase::Superseded => {}
    }
    let kinds = Vec::from_iter(state.kinds());
    let find = |entry: &ApplicationObject| {
        let kind = kinds.iter().find(|kind| entry.is_of(**kind));
        kind.and_then(|kind| state.object(*kind, &entry.key()))
    };
    let judged = |entry: &ApplicationObject| {
        let object = find(entry);
        // A finished Job may delete itself.
        problem(object.map(AsRef::as_ref)).filter(|_| object.is_some() || !entry.is_of(Kind::Job))
    };
    let current = app.spec.objects.iter().filter(|entry| !entry.dropped);
    let worst = current
        .filter(|entry| !entry.is_of(Kind::Application) || with_children && app.is_child(entry))
        .rev()
        .filter_map(|entry| Some((judged(entry)?, entry)))
        .max_by_key(|(problem, _)| *problem);
    match worst {
        None => ("Healthy", String::new()),
        Some((Problem::Unready, entry)) => ("Progressing", format!("{entry} is not ready")),
        Some((Problem::Failed, entry)) => match find(entry).and_then(|object| object.ending()) {
            Some(Ending::Failed(how)) => ("Degraded", format!("{entry} has failed: {how}")),
            _ => ("Degraded", format!("{entry} has failed")),
        },
        Some((Problem::Missing, entry)) => (
            "Incomplete",
            format!("{entry} is missing: {} creates it", app.command("sync")),
        ),
    }
}

fn problem(object: Option<&Object>) -> Option<Problem> {
    let health = |object: &Object| match object {
        Object::Application(child) => child.overall_health(),
        other => other.health(),
    };
    match object.map(health) {
        None => Some(Problem::Missing),
        Some(Health::Failed) => Some(Problem::Failed),
        Some(Health::Updating | Health::Unavailable) => Some(Problem::Unready),
        Some(Health::Healthy) => None,
    }
}
