//! [`Wakes`]: the changes that concern an application with a source.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex},
};

use skep_api::{Application, ApplicationSource, Kind, Object, ObjectKey, Resource};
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
        // Controllers and agents write no spec of a client's object, apart from autoscalers.
        if event.author.is_some() && kind != Kind::Event || event.after.is_none() {
            let identity = (
                key.namespace.as_str(),
                kind.as_str(),
                key.name.as_str(),
                kind.group(),
            );
            for (app, source) in self.own(state) {
                let account = || {
                    format!(
                        "system:serviceaccount:{}:{}",
                        app.metadata.namespace, source.service_account_name
                    )
                };
                let is_touched = (app.spec.position(identity).is_ok()
                    || kind == Kind::Application && app.key() == *key)
                    && !is_of_status(event)
                    && event
                        .author
                        .as_ref()
                        .is_none_or(|author| author.user != account());
                if is_touched {
                    self.touched.locked().insert(app.key());
                }
                let is_named = match kind {
                    Kind::Secret => [&source.secret_name, &source.values_secret_name].contains(&&key.name),
                    Kind::ServiceAccount => source.service_account_name == key.name,
                    _ => false,
                };
                woken.extend(
                    (is_touched || is_named && app.metadata.namespace == key.namespace).then(|| app.key()),
                );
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
fn settings(app: Option<&Application>) -> Option<(&ApplicationSource, [Option<&String>; 2])> {
    let app = app?;
    let requests =
        [ApplicationSource::CHECK, ApplicationSource::SYNC].map(|key| app.metadata.annotations.get(key));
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
