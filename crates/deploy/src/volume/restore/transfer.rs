//! Carries out the steps of a plan: takes volumes from their pods, uploads the data, and has each node confirm that it is there.

use std::{
    collections::{BTreeMap, BTreeSet},
    future::ready,
    time::Duration,
};

use anyhow::{Context as _, anyhow, bail, ensure};
use futures::{TryStreamExt, stream};
use serde_json::{Value, json};
use skep_api::{
    ClaimPhase, ObjectKey, PersistentVolume, PersistentVolumeClaim, Pod, PodPhase, ReclaimPolicy, STORAGE,
    StorageClass, VolumeLimit,
    well_known::{FROM_BACKUP, MOVING_FROM, SELECTED_NODE},
};
use skep_client::{ResourceId, errors, format, live};
use skep_proto::{ArchiveForm, VolumeOperation, VolumeStart};
use skep_volume_backup::Source;

use super::{
    Restore, RestoreCounts,
    decision::{Action, BackupContent, Lineage, TargetState},
    existing::{self, claim_id},
    objects,
    plan::Plan,
    provisioner::{self, Intermediate},
    step::{Role, Step},
    unfilled::Unfilled,
};
use crate::volume::{
    abandon::{replace_and_wait, unbind},
    fill::{self, Uploader},
    replaceable_pods, volume_id,
};

/// A claim that can get a volume has it within moments.
const BINDING_TIMEOUT: Duration = Duration::from_secs(60);

/// A node has three layouts for the file system of a loop file.
const ATTEMPTS_MAX: usize = 3;

/// Reads the data that is to replace other data, and sees that it has room, before any pod is stopped for it.
pub(super) async fn check_replacements(restore: Restore<'_>, steps: &[Step<'_>]) -> anyhow::Result<()> {
    for step in steps
        .iter()
        .filter(|step| step.action == Action::Replace && !matches!(step.role, Role::Home(_)))
    {
        let source = restore.options.name(&step.source);
        restore.ctx.note(format_args!("checking the backup of {source}"));
        let mut needed = 0;
        for part in restore.backup.parts(&step.source) {
            let read = restore
                .read(&part)?
                .try_fold(0, |bytes, chunk| ready(Ok(bytes + chunk.len() as u64)))
                .await;
            let bytes = read
                .with_context(|| format!("nothing was restored, as the backup of {source} cannot be read"))?;
            // The changes may replace all files of their base.
            needed = bytes.max(needed);
        }
        // The free space of a volume with an enforced size says nothing about that of its disk.
        let is_on_same_disk = step.volume().is_none_or(|volume| {
            volume.status.limit == VolumeLimit::None
                && restore.options.class.is_none()
                && volume.manager() == Some(&step.node)
        });
        if is_on_same_disk && let Some(free) = existing::free_bytes(restore, &step.target).await {
            ensure!(
                needed <= free,
                "nothing was restored: the backup of {source} needs {} beside the present data, which is kept, and that disk has {} free: free some space, or restore it elsewhere with `skep backup restore --to`",
                format::size(needed),
                format::size(free)
            );
        }
    }
    Ok(())
}

/// Returns the targets that have kept their files.
pub(super) async fn run(restore: Restore<'_>, plan: &Plan<'_>, counts: &mut RestoreCounts) -> Vec<Unfilled> {
    let ctx = restore.ctx;
    let claims = plan
        .objects
        .iter()
        .filter(|object| object.kind() == "PersistentVolumeClaim");
    let claims = BTreeMap::from_iter(
        claims.map(|object| (objects::claim(&object.document["metadata"]), &object.document)),
    );
    let about =
        |step: &Step<'_>, error: anyhow::Error| errors::after(restore.options.name(&step.target), &error);
    let mut failed = BTreeSet::new();
    let mut pods = BTreeMap::new();
    // All claims of a pod first: its successor must not start with an old one.
    for step in &plan.steps {
        let released = release(restore, step, claims.get(&step.target).copied()).await;
        match counts.keep(ctx, released.map_err(|error| about(step, error))) {
            Some(own) => pods.extend(own.into_iter().map(|pod| (pod.metadata.uid.clone(), pod))),
            None => drop(failed.insert(&step.target)),
        }
    }
    if counts
        .keep(
            ctx,
            replace_and_wait(ctx, &Vec::from_iter(pods.into_values())).await,
        )
        .is_none()
    {
        return Vec::new();
    }
    let mut kept = Vec::new();
    for step in &plan.steps {
        let is_home = matches!(step.role, Role::Home(_));
        let lacks_path = is_home
            && plan
                .steps
                .iter()
                .any(|path| path.has_home(step) && failed.contains(&path.target));
        if failed.contains(&step.target) || lacks_path {
            continue;
        }
        match counts.keep(ctx, carry_out(restore, step).await) {
            None => drop(failed.insert(&step.target)),
            Some(_) if is_home => {}
            Some(true) => counts.count_filled(&step.target),
            Some(false) if restore.backup.has(&step.source) => {
                kept.push(Unfilled::kept(&step.target, restore.options));
            }
            Some(false) => {}
        }
    }
    kept
}

