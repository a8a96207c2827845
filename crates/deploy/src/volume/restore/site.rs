//! The parts of a backup beside objects and data: the keys of SealedSecrets, the CA for Services, the labels of nodes, and images.

use std::{
    collections::BTreeSet,
    fs::File,
    io::{Seek, Write},
    pin::pin,
};

use anyhow::Context as _;
use futures::TryStreamExt;
use serde_json::{Value, json};
use skep_api::{Application, ApplicationSource, Certificate, Image, ImageSpec, Kind};
use skep_client::{Header, ResourceId, errors, live, reads, writes::request_id};
use skep_grpc::sealing_keys_client::SealingKeysClient;
use skep_image_registry::{Archive, CopyOptions, Progress, Reference, scratch};
use skep_image_transfer::Cluster;
use skep_proto::PrivateSealingKeys;
use skep_volume_backup::{Backup, Part, Repository, objects::own_kind};

use super::{Restore, RestoreCounts};
use crate::lost_images::has_lost_images;

/// Before the objects, which need all of these.
pub(super) async fn restore(restore: Restore<'_>, saved: &[Value], counts: &mut RestoreCounts) {
    let Restore { ctx, options, .. } = restore;
    let mut keep = |what: &str, result: anyhow::Result<()>| {
        counts.keep(
            ctx,
            result.map_err(|error| errors::after(format!("cannot restore {what}"), &error)),
        );
    };
    if options.namespace.is_none() {
        keep("the sealing keys", sealing_keys(restore).await);
        keep("the CA for Services", services_ca(restore, saved).await);
        keep("the labels of nodes", node_labels(restore, saved).await);
    }
    if options.only.is_none() {
        keep("the images", images(restore, saved).await);
    }
}

/// Has the applications that pull bundles install theirs again, if the backup has left the cluster without its images. After the
/// data: a release may run hooks.
pub(super) async fn fetch_lost_images(restore: Restore<'_>) -> anyhow::Result<()> {
    let ctx = restore.ctx;
    let namespace = restore.options.namespace.as_deref().unwrap_or_default();
    let mut apps =
        errors::if_permitted(live::list_as::<Application>(ctx, namespace, "").await)?.unwrap_or_default();
    apps.retain(|app| {
        app.spec
            .source
            .as_ref()
            .is_some_and(|source| source.has_bundles() && !source.suspend)
    });
    if apps.is_empty() || !has_lost_images(ctx).await {
        return Ok(());
    }
    for app in apps {
        let id = ResourceId::new(Kind::Application, &app.metadata.namespace, &app.metadata.name);
        live::merge(
            ctx,
            &id,
            "",
            json!({"metadata": {"annotations": {ApplicationSource::SYNC: request_id()}}}),
        )
        .await?;
        ctx.note(format_args!(
            "{id} fetches its bundle again, for the images that no node has"
        ));
    }
    Ok(())
}

/// Copies a file of a backup into an empty file, and rewinds that.
///
/// # Errors
/// If the backup lacks it or is damaged, or the disk is full.
pub async fn download(
    repository: &Repository,
    backup: &Backup,
    part: &Part,
    mut file: &File,
) -> anyhow::Result<()> {
    let mut content = pin!(
        repository
            .read(backup, part)?
            .context("the backup has lost a file")?
    );
    while let Some(chunk) = content.try_next().await? {
        file.write_all(&chunk).map_err(|error| scratch::error(&error))?;
    }
    Ok(file.rewind()?)
}

async fn sealing_keys(restore: Restore<'_>) -> anyhow::Result<()> {
    let pem = restore.options.sealing_keys.clone();
    if !pem.is_empty() {
        SealingKeysClient::new(restore.ctx.connection().await?)
            .import(PrivateSealingKeys { pem })
            .await?;
    }
    Ok(())
}

/// A new cluster has made a CA of its own, which gives way as long as it has issued nothing.
async fn services_ca(restore: Restore<'_>, saved: &[Value]) -> anyhow::Result<()> {
    let ctx = restore.ctx;
    let id = ResourceId::new(Kind::Secret, "kube-system", skep_api::well_known::SERVICES_CA);
    let old = saved
        .iter()
        .find(|object| own_kind(object) == "Secret" && ResourceId::of_document(object).as_ref() == Some(&id));
    let Some((old, live)) = old.zip(reads::find(ctx, &id).await?) else {
        return Ok(());
    };
    if old["data"] == live["data"] || Header::of(old).uid() == Header::of(&live).uid() {
        return Ok(());
    }
    let is_untouched = !Header::of(&reads::with_managed_fields(ctx, id.kind, &live).await?).has_managers();
    if is_untouched && reads::list::<Certificate>(ctx).await?.is_empty() {
        return live::merge(ctx, &id, "", json!({"data": old["data"]}))
            .await
            .map(drop);
    }
    ctx.warn("this cluster uses its own CA for Services already, and keeps it: clients have to trust that of `skep ca services`");
    Ok(())
}

