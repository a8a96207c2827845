//! Builds the spec for a pull's process from the state, and the hashes by which a change of it is noticed.

use std::collections::BTreeMap;

use serde::Serialize;
use skep_api::{
    Application, ApplicationRelease, ApplicationSource, Condition, Kind, Node, ObjectKey, Secret,
};
use skep_deploy_pull_plan::{PullSpec, Reason, SiteReport};
use skep_image_registry::Digest;
use skep_state::State;

use crate::replica::Replica;

/// The spec without its work.
pub(super) fn of(
    replica: &Replica,
    app: &Application,
    source: &ApplicationSource,
) -> Result<PullSpec, String> {
    let state = &replica.view();
    let meta = &app.metadata;
    let texts = |field: &str, name: &str| -> Result<Option<BTreeMap<String, String>>, String> {
        if name.is_empty() {
            return Ok(None);
        }
        let secret = state.get::<Secret>(&ObjectKey::new(&meta.namespace, name));
        let secret = secret.filter(|secret| !crate::join::is_own(secret));
        let secret = secret.ok_or_else(|| {
            format!(
                "spec.source.{field}: there is no Secret {name} in {}",
                meta.namespace
            )
        })?;
        let text = |key: &String| {
            let text =
                skep_api::yaml::decode(&secret.bytes(key).unwrap_or_default()).map(|text| text.to_string());
            Ok((
                key.clone(),
                text.map_err(|problem| format!("the key {key} of the Secret {name}: {problem}"))?,
            ))
        };
        secret.data.keys().map(text).collect::<Result<_, _>>().map(Some)
    };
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
    let mut credentials = texts("secretName", &source.secret_name)?.unwrap_or_default();
    credentials.remove("webhook");
    let kind = if source.folder.is_empty() {
        "pull"
    } else {
        "folder"
    };
    let directory = crate::client_process::scratch_root().join(format!("skep-{kind}-{}", meta.uid));
    Ok(PullSpec {
        namespace: meta.namespace.clone(),
        name: meta.name.clone(),
        source: source.clone(),
        credentials,
        values: texts("valuesSecretName", &source.values_secret_name)?,
        report: (!source.site.is_empty()).then(|| report(state, replica.store.cluster_id(), app)),
        directory,
        work: None,
    })
}

/// A site's state for its channel. `Unreachable` is omitted: it is stale on delivery.
fn report(state: &State, cluster: &str, app: &Application) -> SiteReport {
    let pulled = app.status.source.clone().unwrap_or_default();
    let health = app.health();
    let synced = Condition::find(&app.status.conditions, Application::SYNCED);
    let omitted = [Reason::Synced, Reason::Absent, Reason::Unreachable];
    let problem = synced.filter(|synced| !omitted.iter().any(|reason| reason.is_in(synced)));
    let is_undone = pulled.failure.is_empty() && is_rolled_back(app, &pulled.revision);
    let rejection = if is_undone {
        "somebody at the site has rolled it back".to_owned()
    } else {
        pulled.failure
    };
    SiteReport {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        cluster: cluster.to_owned(),
        revision: pulled.revision,
        rejection,
        health: String::from_iter(health.map(|health| &*health.reason)),
        problem: String::from_iter(
            problem
                .or(health.filter(|health| health.reason != "Empty"))
                .map(|one| &*one.message),
        ),
        nodes: state.count(Kind::Node),
        ready_nodes: state.list::<Node>(None).filter(|node| node.is_ready()).count(),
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
        "{}-{}{upgrade}",
        hash(&(source.location(), &source.git, &source.path)),
        hash(&rest)
    )
}

pub(super) fn hash(value: &impl Serialize) -> String {
    let json = serde_json::to_vec(value).expect("all keys are strings");
    skep_image_registry::digest_of(&json).hex()[..32].to_owned()
}