/// Has a claim give up its volume, which is kept, and wait for a new one. Returns the pods that still have the old one.
async fn release(restore: Restore<'_>, step: &Step<'_>, planned: Option<&Value>) -> anyhow::Result<Vec<Pod>> {
    let ctx = restore.ctx;
    let (Source::Claim(key), Some(volume), Some(planned)) = (&step.target, step.volume(), planned) else {
        return Ok(Vec::new());
    };
    if !step.action.stops_pods() && step.found != TargetState::Waiting {
        return Ok(Vec::new());
    }
    let mut claim = live::get_as::<PersistentVolumeClaim>(ctx, &claim_id(key)).await?;
    if step.found == TargetState::Waiting {
        // An interrupted restore may have left pods on the old volume.
        if claim.abandoned().is_none() || claim.status.phase == ClaimPhase::Bound {
            return Ok(Vec::new());
        }
        let mut pods = replaceable_pods(ctx, &claim).await?;
        pods.retain(|pod| pod.status.phase == PodPhase::Running);
        return Ok(pods);
    }
    if restore.options.class.is_some() || claim.spec.class().is_empty() {
        claim.spec.storage_class_name = planned["spec"]["storageClassName"].as_str().map(str::to_owned);
    }
    let size = claim.spec.size().max(volume.size());
    claim.spec.resources.requests.insert(STORAGE.to_owned(), size);
    claim.spec.selector = None;
    let annotations = &mut claim.metadata.annotations;
    annotations.remove(MOVING_FROM);
    annotations.insert(FROM_BACKUP.to_owned(), "true".to_owned());
    annotations.insert(SELECTED_NODE.to_owned(), step.node.clone());
    let old = claim.spec.volume_name.clone();
    let pods = unbind(ctx, claim).await?;
    if step.action == Action::Replace {
        let fact = if restore.options.is_for_stack {
            format!("volume {} is replaced; its former data", key.name)
        } else {
            format!("volume {old} of claim {key} is released; its data")
        };
        ctx.print(&format!("{fact} is kept until `skep delete pv {old}`\n"))?;
    }
    Ok(pods)
}

/// True if data was written.
async fn carry_out(restore: Restore<'_>, step: &Step<'_>) -> anyhow::Result<bool> {
    let target = &step.target;
    let name = restore.options.name(target);
    let waits = |error| {
        errors::after(
            format!("{name} still waits for its data (repeat the command)"),
            &error,
        )
    };
    let written = match (&step.action, target, step.volume()) {
        (Action::Fail(why), ..) => bail!("{name}: {why}"),
        (Action::Keep, ..) => return Ok(false),
        (_, Source::Claim(key), Some(volume)) => match of_provisioner(restore, key).await.map_err(waits)? {
            Some(claim) => {
                return Box::pin(populate(restore, step, &claim, volume))
                    .await
                    .map(|()| true)
                    .map_err(waits);
            }
            None => provision(restore, step, &claim_id(key), volume)
                .await
                .map(|()| true),
        },
        _ => fill_in_place(restore, step).await,
    };
    let written = written.map_err(waits)?;
    confirm(restore, step, target).await.map(|()| written)
}

/// Has the node see the data at the place where it was written.
async fn confirm(restore: Restore<'_>, step: &Step<'_>, place: &Source) -> anyhow::Result<()> {
    let name = restore.options.name(&step.target);
    let found = existing::data(restore, place, Lineage::Continued).await;
    let is_there = match &found {
        TargetState::Files(_) => true,
        TargetState::Empty(_) => {
            existing::saved(restore, &step.source, &found).await? != BackupContent::Files
        }
        TargetState::Unreachable(why) => {
            bail!("{name} was restored, but its node cannot confirm that: {why}")
        }
        _ => false,
    };
    ensure!(
        is_there,
        "{name} was restored, but its node finds no data there now"
    );
    Ok(())
}

/// The claim, if another program provisions the volumes of its class.
async fn of_provisioner(
    restore: Restore<'_>,
    key: &ObjectKey,
) -> anyhow::Result<Option<PersistentVolumeClaim>> {
    let claim = live::get_as::<PersistentVolumeClaim>(restore.ctx, &claim_id(key)).await?;
    ensure!(
        claim.metadata.annotations.contains_key(FROM_BACKUP),
        "somebody else has created it meanwhile"
    );
    let classes = live::list_as::<StorageClass>(restore.ctx, "", "").await?;
    let class = classes
        .iter()
        .find(|class| class.metadata.name == claim.spec.class());
    Ok(class.is_some_and(provisioner::provisions).then_some(claim))
}

