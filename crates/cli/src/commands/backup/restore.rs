//! `skep backup restore`: creates the objects of a backup that the cluster lacks, and fills the claims among them. It can be repeated.

use std::{
    collections::{BTreeMap, BTreeSet},
    process::ExitCode,
};

use anyhow::{Context as _, bail, ensure};
use clap::Args;
use futures::TryStreamExt;
use serde_json::{Value, json};
use skep_api::{
    ClaimPhase, Kind, Node, ObjectKey, PersistentVolumeClaim, StorageClass,
    well_known::{FROM_BACKUP, MOVING_FROM, SELECTED_NODE},
};
use skep_backup::{
    Backup, Part, Repository,
    objects::{self, Restored, own_kind},
};
use skep_client::{
    Context, ResourceId, errors, live, reads,
    writes::{self, write_options},
};

use super::Source;
use crate::{
    commands::{version, volume},
    failures::{self, Failures},
    output,
    write_args::{DryRun, Validate},
};

#[derive(Args, Debug)]
pub(super) struct RestoreArgs {
    #[command(flatten)]
    source: Source,
    /// The backup, as `skep backup ls` names it [default: the last good one]
    #[arg(long, value_name = "NAME")]
    backup: Option<String>,
    /// All namespaces and the objects outside them, in place of the one that -n names
    #[arg(short = 'A', long)]
    all_namespaces: bool,
    /// The storage class of the new volumes [default: the one that each had]
    #[arg(long)]
    class: Option<String>,
}

struct Restore<'a> {
    ctx: &'a Context,
    repository: Repository,
    backup: Backup,
    /// The objects by their uid in the backup: their new uid, and whether they lack their owners.
    live: BTreeMap<String, (Value, bool)>,
    created: usize,
    filled: usize,
}

pub(super) async fn run(args: &RestoreArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    ensure!(
        args.all_namespaces != ctx.namespace_is_given(),
        "pass either -n NAMESPACE, or -A for the whole site"
    );
    let (repository, backups) = args.source.open(ctx).await?;
    let cluster = version::info(ctx).await?.cluster_id;
    let backup = choose(backups, args.backup.as_deref(), &cluster)?;
    if backup.label.cluster != cluster {
        ctx.note(format_args!(
            "backup {} is of another cluster, {}",
            backup.label.name, backup.label.cluster
        ));
    }
    let mut restore = Restore {
        ctx,
        repository,
        backup,
        live: BTreeMap::new(),
        created: 0,
        filled: 0,
    };
    let mut plan = objects::plan(
        &restore.saved().await?,
        Some(ctx.namespace()).filter(|_| !args.all_namespaces),
    );
    let name = restore.backup.label.name.clone();
    ensure!(
        !plan.is_empty(),
        "backup {name} has no namespace {}: see `skep backup ls` for older ones",
        ctx.namespace()
    );
    place_claims(ctx, &mut plan, args.class.as_deref()).await?;
    check_classes(ctx, &plan).await?;
    let mut failures = restore.create_all(&plan).await;
    for object in &plan {
        failures.keep(
            restore.add_owners(object).await.map_err(|error| {
                failures::after(format!("cannot add the owners of {}", title(object)), &error)
            }),
        );
    }
    output::write(&format!(
        "backup {name}: {} objects created, {} were there already; {} claims filled{}\n",
        restore.created,
        restore.live.len().saturating_sub(restore.created),
        restore.filled,
        if failures.any() {
            "; NOT COMPLETE: see the errors above"
        } else {
            ""
        }
    ))?;
    Ok(failures.exit_code())
}

/// This cluster's own come first. Among those of several others, the latest may be another site's.
fn choose(mut backups: Vec<Backup>, name: Option<&str>, cluster: &str) -> anyhow::Result<Backup> {
    backups.retain(|backup| name.map_or(backup.is_complete, |name| backup.label.name == name));
    if backups.iter().any(|backup| backup.label.cluster == cluster) {
        backups.retain(|backup| backup.label.cluster == cluster);
    }
    let clusters: BTreeSet<_> = backups.iter().map(|backup| &backup.label.cluster).collect();
    ensure!(
        clusters.len() < 2,
        "the repository has backups of several clusters: pass --backup with one of `skep backup ls`"
    );
    backups.pop().with_context(|| match name {
        Some(name) => format!("there is no backup {name}: see `skep backup ls`"),
        None => "there is no good backup: pass --backup with a partial one of `skep backup ls`".to_owned(),
    })
}

/// Volumes that shared a node do so again, as a pod may need them together. A node of the same name gets its own back.
async fn place_claims(ctx: &Context, plan: &mut [Restored], class: Option<&str>) -> anyhow::Result<()> {
    let mut nodes = live::list_as::<Node>(ctx, "", "").await?;
    nodes.retain(|node| node.serves_volumes() && !node.spec.unschedulable);
    let names = Vec::from_iter(nodes.iter().map(|node| node.metadata.name.as_str()));
    let old: BTreeSet<String> = plan
        .iter()
        .filter_map(|object| object.volume_node.clone())
        .collect();
    ensure!(
        old.is_empty() || !names.is_empty(),
        "no node is ready to take the volumes"
    );
    let places: BTreeMap<&str, &str> = (old.iter().zip(names.iter().cycle()))
        .map(|(old, spare)| {
            (
                old.as_str(),
                if names.contains(&old.as_str()) {
                    old
                } else {
                    *spare
                },
            )
        })
        .collect();
    for Restored {
        document,
        volume_node,
        ..
    } in plan
    {
        if let Some(old) = volume_node {
            document["metadata"]["annotations"][SELECTED_NODE] = places[old.as_str()].into();
            class
                .into_iter()
                .for_each(|class| document["spec"]["storageClassName"] = class.into());
        }
    }
    Ok(())
}