/// Only on a node of the same name, or one that the user has named: another machine may lack what a label promises.
async fn node_labels(restore: Restore<'_>, saved: &[Value]) -> anyhow::Result<()> {
    let ctx = restore.ctx;
    for old in saved.iter().filter(|object| own_kind(object) == "Node") {
        let mut labels = old["metadata"]["labels"].as_object().cloned().unwrap_or_default();
        let managers = || old["metadata"]["managedFields"].as_array().into_iter().flatten();
        labels.retain(|key, _| {
            managers().any(|entry| {
                entry["fieldsV1"]["f:metadata"]["f:labels"]
                    .get(format!("f:{key}"))
                    .is_some()
            })
        });
        let name = Header::of(old).name();
        let id = ResourceId::new(
            Kind::Node,
            "",
            restore.options.nodes.get(name).map_or(name, String::as_str),
        );
        match reads::find(ctx, &id).await? {
            _ if labels.is_empty() => {}
            Some(live) if Header::of(&live).uid() == Header::of(old).uid() => {}
            Some(live) => {
                labels.retain(|key, _| Header::of(&live).label(key).is_none());
                live::merge(ctx, &id, "", json!({"metadata": {"labels": labels}})).await?;
            }
            None => ctx.warn(format_args!(
                "node {name} had the labels {}: --node {name}=NEW gives them to another",
                Value::from(labels)
            )),
        }
    }
    Ok(())
}

/// Brings the images that the cluster lacks; for one namespace, those of the repositories that its pods had.
async fn images(restore: Restore<'_>, saved: &[Value]) -> anyhow::Result<()> {
    let Restore {
        ctx,
        repository,
        backup,
        options,
        ..
    } = restore;
    let repository_of = |image: &Reference| format!("{}/{}", image.registry(), image.repository());
    let inside = saved
        .iter()
        .filter(|object| Header::of(object).namespace() == options.namespace.as_deref().unwrap_or_default());
    let specs = inside
        .flat_map(|object| {
            [
                "/spec",
                "/spec/template/spec",
                "/spec/jobTemplate/spec/template/spec",
            ]
            .map(|path| object.pointer(path))
        })
        .flatten();
    let containers = specs
        .flat_map(|spec| ["containers", "initContainers"].map(|list| spec[list].as_array()))
        .flatten()
        .flatten();
    let used = BTreeSet::from_iter(
        containers.filter_map(|one| Some(repository_of(&one["image"].as_str()?.parse().ok()?))),
    );
    let mut wanted: Vec<(Reference, ImageSpec)> = Vec::new();
    for image in saved.iter().filter(|object| own_kind(object) == "Image") {
        let spec = live::typed::<Image>(image.clone())?.spec;
        if spec.is_kept()
            && let Ok(name) = spec.reference.parse()
        {
            wanted.push((name, spec));
        }
    }
    wanted.retain(|(name, _)| options.namespace.is_none() || used.contains(&repository_of(name)));
    let cluster = Cluster::new(ctx.connection().await?).with_origin(format!("backup {}", backup.label.name));
    let copy = CopyOptions {
        platforms: Vec::new(),
        signatures: false,
    };
    let mut missing = Vec::new();
    for (name, spec) in wanted {
        // After `skep snapshot restore`, the cluster has the names without their content. A name that has moved on stays.
        let is_missing = match cluster.resolve(&name).await?.entry {
            Some(entry) => {
                spec.digest == entry.digest
                    && skep_image_registry::Plan::read(&cluster, &name, &copy)
                        .await
                        .is_err()
            }
            None => true,
        };
        missing.extend(is_missing.then_some((name, spec.pinned)));
    }
    let Some((first, _)) = missing.first() else {
        return Ok(());
    };
    if !backup.has_images() {
        ctx.warn(format_args!(
            "{} images, such as {}, are neither in the backup nor in the cluster: push them again",
            missing.len(),
            first.familiar()
        ));
        return Ok(());
    }
    ctx.note(format_args!("restoring {} images", missing.len()));
    let file = scratch::file()?;
    download(repository, backup, &Part::Images, &file).await?;
    let archive = Archive::from_file(file, format!("backup {}", backup.label.name)).await?;
    let mut outcome = Ok(());
    for (name, is_pinned) in missing {
        let copied =
            match skep_image_registry::copy(&archive, &cluster, &name, &copy, &Progress::default()).await {
                Ok(_) if is_pinned => cluster.pin(&name, true).await,
                copied => copied.map(drop),
            };
        outcome = outcome.and(copied);
    }
    Ok(outcome?)
}
