//! The changes that Helm takes from its own records: it applies, runs and deletes whatever the Secret of a revision names.

use serde_json::{Value, json};
use skep_api::{Application, ApplicationSpec, Kind};
use skep_client::{Context, Header, ResourceId, errors::if_permitted, live, reads};
use skep_volume_backup::objects::{AUTHOR, UNKNOWN_AUTHOR};

use super::{Action, Audit, Consent, Intent, RecordRef, Verdict, is_listed};
use crate::chart::{records, revision::Revision};

const UNREADABLE: &str = "it is not as Helm writes it, and cannot be checked";
const TEMPLATES: &str = "its values have templates, which could read all that you may";

/// A command of Helm that acts on the records of a release.
#[derive(Clone, Copy, Debug)]
pub enum HelmVerb<'a> {
    /// Deletes the objects that the new revision lacks.
    Upgrade,
    /// The part of an upgrade that takes the values of the last revision.
    ReuseValues {
        /// The objects of the new revision that depend on them.
        objects: &'a [Value],
        /// True if it also takes the defaults of that revision's chart.
        with_defaults: bool,
    },
    /// To this revision, or to the previous one.
    Rollback(Option<u32>),
    /// Runs the hooks of the last revision.
    Test,
    /// Also runs its hooks.
    Uninstall,
}

/// Stops a command of Helm that would go beyond the rights of those who have written the release's records.
/// Returns false if one of them may do less than the user.
///
/// # Errors
/// If the user does not consent.
pub async fn check_helm(
    ctx: &Context,
    (namespace, release): (&str, &str),
    verb: HelmVerb<'_>,
    consent: Consent,
    dry_run: bool,
) -> anyhow::Result<bool> {
    let chart = format!("{namespace}/{release}");
    let apps = if_permitted(crate::app::visible(ctx, namespace).await)?.unwrap_or_default();
    let has_chart = |app: &Application| app.spec.charts.contains(&chart);
    let owner = apps.into_iter().find(has_chart).unwrap_or_default();
    let mut audit = Audit::new(ctx, consent);
    let is_trusted = audit_helm(&mut audit, (namespace, release), verb, &owner.spec).await?;
    audit.conclude(dry_run).map(|_| is_trusted)
}

/// Helm copies a revision in a rollback. The copy of somebody else's must not count as the user's own.
///
/// # Errors
/// If the server refuses.
pub async fn disown_last_revision(ctx: &Context, namespace: &str, release: &str) -> anyhow::Result<()> {
    let number = |secret: &&Value| Header::of(secret).label("version")?.parse::<u32>().ok();
    let secrets = records(ctx, namespace, release).await?;
    if let Some(id) = secrets
        .iter()
        .max_by_key(number)
        .and_then(ResourceId::of_document)
    {
        let patch = json!({ "metadata": { "annotations": { AUTHOR: UNKNOWN_AUTHOR } } });
        live::merge(ctx, &id, "", patch).await?;
    }
    Ok(())
}

/// As [`check_helm`]. The objects in `listed` may be deleted: admission has checked who has listed them.
pub(crate) async fn audit_helm(
    audit: &mut Audit<'_>,
    (namespace, release): (&str, &str),
    verb: HelmVerb<'_>,
    listed: &ApplicationSpec,
) -> anyhow::Result<bool> {
    let ctx = audit.ctx;
    let secrets = records(ctx, namespace, release).await?;
    // Helm goes by the numbers inside the records, and by the labels for the deployed one.
    let read = Vec::from_iter(secrets.iter().map(|secret| (secret, Revision::of(secret).ok())));
    let number = |revision: &Option<Revision>| revision.as_ref().map(|one| one.number);
    let last = read.iter().filter_map(|(_, revision)| number(revision)).max();
    let mut current = read;
    current.retain(|(secret, revision)| {
        revision.is_none()
            || number(revision) == last
            || Header::of(secret).label("status") == Some("deployed")
    });
    let mut steps = Vec::new();
    for (secret, revision) in &current {
        let changes = match (revision.as_ref().filter(|one| one.is_plain), verb) {
            (None, _) => Err(UNREADABLE),
            (Some(one), HelmVerb::ReuseValues { with_defaults, .. })
                if one.has_templates_in_values || with_defaults && one.has_templates_in_defaults =>
            {
                Err(TEMPLATES)
            }
            (Some(one), _) => Ok(of_current(one, verb, (namespace, release), listed)),
        };
        steps.push((RecordRef::of_secret(secret), changes));
    }
    if let HelmVerb::Rollback(wanted) = verb {
        let wanted = wanted.map_or(i64::from(last.unwrap_or(0)) - 1, i64::from);
        let id = ResourceId::new(
            Kind::Secret,
            namespace,
            format!("sh.helm.release.v1.{release}.v{wanted}"),
        );
        if let Some(secret) = reads::find(ctx, &id).await? {
            let present = Vec::from_iter(current.iter().filter_map(|(_, revision)| revision.as_ref()));
            let target = Revision::of(&secret).ok().filter(|one| one.is_plain);
            let changes = target.map(|target| of_target(&target, &present, (namespace, release), listed));
            steps.push((RecordRef::of_secret(&secret), changes.ok_or(UNREADABLE)));
        }
    }
    let mut is_trusted = true;
    for (record, changes) in steps {
        let records = [record];
        let verdict = Verdict::of(ctx, &records, &[]).await?;
        is_trusted &= verdict.is_trusted();
        match changes {
            _ if verdict.is_trusted() => {}
            Ok(changes) => audit.check(&records, &changes).await?,
            Err(why) => {
                let change = format!("act on secret/{} in {namespace}", records[0].name);
                audit.object(&verdict, change, why);
            }
        }
    }
    Ok(is_trusted)
}

