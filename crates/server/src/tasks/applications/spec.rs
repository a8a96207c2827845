//! Builds the spec for a pull's process from the state, and the hashes by which a change of it is noticed.

use std::path::PathBuf;

use serde::Serialize;
use skep_access::User;
use skep_admission::grants::{self, Grants, Setting};
use skep_api::{
    Application, ApplicationRelease, ApplicationSource, Kind, Object, ObjectKey, Resource, Secret,
};
use skep_deploy_pull_plan::PullSpec;
use skep_image_registry::Digest;
use skep_state::State;

use crate::{replica::Replica, write::privileges::is_administrator};

/// The fields of a source that [`settings`] hashes itself, or that have no effect on a release's content.
const NOT_FOR_RENDERING: [&str; 25] = [
    "git",
    "oci",
    "snapshot",
    "bundle",
    "channel",
    "site",
    "folder",
    "server",
    "path",
    "keys",
    "secretName",
    "valuesSecretName",
    "valuesFiles",
    "serviceAccountName",
    "dependsOn",
    "interval",
    "timeout",
    "window",
    "suspend",
    "mendDrift",
    "rollbackOnFailure",
    "upgradeSkep",
    "keepDropped",
    "deleteClaims",
    "deleteDefinitions",
];

/// The spec without its work.
pub(super) fn of(
    replica: &Replica,
    app: &Application,
    source: &ApplicationSource,
) -> Result<PullSpec, String> {
    let state = &replica.view();
    let meta = &app.metadata;
    let account = &source.service_account_name;
    if state
        .object(Kind::ServiceAccount, &ObjectKey::new(&meta.namespace, account))
        .is_none()
    {
        return Err(format!(
            "spec.source.serviceAccountName: there is no ServiceAccount {account} in {}",
            meta.namespace
        ));
    }
    let mut spec = PullSpec {
        namespace: meta.namespace.clone(),
        name: meta.name.clone(),
        source: source.clone(),
        has_refused: !source.site.is_empty() && !rejection(app).is_empty(),
        directory: directory(app, source),
        allowed_sources: allowed_sources(state, &ObjectKey::new(&meta.namespace, account)),
        ..PullSpec::default()
    };
    spec.resolve(&|kind, name| reference(state, kind, &ObjectKey::new(&meta.namespace, name)))
        .map_err(|error| error.to_string())?;
    Ok(spec)
}

/// For the processes of an application. Their user differs for a folder.
pub(super) fn directory(app: &Application, source: &ApplicationSource) -> PathBuf {
    let kind = if source.folder.is_empty() {
        "pull"
    } else {
        "folder"
    };
    crate::client_process::scratch_root().join(format!("skep-{kind}-{}", app.metadata.uid))
}

/// An object that a source may name: none of the cluster's own keys.
pub(super) fn reference<'a>(state: &'a State, kind: Kind, key: &ObjectKey) -> Option<&'a Object> {
    let object = state.object(kind, key)?.as_ref();
    Some(object).filter(|object| !Secret::from_object(object).is_some_and(crate::join::is_own))
}

/// The files of a source may name the locations that its account could name in an Application.
fn allowed_sources(state: &State, account: &ObjectKey) -> Vec<String> {
    if is_administrator(state, &User::of_service_account(account), Kind::Application) {
        return vec![grants::ALL.to_owned()];
    }
    let granted = Grants::of(state, &account.namespace).entries(Setting::Sources);
    granted.map(str::to_owned).collect()
}

/// Why the last revision of a site does not run; empty if it does.
pub(super) fn rejection(app: &Application) -> &str {
    match &app.status.source {
        Some(pulled) if pulled.failure.is_empty() && is_rolled_back(app, &pulled.revision) => {
            "somebody at the site has rolled it back"
        }
        Some(pulled) => &pulled.failure,
        None => "",
    }
}

/// True if the bundle `NAME@ID` has had a release, and the deployed one is of another bundle.
fn is_rolled_back(app: &Application, revision: &str) -> bool {
    let id = revision
        .rsplit('@')
        .next()
        .and_then(|hex| Digest::from_hex(hex).ok());
    let is_of_revision =
        |release: &ApplicationRelease| id.is_some_and(|id| release.is_of_bundle(&id.short()));
    app.spec.releases.iter().any(is_of_revision)
        && app
            .spec
            .deployed()
            .is_some_and(|deployed| deployed.is_rollback() && !is_of_revision(deployed))
}

/// `ORIGIN-REST`: hashes of where revisions come from, and of what else decides on a release.
pub(super) fn settings(spec: &PullSpec) -> String {
    let source = &spec.source;
    let pruning = (
        source.keep_dropped,
        source.delete_claims,
        source.delete_definitions,
    );
    let rest = (
        &source.values_files,
        &spec.values,
        &source.keys,
        &source.service_account_name,
        pruning,
    );
    let upgrade = if source.upgrade_skep { "-upgrade" } else { "" };
    format!(
        "{}-{}{}{upgrade}",
        hash(&(source.location(), &source.git, &source.path)),
        hash(&rest),
        rendering(spec)
    )
}

/// Empty without settings of format 21, so that the upgrade to it installs nothing again.
fn rendering(spec: &PullSpec) -> String {
    let source = serde_json::json!(spec.source);
    let fields = source.as_object().into_iter().flatten();
    let fields = Vec::from_iter(fields.filter(|(name, _)| !NOT_FOR_RENDERING.contains(&name.as_str())));
    if fields.is_empty() {
        return String::new();
    }
    hash(&(fields, &spec.values_from, &spec.variables, &spec.age_keys))
}

pub(super) fn hash(value: &impl Serialize) -> String {
    let json = serde_json::to_vec(value).expect("all keys are strings");
    skep_image_registry::digest_of(&json).hex()[..32].to_owned()
}
