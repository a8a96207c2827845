//! [`Wakes`]: the changes that concern an application with a source.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex},
};

use skep_api::{
    Application, ApplicationSource, Condition, Kind, Object, ObjectKey, ReleasePhase, Resource,
    health::{Health, Rule},
    rollout,
};
use skep_deploy_pull_plan::Reason;
use skep_state::{State, StateEvent};
use skep_sys::Locked;

use crate::tasks::queue::WakeFilter;

/// The applications of which somebody has changed an object since their last run.
pub(super) type Touched = Arc<Mutex<BTreeSet<ObjectKey>>>;

pub(in crate::tasks) struct Wakes {
    pub(super) server: Option<String>,
    pub(super) touched: Touched,
}

impl Wakes {
    fn own<'a>(&self, state: &'a State) -> impl Iterator<Item = (&'a Application, &'a ApplicationSource)> {
        let all = state.list::<Application>(None);
        all.filter_map(|app| {
            Some((
                app,
                app.spec
                    .source
                    .as_ref()
                    .filter(|source| is_for(source, self.server.as_deref()))?,
            ))
        })
    }
}

impl WakeFilter for Wakes {
    type Key = (Kind, ObjectKey);

    fn all(&self, state: &State) -> Vec<Self::Key> {
        let keys = Vec::from_iter(self.own(state).map(|(app, _)| app.key()));
        self.touched.locked().extend(keys.iter().cloned());
        keys.into_iter().map(|key| (Kind::Application, key)).collect()
    }

    fn woken_by(&self, state: &State, event: &StateEvent) -> Vec<Self::Key> {
        let kind = event.kind;
        let key = &*event.key;
        let mut woken = Vec::new();
        let [before, after] =
            [&event.before, &event.after].map(|object| Application::from_object(object.as_deref()?));
        let is_pruning_due = |app: Option<&Application>| app.is_some_and(Application::is_pruning_due);
        if (settings(before), urgent_report(before)) != (settings(after), urgent_report(after))
            || is_pruning_due(after) && !is_pruning_due(before)
        {
            woken.push(key.clone());
        }
        // A dependency that has not polled this revision yet does so now.
        if let Some(app) = after.filter(|_| awaited(after).is_some() && awaited(after) != awaited(before)) {
            woken.extend(app.dependencies());
        }
        // Controllers and agents write no spec of a client's object, apart from autoscalers.
        let is_edit = event.author.is_some() && kind != Kind::Event || event.after.is_none();
        let is_reference = matches!(kind, Kind::Secret | Kind::ConfigMap | Kind::ServiceAccount);
        let has_progressed = progress(before) != progress(after) || has_settled(event);
        if is_edit || is_reference || has_progressed {
            let identity = (
                key.namespace.as_str(),
                kind.as_str(),
                key.name.as_str(),
                kind.group(),
            );
            for (app, source) in self.own(state) {
                let is_listed = app.spec.position(identity).is_ok();
                let is_self = kind == Kind::Application && app.key() == *key;
                let is_touched = is_edit
                    && (is_self || is_listed && !is_of_record(before, after))
                    && !is_of_status(event)
                    && !is_by_pull(event, app, source);
                if is_touched {
                    self.touched.locked().insert(app.key());
                }
                let is_named = is_reference
                    && app.metadata.namespace == key.namespace
                    && source
                        .references()
                        .any(|named| named == (kind, key.name.as_str()));
                let is_awaited = has_progressed
                    && !is_self
                    && (is_listed && is_in_waves(app) && after.is_none_or(Application::is_ready)
                        || kind == Kind::Application && app.dependencies().any(|other| other == *key));
                woken.extend((is_touched || is_named || is_awaited).then(|| app.key()));
            }
        }
        woken.into_iter().map(|key| (Kind::Application, key)).collect()
    }
}

/// `server` is `None` for the only server, which has no name, and empty for the leader of several.
pub(super) fn is_for(source: &ApplicationSource, server: Option<&str>) -> bool {
    server.is_none_or(|server| source.server == server)
}

