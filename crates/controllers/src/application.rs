//! Judges the health of applications from their last release and their objects.

use skep_api::{
    Application, ApplicationObject, Condition, ConditionStatus, Kind, Object, ObjectKey, ReleasePhase,
    Resource, health::Health, stack::Ending,
};
use skep_state::{State, StateEvent};

use crate::{Context, Controller, Reconciled, pods::status_change};

/// Sets the condition `Ready`. Its keys are those of applications.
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
        let problems = [&event.before, &event.after].map(|object| problem(object.as_deref()));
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
        let (reason, message) = health(ctx.state, app);
        let holds = if reason == "Healthy" {
            ConditionStatus::True
        } else {
            ConditionStatus::False
        };
        let condition = Condition {
            last_transition_time: Some(ctx.now.whole_secs()),
            observed_generation: app.metadata.generation,
            ..Condition::new(Application::READY, holds, reason, message)
        };
        let mut status = app.status.clone();
        status.observed_generation = app.metadata.generation;
        Condition::set(&mut status.conditions, condition);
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

/// The reason and the message of the condition.
fn health(state: &State, app: &Application) -> (&'static str, String) {
    let Some(release) = app.spec.releases.last() else {
        return ("Empty", "it has no release".to_owned());
    };
    let number = release.number;
    match release.phase {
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
    match object.map(Object::health) {
        None => Some(Problem::Missing),
        Some(Health::Failed) => Some(Problem::Failed),
        Some(Health::Updating | Health::Unavailable) => Some(Problem::Unready),
        Some(Health::Healthy) => None,
    }
}