/// Before anything is created: a claim that cannot be provisioned would wait for ever.
async fn check_classes(ctx: &Context, plan: &[Restored]) -> anyhow::Result<()> {
    let present = live::list_as::<StorageClass>(ctx, "", "").await?;
    let claims = plan.iter().filter(|object| object.volume_node.is_some());
    let wanted: BTreeSet<&str> = claims
        .filter_map(|claim| claim.document["spec"]["storageClassName"].as_str())
        .collect();
    for class in wanted {
        let is_it = |object: &Restored| {
            own_kind(&object.document) == "StorageClass" && object.document["metadata"]["name"] == class
        };
        ensure!(
            present.iter().any(|one| one.metadata.name == class) || plan.iter().any(is_it),
            "there is no storage class {class}: create it, or pass --class"
        );
        volume::check_replicable(ctx, class, None)
            .await
            .map_err(|error| failures::after("pass --class, or mend this", &error))?;
    }
    Ok(())
}

impl Restore<'_> {
    /// Reads all saved objects, so that a damaged backup fails before anything is created.
    async fn saved(&self) -> anyhow::Result<Vec<Value>> {
        let file = self
            .repository
            .read(&self.backup, &Part::Objects)?
            .context("the backup has lost its objects")?;
        let text = file.try_concat().await?;
        let documents = serde_json::Deserializer::from_slice(&text).into_iter();
        documents
            .collect::<Result<_, _>>()
            .context("the objects of the backup cannot be read")
    }

    /// An object that is refused is tried again after the others, which it may need.
    async fn create_all(&mut self, plan: &[Restored]) -> Failures {
        let (mut failures, mut refused) = (Failures::default(), Vec::new());
        for object in plan {
            match self.create(object).await {
                Ok(()) => drop(failures.keep(self.fill(object).await)),
                Err(_) => refused.push(object),
            }
        }
        for object in refused {
            if failures
                .keep(
                    self.create(object)
                        .await
                        .map_err(|error| failures::after(format!("cannot create {}", title(object)), &error)),
                )
                .is_some()
            {
                failures.keep(self.fill(object).await);
            }
        }
        failures
    }

    async fn create(&mut self, object: &Restored) -> anyhow::Result<()> {
        let options = write_options(Validate::Strict, DryRun::None);
        let (document, is_new) = match writes::create(self.ctx, object.document.clone(), options).await {
            Ok(written) => (written.object, true),
            // The server may refuse an object for its ports or a quota before it sees that it exists.
            Err(error) => match self.find(object).await {
                Some(found) => (found, false),
                None => return Err(error),
            },
        };
        self.created += usize::from(is_new);
        self.live
            .insert(object.uid.clone(), (document["metadata"]["uid"].clone(), is_new));
        Ok(())
    }

    async fn find(&self, object: &Restored) -> Option<Value> {
        reads::find(self.ctx, &ResourceId::of_document(&object.document)?)
            .await
            .ok()?
    }

    /// Sends the data of a claim that waits for it.
    async fn fill(&mut self, object: &Restored) -> anyhow::Result<()> {
        if own_kind(&object.document) != Kind::PersistentVolumeClaim.as_str() {
            return Ok(());
        }
        let id = ResourceId::of_document(&object.document).context("a claim has no name")?;
        let (key, ctx) = (ObjectKey::new(&id.namespace, &id.name), self.ctx);
        let claim = live::get_as::<PersistentVolumeClaim>(ctx, &id).await?;
        let annotations = &claim.metadata.annotations;
        let waits = annotations.contains_key(FROM_BACKUP) && !annotations.contains_key(MOVING_FROM);
        if object.volume_node.is_none() || !waits {
            if self.backup.claims().any(|saved| saved == key) {
                let why = if object.volume_node.is_some() {
                    "exists already"
                } else {
                    "has a volume that skep did not provision"
                };
                ctx.warn(format_args!("claim {key} {why}: its data is left as it is"));
            }
            return Ok(());
        }
        if claim.status.phase != ClaimPhase::Bound {
            let Some(archive) = self.repository.read(&self.backup, &Part::Claim(key.clone()))? else {
                bail!(
                    "the backup lacks the data of claim {key}, whose pods wait: restore another backup, or see `skep volume lost`"
                );
            };
            ctx.note(format_args!("restoring claim {key}"));
            let sent = volume::upload(ctx, &id, archive.err_into(), &output::counter()).await;
            sent.map_err(|error| {
                failures::after(
                    format!("claim {key} still waits for its data (repeat the command)"),
                    &error,
                )
            })?;
            self.filled += 1;
        }
        volume::finish(ctx, &id).await
    }

    async fn add_owners(&self, object: &Restored) -> anyhow::Result<()> {
        let renewed = object.owners.iter().filter_map(|owner| {
            let mut owner = owner.clone();
            owner["uid"] = self.live.get(owner["uid"].as_str()?)?.0.clone();
            Some(owner)
        });
        let (owners, is_new) = (
            Vec::from_iter(renewed),
            self.live.get(&object.uid).is_some_and(|(_, is_new)| *is_new),
        );
        let Some(id) = ResourceId::of_document(&object.document).filter(|_| is_new && !owners.is_empty())
        else {
            return Ok(());
        };
        match live::merge(
            self.ctx,
            &id,
            "",
            json!({"metadata": {"ownerReferences": owners}}),
        )
        .await
        {
            Err(error) if !errors::is_not_found(&error) => Err(error),
            _ => Ok(()),
        }
    }
}

fn title(object: &Restored) -> String {
    let (document, meta) = (&object.document, &object.document["metadata"]);
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    format!(
        "{} {}",
        text(&document["kind"]),
        ObjectKey::new(text(&meta["namespace"]), text(&meta["name"]))
    )
}