async fn populate(
    restore: Restore<'_>,
    step: &Step<'_>,
    claim: &PersistentVolumeClaim,
    saved: &PersistentVolume,
) -> anyhow::Result<()> {
    let id = claim_id(&claim.metadata.key());
    let intermediate = Intermediate::of(restore, claim);
    // Otherwise an earlier attempt has filled the volume.
    if claim.spec.volume_name.is_empty() {
        intermediate.mount(&step.node).await?;
        upload(
            restore,
            step,
            &intermediate.source(),
            VolumeOperation::RestoreInPlace,
        )
        .await?;
        confirm(restore, step, &intermediate.source()).await?;
    }
    intermediate.hand_over().await?;
    let bound = await_claim(restore, &id, |claim| claim.status.phase == ClaimPhase::Bound).await?;
    take_settings(restore, &bound, saved).await?;
    intermediate.remove().await?;
    fill::finish(restore.ctx, &id).await
}

async fn provision(
    restore: Restore<'_>,
    step: &Step<'_>,
    id: &ResourceId,
    saved: &PersistentVolume,
) -> anyhow::Result<()> {
    let ctx = restore.ctx;
    let claim = await_claim(restore, id, |claim| !claim.spec.volume_name.is_empty()).await?;
    take_settings(restore, &claim, saved).await?;
    if !live::get_as::<PersistentVolume>(ctx, &volume_id(&claim))
        .await?
        .is_usable()
    {
        upload(restore, step, &step.target, VolumeOperation::Restore).await?;
    }
    fill::finish(ctx, id).await
}

/// Gives the claim's new volume the labels of the saved one, and its policy `Retain`.
async fn take_settings(
    restore: Restore<'_>,
    claim: &PersistentVolumeClaim,
    saved: &PersistentVolume,
) -> anyhow::Result<()> {
    // The labels of a zone describe the old disk.
    let mut labels = saved.metadata.labels.clone();
    labels.retain(|key, _| !key.starts_with("topology.") && !key.starts_with("failure-domain."));
    let mut settings = json!({"metadata": {"labels": labels}});
    if saved.spec.persistent_volume_reclaim_policy == ReclaimPolicy::Retain {
        settings["spec"]["persistentVolumeReclaimPolicy"] = "Retain".into();
    }
    live::merge(restore.ctx, &volume_id(claim), "", settings)
        .await
        .map(drop)
}

async fn fill_in_place(restore: Restore<'_>, step: &Step<'_>) -> anyhow::Result<bool> {
    if let Source::Claim(key) = &step.target {
        await_claim(restore, &claim_id(key), |claim| {
            claim.status.phase == ClaimPhase::Bound
        })
        .await?;
        // The volume has outlived its claim, so its files are newer than the backup.
        if matches!(step.role, Role::HandMade(true))
            && restore.options.existing != skep_proto::ExistingFiles::SetAside
            && matches!(
                existing::data(restore, &step.target, Lineage::Continued).await,
                TargetState::Files(_)
            )
        {
            return Ok(false);
        }
    }
    let since = skep_api::format::NODE_DATA_SINCE;
    ensure!(
        restore.format >= since,
        "this needs all servers at format {since}: upgrade them"
    );
    upload(restore, step, &step.target, VolumeOperation::RestoreInPlace)
        .await
        .map(|()| true)
}

async fn await_claim(
    restore: Restore<'_>,
    id: &ResourceId,
    is_done: fn(&PersistentVolumeClaim) -> bool,
) -> anyhow::Result<PersistentVolumeClaim> {
    let waited = tokio::time::timeout(BINDING_TIMEOUT, fill::wait(restore.ctx, id, is_done)).await;
    waited.map_err(|_| {
        anyhow!(
            "it gets no volume: `skep describe pvc {} -n {}` says why",
            id.name,
            id.namespace
        )
    })?
}

async fn upload(
    restore: Restore<'_>,
    step: &Step<'_>,
    place: &Source,
    operation: VolumeOperation,
) -> anyhow::Result<()> {
    let label = restore.options.name(&step.target);
    let mut start = VolumeStart {
        existing: restore.options.existing.into(),
        ..place.start(operation)
    };
    if matches!(step.role, Role::Home(_)) {
        let empty_archive =
            async |node: &Uploader<'_>| node.send(stream::iter([Ok(vec![0; 10240])]), 0).await;
        return fill::upload_to(restore.ctx, start, &label, empty_archive).await;
    }
    if restore.backup.base(&step.source).is_some() {
        start.set_form(ArchiveForm::Changes);
    }
    let mut attempts = 1;
    loop {
        restore.ctx.note(format_args!("restoring {label}"));
        let send = async |node: &Uploader<'_>| {
            for part in restore.backup.parts(&step.source) {
                node.send(restore.read(&part)?, 0).await?;
            }
            Ok(())
        };
        match fill::upload_to(restore.ctx, start.clone(), &label, send).await {
            Err(error) if attempts < ATTEMPTS_MAX && errors::is_aborted(&error) => {
                attempts += 1;
            }
            sent => return sent,
        }
    }
}
