//! Initial objects of a cluster.

use skep_api::{Kind, Namespace, NamespaceSpec, ObjectKey, ObjectMeta, default::NAMESPACE_FINALIZER};
use skep_controllers::{
    DEFAULTS_ANNOTATION, SYSTEM_NAMESPACE, defaults_version, missing_default_account, missing_defaults,
};
use skep_state::{Change, Refusal, State};

use super::{format, pod_api};
use crate::{
    clock::now,
    failure::Failure,
    join,
    membership::Membership,
    replica::Replica,
    stamp::{stamp, stamp_new},
    write::{NAMESPACE_LABEL, SYSTEM_NAMESPACES},
};

/// Creates missing initial objects: namespaces, and the defaults that the state's format allows. A single server also raises the state
/// to the newest format at once.
pub(crate) async fn bootstrap(membership: &Membership) -> Result<(), Failure> {
    if membership.replica.store.members().await.len() <= 1 {
        format::raise(membership).await?;
    }
    create_missing(&membership.replica).await?;
    if membership.identity.is_none() {
        join::found_single(membership).await?;
    }
    pod_api::publish(&membership.replica).await
}

async fn create_missing(replica: &Replica) -> Result<(), Failure> {
    let changes = missing(&replica.read(false).await?);
    if changes.is_empty() {
        return Ok(());
    }
    let refusals = replica
        .propose("", changes)
        .await?
        .into_iter()
        .filter_map(Result::err);
    match refusals
        .into_iter()
        .find(|refusal| !matches!(refusal, Refusal::AlreadyExists { .. } | Refusal::Conflict { .. }))
    {
        Some(refusal) => Err(refusal.into()),
        None => Ok(()),
    }
}

fn missing(state: &State) -> Vec<Change> {
    let absent = |name: &&str| {
        state
            .object(Kind::Namespace, &ObjectKey::cluster(*name))
            .is_none()
    };
    let names = &SYSTEM_NAMESPACES[..if state.format() >= 8 {
        SYSTEM_NAMESPACES.len()
    } else {
        2
    }];
    let namespaces = names.iter().copied().filter(absent);
    let namespaces = namespaces.map(|name| namespace(name, defaults_version(state)));
    let mut changes: Vec<Change> = namespaces.map(Change::create).collect();
    changes.extend(missing_defaults(state));
    let accounts = names
        .iter()
        .filter_map(|name| missing_default_account(state, name));
    changes.extend(accounts.map(Change::create));
    changes.extend(skep_access::default_role_changes(state));
    changes.extend(mark_installed(state));
    stamp_new(&mut changes, now());
    changes
}

/// Records that the defaults are installed, so that deleted ones are not created again.
fn mark_installed(state: &State) -> Option<Change> {
    let mut namespace = state
        .get::<Namespace>(&ObjectKey::cluster(SYSTEM_NAMESPACE))?
        .clone();
    let annotations = &mut namespace.metadata.annotations;
    let version = defaults_version(state);
    let known = annotations
        .get(DEFAULTS_ANNOTATION)
        .and_then(|text| text.parse::<u32>().ok());
    // An older server must not lower the version.
    if known.is_some_and(|known| known >= version) {
        return None;
    }
    annotations.insert(DEFAULTS_ANNOTATION.to_owned(), version.to_string());
    Some(Change::update(namespace))
}

fn namespace(name: &str, defaults_version: u32) -> Namespace {
    let mut metadata = ObjectMeta {
        name: name.to_owned(),
        ..ObjectMeta::default()
    };
    metadata
        .labels
        .insert(NAMESPACE_LABEL.to_owned(), name.to_owned());
    if name == SYSTEM_NAMESPACE {
        metadata
            .annotations
            .insert(DEFAULTS_ANNOTATION.to_owned(), defaults_version.to_string());
    }
    stamp(&mut metadata, now());
    let spec = NamespaceSpec {
        finalizers: vec![NAMESPACE_FINALIZER.to_owned()],
    };
    Namespace {
        metadata,
        spec,
        ..Namespace::default()
    }
}