/// The source and the requests of an application that has one.
fn settings(app: Option<&Application>) -> Option<(&ApplicationSource, [Option<&String>; 3])> {
    let app = app?;
    let requests = [
        ApplicationSource::CHECK,
        ApplicationSource::SYNC,
        Application::DROPPED_BY,
    ]
    .map(|key| app.metadata.annotations.get(key));
    Some((app.spec.source.as_ref()?, requests))
}

/// The parts of a site's report that are sent at once: its revision, and a health that decides on a wave. Other parts would make a
/// failing pull retry without backoff.
fn urgent_report(app: Option<&Application>) -> Option<(&str, Option<&str>)> {
    let app = app.filter(|app| {
        app.spec
            .source
            .as_ref()
            .is_some_and(|source| !source.site.is_empty())
    })?;
    let health = app.health().map(|health| health.reason.as_str());
    Some((
        &app.status.source.as_ref()?.revision,
        health.filter(|reason| matches!(*reason, "Healthy" | "Degraded")),
    ))
}

/// The message of an application that waits for a dependency.
fn awaited(app: Option<&Application>) -> Option<&str> {
    let synced = Condition::find(&app?.status.conditions, Application::SYNCED)?;
    Reason::DependencyNotReady
        .is_in(synced)
        .then_some(synced.message.as_str())
}

/// The state of an application that its parent and its dependents wait for.
fn progress(app: Option<&Application>) -> Option<([bool; 3], Option<&String>, Vec<ObjectKey>)> {
    let app = app?;
    let revision = app.status.source.as_ref().map(|status| &status.revision);
    Some((
        [
            app.is_ready(),
            app.overall_health() == Health::Healthy,
            app.is_dropped(),
        ],
        revision,
        app.dependencies().collect(),
    ))
}

/// True if the rollout of a workload has just ended, or has failed.
fn has_settled(event: &StateEvent) -> bool {
    if !rollout::KINDS.contains(&event.kind) {
        return false;
    }
    let [before, after] = [&event.before, &event.after].map(|object| {
        let object = object.as_deref()?;
        let is_complete = object.progress()?.is_complete(Rule::Kubectl);
        Some((
            object.health(),
            is_complete,
            object.rollout().map(|rollout| rollout.phase),
        ))
    });
    before != after && matches!(after, Some((Health::Healthy | Health::Failed, ..)))
}

fn is_in_waves(app: &Application) -> bool {
    let last = app.spec.releases.last();
    app.metadata.annotations.contains_key(Application::SYNC_PROGRESS)
        && last.is_some_and(|last| last.phase == ReleasePhase::Pending)
}

fn is_by_pull(event: &StateEvent, app: &Application, source: &ApplicationSource) -> bool {
    let account = format!(
        "system:serviceaccount:{}:{}",
        app.metadata.namespace, source.service_account_name
    );
    event.author.as_ref().is_some_and(|author| author.user == account)
}

/// True if an installation has only written an application's record, which is no drift for its parent.
fn is_of_record(before: Option<&Application>, after: Option<&Application>) -> bool {
    before.zip(after).is_some_and(|(before, after)| {
        before.spec.source == after.spec.source && before.spec.history_limit == after.spec.history_limit
    })
}

/// True if an operator has only written a status.
fn is_of_status(event: &StateEvent) -> bool {
    let (Some(before), Some(after)) = (&event.before, &event.after) else {
        return false;
    };
    let essence = |object: &Object| {
        let mut document = object.to_value();
        for pointer in ["/status", "/metadata/resourceVersion", "/metadata/managedFields"] {
            document.pointer_mut(pointer).map(serde_json::Value::take);
        }
        document.as_object_mut().map(|fields| fields.remove("status"));
        document
    };
    before.meta().generation == after.meta().generation
        && (event.kind == Kind::Application || essence(before) == essence(after))
}