/// The object with the metadata by which Helm knows it as a release's.
pub(crate) fn with_ownership(object: &Value, namespace: &str, release: &str) -> Value {
    let ownership = json!({ "metadata": {
        "labels": { "app.kubernetes.io/managed-by": "Helm" },
        "annotations": { "meta.helm.sh/release-name": release, "meta.helm.sh/release-namespace": namespace },
    }});
    skep_api::merge::merge_patch(object, &ownership)
}

/// The changes that a verb takes from the revision that it starts from.
fn of_current(
    revision: &Revision,
    verb: HelmVerb<'_>,
    (namespace, release): (&str, &str),
    listed: &ApplicationSpec,
) -> Vec<Intent> {
    let unlisted = revision
        .objects
        .iter()
        .filter(|object| !is_listed(object, namespace, listed));
    let deletions = unlisted.map(|object| Intent::new(Action::Delete, object.clone(), namespace));
    match verb {
        HelmVerb::ReuseValues { objects, .. } => {
            let owned = objects
                .iter()
                .map(|object| with_ownership(object, namespace, release));
            let writes = owned.map(|object| Intent::write(object, namespace, listed));
            writes.collect()
        }
        HelmVerb::Upgrade | HelmVerb::Rollback(_) => deletions.collect(),
        HelmVerb::Test => hooks(revision, "test", namespace),
        HelmVerb::Uninstall => deletions.chain(hooks(revision, "-delete", namespace)).collect(),
    }
}

/// The changes that a rollback takes from the revision that it goes to. Its author also decides which objects go.
fn of_target(
    target: &Revision,
    present: &[&Revision],
    (namespace, release): (&str, &str),
    listed: &ApplicationSpec,
) -> Vec<Intent> {
    let write = |object: &Value| {
        let owned = with_ownership(object, namespace, release);
        // Helm also removes the fields that only the present revision states.
        if present.iter().all(|revision| revision.objects.contains(object)) {
            Intent::write(owned, namespace, listed)
        } else {
            Intent::new(Action::Apply, owned, namespace)
        }
    };
    let identity = |object: &Value| {
        let header = Header::of(object);
        let stated = Some(header.namespace()).filter(|stated| !stated.is_empty());
        [
            header.api_version(),
            header.kind(),
            stated.unwrap_or(namespace),
            header.name(),
        ]
        .map(str::to_owned)
    };
    let staying = Vec::from_iter(target.objects.iter().map(identity));
    let going = present.iter().flat_map(|revision| &revision.objects);
    let going = going.filter(|object| !staying.contains(&identity(object)));
    let deletions = going.map(|object| Intent::new(Action::Delete, object.clone(), namespace));
    let writes = target.objects.iter().map(write);
    writes
        .chain(deletions)
        .chain(hooks(target, "-rollback", namespace))
        .collect()
}

/// Helm deletes a hook's object, and creates it anew.
fn hooks(revision: &Revision, event: &str, namespace: &str) -> Vec<Intent> {
    let due = revision
        .hooks
        .iter()
        .filter(|hook| hook.events.iter().any(|own| own.contains(event)));
    let objects = due.flat_map(|hook| &hook.objects);
    objects
        .flat_map(|object| {
            [Action::Delete, Action::Apply].map(|action| Intent::new(action, object.clone(), namespace))
        })
        .collect()
}
