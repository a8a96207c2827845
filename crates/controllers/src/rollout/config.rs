//! Starts a rollout when a config map or secret of a workload changes, if the workload asks for it.

use std::collections::BTreeMap;

use skep_api::marks::CONFIG_HASH;
use skep_api::{
    Container, EventType, Kind, Object, ObjectKey, Volume,
    hash::{fnv, word},
    rollout::{CONFIG_VERSIONS, KINDS, ROLL_ON_CONFIG_CHANGE, is_on},
};
use skep_state::{Change, State, StateEvent};

use super::spec::template_mut;
use crate::{Context, Controller, EventNote, Reconciled};

const NAME: &str = "config-rollout-controller";

/// Follows the config maps and secrets of workloads. Its keys are uids of workloads.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ConfigController;

impl Controller for ConfigController {
    fn name(&self) -> &'static str {
        NAME
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        match (event.kind, event.after.as_deref()) {
            (Kind::ConfigMap | Kind::Secret, Some(_)) => followers(state, Some(&event.key.namespace)),
            (kind, Some(workload)) if KINDS.contains(&kind) => Vec::from_iter(follower(workload)),
            _ => Vec::new(),
        }
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        followers(state, None)
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let mut result = Reconciled::default();
        let Some(workload) = ctx.state.by_uid(&key.name) else {
            return result;
        };
        let seen = seen(workload);
        let current = current(ctx.state, workload);
        if seen == current {
            return result;
        }
        let mut wanted = Object::clone(workload);
        let entries: Vec<_> = current
            .iter()
            .map(|(name, version)| format!("{name}={version}"))
            .collect();
        let text = entries.join(",");
        let changed = current
            .iter()
            .filter(|(name, version)| seen.get(*name).is_some_and(|seen| seen != *version));
        let changed: Vec<&str> = changed.map(|(name, _)| name.as_str()).collect();
        if let Some(template) = template_mut(&mut wanted).filter(|_| !changed.is_empty()) {
            template
                .metadata
                .annotations
                .insert(CONFIG_HASH.to_owned(), word(fnv(&[text.as_bytes()]), 10));
            let message = format!("Replacing the pods: {} changed", changed.join(", "));
            result.events.push(EventNote::about(
                workload,
                EventType::Normal,
                NAME,
                "ConfigChanged",
                message,
            ));
        }
        let annotations = &mut wanted.meta_mut().annotations;
        annotations.remove(CONFIG_VERSIONS);
        annotations.extend((!text.is_empty()).then(|| (CONFIG_VERSIONS.to_owned(), text)));
        result.changes.push(Change::update(wanted));
        result
    }
}

fn followers(state: &State, namespace: Option<&str>) -> Vec<ObjectKey> {
    let workloads = KINDS.into_iter().flat_map(|kind| state.objects(kind, namespace));
    workloads.filter_map(|workload| follower(workload)).collect()
}

fn follower(workload: &Object) -> Option<ObjectKey> {
    let meta = workload.meta();
    let follows = is_on(meta, ROLL_ON_CONFIG_CHANGE) || meta.annotations.contains_key(CONFIG_VERSIONS);
    follows.then(|| ObjectKey::cluster(&meta.uid))
}

fn seen(workload: &Object) -> BTreeMap<String, String> {
    let text = workload.meta().annotations.get(CONFIG_VERSIONS);
    let entries = text
        .into_iter()
        .flat_map(|text| text.split(','))
        .filter_map(|entry| entry.split_once('='));
    entries
        .map(|(name, version)| (name.to_owned(), version.to_owned()))
        .collect()
}

/// The versions of the objects that the pods use. A deleted one keeps its last version: new pods could not start without it.
fn current(state: &State, workload: &Object) -> BTreeMap<String, String> {
    let meta = workload.meta();
    let Some((template, _)) = workload
        .pod_template()
        .filter(|_| is_on(meta, ROLL_ON_CONFIG_CHANGE))
    else {
        return BTreeMap::new();
    };
    let seen = seen(workload);
    let variables = template.spec.all_containers().flat_map(Container::config_sources);
    let files = template.spec.volumes.iter().flat_map(Volume::config_sources);
    let entries = variables.chain(files).filter_map(|(kind, name)| {
        let source = state.object(kind, &ObjectKey::new(&meta.namespace, name));
        let name = format!("{}/{name}", kind.singular());
        let version = source
            .map(|source| version(source))
            .or_else(|| seen.get(&name).cloned())?;
        Some((name, version))
    });
    entries.collect()
}

/// Changes with the data, and reveals nothing about a secret's.
fn version(source: &Object) -> String {
    let meta = source.meta();
    word(fnv(&[meta.uid.as_bytes(), &meta.generation.to_le_bytes()]), 8)
}
