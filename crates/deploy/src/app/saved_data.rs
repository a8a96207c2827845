//! The backup that an application can ask for before each release, and the rollback that brings that data back.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, ensure};
use serde::{Deserialize, Serialize};
use skep_api::{
    Application, ApplicationRelease, Kind, ReleaseMethod, StatefulSet,
    marks::{BACKUP_BEFORE_RELEASE, RELEASE_BACKUPS},
};
use skep_client::{Context, ResourceId, errors, reads};
use skep_deploy_plan::{
    Data, Item, Vocabulary,
    stack::{WORKLOADS, run_state},
};
use skep_proto::ExistingFiles;
use skep_volume_backup::{Backup, Repository, Source};

use super::Record;
use crate::{
    backups,
    release::InstallOptions,
    rollout,
    stack::running,
    volume::restore::{self, Options, Selection},
};

/// The backup that has the last data of a release.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Saved {
    schedule: String,
    backup: String,
}

/// The data of an application in the backup of one of its releases.
pub struct SavedData {
    repository: Repository,
    backup: Backup,
    sources: Vec<Source>,
    is_stack: bool,
}

/// By the numbers of the releases. An annotation that cannot be read names none.
fn saved(app: &Application) -> BTreeMap<i32, Saved> {
    let text = app.metadata.annotations.get(RELEASE_BACKUPS);
    text.and_then(|text| serde_json::from_str(text).ok())
        .unwrap_or_default()
}

/// Advice for a rollback to this release, if a backup has its data.
pub(super) fn advice(app: &Application, number: i32) -> Option<String> {
    let Saved { backup, .. } = saved(app).remove(&number)?;
    let command = command(app, number);
    Some(format!(
        "Backup {backup} has the data of release {number}: {command} reverts to it."
    ))
}

fn is_stack(app: &Application) -> bool {
    app.spec
        .releases
        .last()
        .is_some_and(|last| last.method == ReleaseMethod::Stack)
}

/// The rollback with data to this release.
fn command(app: &Application, number: i32) -> String {
    let (name, namespace) = (&app.metadata.name, &app.metadata.namespace);
    if is_stack(app) {
        format!("`skep stack rollback {namespace} {number} --with-data`")
    } else {
        format!("`skep app rollback {name} {number} --with-data -n {namespace}`")
    }
}

/// The remedy where no backup has the data of a release.
fn without_backup(app: &Application) -> String {
    match saved(app).last_key_value() {
        Some((number, _)) => format!("{} takes the last release that has one", command(app, *number)),
        None if is_stack(app) => {
            "after `skep stack backup --before-changes`, each change has one made".to_owned()
        }
        None => format!("with the annotation {BACKUP_BEFORE_RELEASE}=SCHEDULE, each release has one made"),
    }
}

impl Record<'_> {
    /// Before a new release: has the deployed one's data saved, if the application asks for that.
    ///
    /// # Errors
    /// Unless a good backup was made.
    pub(crate) async fn back_up_data(&mut self) -> anyhow::Result<()> {
        let app = self.app();
        let schedule = app.metadata.annotations.get(BACKUP_BEFORE_RELEASE);
        let Some((schedule, deployed)) = schedule.zip(app.spec.deployed()) else {
            return Ok(());
        };
        let mut all = saved(app);
        // A release that has failed or was interrupted may have changed the data since.
        if app.spec.releases.last() != Some(deployed) && all.contains_key(&deployed.number) {
            return Ok(());
        }
        self.ctx
            .note(format_args!("backing up the data of release {}", deployed.number));
        let words = if is_stack(app) {
            Vocabulary::Compose
        } else {
            Vocabulary::Kubernetes
        };
        let made = async {
            // An application may keep its data in other namespaces than its own.
            let with_claims = app.spec.objects.iter().filter(|object| {
                object.is_of(Kind::PersistentVolumeClaim) || object.is_of(Kind::StatefulSet)
            });
            for namespace in BTreeSet::from_iter(with_claims.map(|object| &object.namespace)) {
                backups::check_saves(self.ctx, schedule, namespace).await?;
            }
            let attempt = backups::request(self.ctx, schedule, false).await?;
            self.ctx
                .note(backups::summary(self.ctx, &attempt, words)?.trim_end());
            anyhow::Ok(attempt.backup)
        };
        let backup = made.await.with_context(|| {
            format!("nothing was changed, as a backup by the schedule {schedule} has to come first (the annotation {BACKUP_BEFORE_RELEASE} asks for that)")
        })?;
        let schedule = schedule.clone();
        all.insert(deployed.number, Saved { schedule, backup });
        all.retain(|number, _| app.spec.releases.iter().any(|release| release.number == *number));
        let text = serde_json::to_string(&all)?;
        self.annotate(RELEASE_BACKUPS, Some(text.clone())).await?;
        self.app
            .metadata
            .annotations
            .insert(RELEASE_BACKUPS.to_owned(), text);
        Ok(())
    }
}

impl SavedData {
    /// The name of the backup with the last data of a release.
    pub fn backup_of(app: &Application, number: i32) -> Option<String> {
        saved(app).remove(&number).map(|saved| saved.backup)
    }

    /// # Errors
    /// If no backup has the release's data, or it cannot be read here.
    pub async fn find(
        ctx: &Context,
        app: &Application,
        release: &ApplicationRelease,
    ) -> anyhow::Result<Self> {
        let number = release.number;
        let Saved { schedule, backup } = saved(app).remove(&number).with_context(|| {
            format!(
                "no backup was made after release {number}: {}",
                without_backup(app)
            )
        })?;
        let (repository, backups) = backups::open(ctx, &schedule).await?;
        let backup = backups.into_iter().find(|one| one.label.name == backup).with_context(|| {
            format!("the schedule {schedule} no longer keeps the backup {backup}: `skep backup ls {schedule}` lists the others")
        })?;
        let workloads = workloads(ctx, app).await?;
        let is_stack = release.method == ReleaseMethod::Stack;
        let is_own = |source: &&Source| {
            is_stack && source.namespace() == app.metadata.namespace || is_data_of(source, app, &workloads)
        };
        let sources = Vec::from_iter(backup.sources().filter(is_own).cloned());
        ensure!(
            !sources.is_empty(),
            "backup {} has no data of {}",
            backup.label.name,
            app.metadata.name
        );
        Ok(Self {
            repository,
            backup,
            sources,
            is_stack,
        })
    }

    /// After the rollback: reverts the data while the application's workloads are held at zero replicas, as a rolling update may still
    /// have pods of the later release. The present data is kept beside it.
    ///
    /// # Errors
    /// If any of it is not back; the workloads then stay at zero.
    pub async fn restore(
        &self,
        ctx: &Context,
        app: &Application,
        how: &InstallOptions,
    ) -> anyhow::Result<()> {
        if how.dry_run {
            return self.revert(ctx, true).await;
        }
        let mut held = workloads(ctx, app).await?;
        held.retain(|one| {
            matches!(one.id.kind, Kind::Deployment | Kind::StatefulSet) && !run_state::is_stopped(one)
        });
        for workload in &held {
            running::stop(ctx, workload).await?;
        }
        self.revert(ctx, false).await.with_context(|| {
            format!(
                "{} stays stopped: repeat the command with the release's number",
                app.metadata.name
            )
        })?;
        // Also those that an interrupted command has stopped.
        for workload in workloads(ctx, app)
            .await?
            .iter()
            .filter(|one| run_state::is_stopped(one))
        {
            running::start(ctx, workload, &[], None).await?;
        }
        if how.wait {
            let kept = Vec::from_iter(app.spec.objects.iter().filter(|object| !object.dropped).cloned());
            rollout::until_steady(ctx, &kept, how.timeout).await?;
        }
        Ok(())
    }

    async fn revert(&self, ctx: &Context, dry_run: bool) -> anyhow::Result<()> {
        let options = Options {
            only: Some(Selection::Together(self.sources.clone())),
            existing: ExistingFiles::SetAside,
            dry_run,
            is_for_stack: self.is_stack,
            ..Options::default()
        };
        let name = &self.backup.label.name;
        let counts = Box::pin(restore::run(ctx, &self.repository, &self.backup, &options)).await?;
        ensure!(
            counts.failed == 0,
            "not all data of backup {name} is back: see the errors above"
        );
        let suffix = if dry_run { " (dry run)" } else { "" };
        ctx.print(&format!("the data is that of backup {name}{suffix}\n"))
    }
}

async fn workloads(ctx: &Context, app: &Application) -> anyhow::Result<Vec<Item>> {
    let mut found = Vec::new();
    for object in &app.spec.objects {
        let kinds = WORKLOADS.into_iter().chain([Kind::Pod]);
        for kind in kinds.filter(|kind| object.is_of(*kind)) {
            let id = ResourceId::new(kind, &object.namespace, &object.name);
            let live = errors::if_permitted(reads::find(ctx, &id).await)?.flatten();
            found.extend(live.map(|live| Item::with_id(id, live)));
        }
    }
    Ok(found)
}

/// True for a claim that the application lists, and for the data that its workloads write to.
fn is_data_of(source: &Source, app: &Application, workloads: &[Item]) -> bool {
    let data = match source {
        Source::Path(path) => Data::Path(path.path.clone()),
        Source::Claim(key) => Data::Claim {
            namespace: key.namespace.clone(),
            name: key.name.clone(),
        },
    };
    let mut near = workloads
        .iter()
        .filter(|workload| workload.id.namespace == source.namespace());
    let name = match source {
        Source::Claim(key) => key.name.as_str(),
        Source::Path(_) => "",
    };
    let is_listed = |object: &skep_api::ApplicationObject| {
        object.is_of(Kind::PersistentVolumeClaim)
            && (&*object.namespace, &*object.name) == (source.namespace(), name)
    };
    let is_replicas = |set: &StatefulSet| {
        let mut prefixes = set
            .spec
            .volume_claim_templates
            .iter()
            .map(|claim| format!("{}-{}-", claim.metadata.name, set.metadata.name));
        prefixes.any(|prefix| {
            name.strip_prefix(&prefix)
                .is_some_and(|ordinal| ordinal.parse::<u32>().is_ok())
        })
    };
    app.spec.objects.iter().any(is_listed)
        || near.any(|workload| Data::of(workload).contains(&data) || workload.get().is_some_and(is_replicas))
}
