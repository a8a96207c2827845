//! Saves the claims and paths of one consistency group: each as a whole archive, or as the changes since a base.

use std::{
    collections::{BTreeMap, BTreeSet},
    slice,
    sync::Arc,
    time::Duration,
};

use futures::{StreamExt, TryStreamExt, stream};
use skep_admission::older_agents;
use skep_api::{
    BackupSchedule, Node, ObjectKey, Pod, Resource, Time,
    format::{NODE_DATA_SINCE, VOLUME_CHANGES_SINCE},
};
use skep_proto::{
    ArchiveForm, LISTING_BYTES_MAX, VolumeContent, VolumeOperation, VolumeStart, exec_input::Input,
    exec_output::Output,
};
use skep_volume_backup::{Backup, Label, Part, Source};
use tonic::{Code, Status};

use super::{
    hooks::{self, message},
    plan::{ConsistencyGroup, LastGood},
    transfer::{Base, Member, Outputs, file, inputs, next, start},
    writer::Writer,
};
use crate::{
    clock::now,
    streams::{self, Streams},
};

/// A base expires this much early, as backups of the same hour do not begin at the same second.
const BASE_AGE_SLACK: Duration = Duration::from_hours(1);

/// For paths, which are often too large to copy, and for claims whose copy has no room.
const FULL_EVERY_DAYS: i32 = 7;

/// Saves the data of one backup.
pub(super) struct Saver<'a> {
    pub streams: &'a Arc<Streams>,
    pub writer: &'a Writer<'a>,
    /// The backup before this one.
    pub previous: Option<&'a Backup>,
    pub last_good: &'a LastGood<'a>,
    pub full_every_days: Option<i32>,
}

/// The saved, omitted and failed sources of a backup in progress.
pub(super) struct Tally {
    pub saved: Vec<Source>,
    pub left_out: Vec<String>,
    pub dropped: Vec<String>,
    pub errors: Vec<String>,
    /// The namespaces that the errors concern.
    pub failed: BTreeSet<String>,
}

impl Saver<'_> {
    pub(super) async fn save(&self, group: &ConsistencyGroup, tally: &mut Tally) {
        let before = tally.errors.len();
        self.save_members(group, tally).await;
        if tally.errors.len() > before {
            let namespaces = group.sources.iter().map(|source| source.namespace().to_owned());
            tally.failed.extend(namespaces);
        }
    }

    async fn save_members(&self, group: &ConsistencyGroup, tally: &mut Tally) {
        let mut by_node: BTreeMap<String, Vec<Member>> = BTreeMap::new();
        for source in &group.sources {
            match self.prepare(source, tally).await {
                Ok(Some((node, member))) => by_node.entry(node).or_default().push(member),
                Ok(None) => {}
                Err(why) => tally.errors.push(format!("{source}: {why}")),
            }
        }
        for (node, mut members) in by_node {
            if self.format_of(&node) >= NODE_DATA_SINCE {
                let Err(why) = self.save_together(group, &node, &mut members, tally).await else {
                    continue;
                };
                let names = Vec::from_iter(members.iter().map(|member| member.source.to_string()));
                tally
                    .errors
                    .push(format!("{}: {why}", names.join(" together with ")));
                if members.len() == 1 {
                    continue;
                }
            }
            // An older agent copies one at a time. After an error, the partial backup gets as much as it can.
            members.retain(|member| !tally.saved.contains(&member.source));
            for member in &members {
                if let Err(status) = self
                    .copy_and_upload(group, &node, slice::from_ref(member), tally)
                    .await
                {
                    tally
                        .errors
                        .push(format!("{}: {}", member.source, status.message()));
                }
            }
        }
    }

    /// Returns the source's node too; `None` if there is nothing to save.
    async fn prepare(&self, source: &Source, tally: &mut Tally) -> Result<Option<(String, Member)>, String> {
        let node = streams::volume_node(&self.streams.replica.view(), &start(source, ArchiveForm::Whole))
            .map_err(message)?;
        let is_path = matches!(source, Source::Path(_));
        let last_good = self.last_good.of(source.namespace());
        let mut has_files = None;
        if self.format_of(&node) >= NODE_DATA_SINCE {
            let inspect = VolumeStart {
                operation: VolumeOperation::Inspect.into(),
                ..start(source, ArchiveForm::Whole)
            };
            let mut outputs = self.open(vec![Input::Volume(inspect)]).await.map_err(message)?;
            let Output::Usage(found) = next(&mut outputs).await.map_err(message)? else {
                return Err("its node broke off".to_owned());
            };
            tally.left_out.extend(found.mounts.iter().map(|point| format!("{point:?} in {source}: it is another file system, which is saved only as a path of its own")));
            has_files = Some(found.content() == VolumeContent::Files);
            match found.content() {
                VolumeContent::Empty
                    if last_good.is_some_and(|before| before.has_files(source) == Some(true)) =>
                {
                    if is_path && self.is_new_machine(&node, last_good) {
                        return Err(
                            "it is empty on a new machine: `skep backup restore` brings its files back"
                                .to_owned(),
                        );
                    }
                    tally
                        .dropped
                        .push(format!("the files of {source}, which is empty now"));
                }
                VolumeContent::Files | VolumeContent::Empty => {}
                _ if !is_path || last_good.is_some_and(|backup| backup.has(source)) => {
                    return Err("the data is missing: `skep backup restore` brings it back".to_owned());
                }
                VolumeContent::Missing | VolumeContent::Special => {
                    tally
                        .left_out
                        .push(format!("{source}: there is no such directory or file"));
                    return Ok(None);
                }
            }
        }
        let mut member = Member {
            source: source.clone(),
            base: None,
            has_files,
        };
        if (is_path || self.full_every_days.is_some()) && self.format_of(&node) >= VOLUME_CHANGES_SINCE {
            member.base = Some(self.base(source).await?);
        }
        Ok(Some((node, member)))
    }

    /// Without room for the copies, all members get a base, and then a new one: the fewer changes, the less is copied.
    async fn save_together(
        &self,
        group: &ConsistencyGroup,
        node: &str,
        members: &mut [Member],
        tally: &mut Tally,
    ) -> Result<(), String> {
        loop {
            let has_new_base = |member: &Member| {
                member
                    .base
                    .as_ref()
                    .is_some_and(|base| base.name == self.writer.label.name)
            };
            match self.copy_and_upload(group, node, members, tally).await {
                Err(status)
                    if status.code() == Code::ResourceExhausted && !members.iter().all(has_new_base) => {}
                saved => return saved.map_err(message),
            }
            let all_have_bases = members.iter().all(|member| member.base.is_some());
            for member in &mut *members {
                if member.base.is_none() {
                    member.base = Some(self.base(&member.source).await?);
                } else if all_have_bases && !has_new_base(member) {
                    member.base = Some(self.new_base(&member.source).await?);
                }
            }
        }
    }

    async fn copy_and_upload(
        &self,
        group: &ConsistencyGroup,
        node: &str,
        members: &[Member],
        tally: &mut Tally,
    ) -> Result<(), Status> {
        self.writer.check_writable().await.map_err(Status::unknown)?;
        let pods = self.pods(group, node);
        // The first answer comes when the node has made its copy, so the pods' commands need not wait for the upload.
        let copied = async {
            hooks::run(self.streams, &pods, BackupSchedule::BEFORE)
                .await
                .map_err(Status::unknown)?;
            let mut outputs = self.open(inputs(members)).await?;
            let first = Some(next(&mut outputs).await?).filter(|first| !matches!(first, Output::Opened(_)));
            Ok::<Outputs, Status>(stream::iter(first.map(Ok)).chain(outputs).boxed())
        }
        .await;
        tally
            .errors
            .extend(hooks::run(self.streams, &pods, BackupSchedule::AFTER).await.err());
        let mut outputs = copied?;
        for Member {
            source,
            base,
            has_files,
        } in members
        {
            let part = match base {
                Some(base) => Part::Changes(source.clone(), base.name.clone()),
                None => Part::Whole(source.clone()),
            };
            self.writer
                .add_data(&part, *has_files, file(&mut outputs))
                .await
                .map_err(Status::unknown)?;
            tally.saved.push(source.clone());
        }
        Ok(())
    }

    /// The pods of the consistency group on this node, also those that have come since the backup began.
    fn pods(&self, group: &ConsistencyGroup, node: &str) -> Vec<Pod> {
        let state = self.streams.replica.view();
        let has = |pod: &Pod, source: &Source| match source {
            Source::Claim(key) => pod.claims().any(|own| own == *key),
            Source::Path(path) => {
                path.namespace == pod.metadata.namespace
                    && pod.spec.data_paths().any(|own| own.path == path.path)
            }
        };
        let known = BTreeSet::from_iter(&group.pods);
        let is_user =
            |pod: &&Pod| known.contains(&pod.key()) || group.sources.iter().any(|source| has(pod, source));
        state.pods_on(node).filter(is_user).cloned().collect()
    }

    /// The base of the previous backup, or a new one.
    async fn base(&self, source: &Source) -> Result<Base, String> {
        let since = bases_since(self.full_every_days.unwrap_or(FULL_EVERY_DAYS), now());
        if let Some(previous) = self.previous
            && let Some(name) = previous.reusable_base(source)
            && (since.as_str()..self.writer.label.name.as_str()).contains(&name)
            && self
                .volume_created(source)
                .is_none_or(|created| created.as_str() < name)
            && let Ok(Some(listing)) = self
                .writer
                .repository
                .read(previous, &Part::Listing(source.clone()))
            && let Ok(listing) = listing.try_concat().await
        {
            let name = name.to_owned();
            return Ok(Base { name, listing });
        }
        self.new_base(source).await
    }

    async fn new_base(&self, source: &Source) -> Result<Base, String> {
        self.writer.check_writable().await?;
        let mut outputs = self
            .open(vec![Input::Volume(start(source, ArchiveForm::Base))])
            .await
            .map_err(message)?;
        self.writer
            .add(&Part::Base(source.clone()), file(&mut outputs))
            .await?;
        let mut chunks = Box::pin(file(&mut outputs));
        let mut listing = Vec::new();
        while let Some(chunk) = chunks.try_next().await? {
            listing.extend(chunk);
            if listing.len() > LISTING_BYTES_MAX {
                return Err("its node has sent too long a listing".to_owned());
            }
        }
        // restic saves no empty file, and a node ignores less than a whole fingerprint.
        listing.extend(listing.is_empty().then_some(0));
        let content = stream::iter([Ok(listing.clone())]);
        self.writer.add(&Part::Listing(source.clone()), content).await?;
        let name = self.writer.label.name.clone();
        Ok(Base { name, listing })
    }

    /// The creation of a claim's volume, as a backup's name. An earlier base is of another volume, which may have been larger.
    fn volume_created(&self, source: &Source) -> Option<String> {
        let Source::Claim(claim) = source else { return None };
        let state = self.streams.replica.view();
        let volume = state.volume_of(state.get(claim)?)?;
        volume.metadata.creation_timestamp.map(Label::name_at)
    }

    /// True if the node has joined since the last good backup, or the cluster was restored from that.
    fn is_new_machine(&self, node: &str, last_good: Option<&Backup>) -> bool {
        let state = self.streams.replica.view();
        let joined = state
            .get::<Node>(&ObjectKey::cluster(node))
            .and_then(|node| node.metadata.creation_timestamp);
        last_good.is_some_and(|before| {
            !before.label.is_of_same_series(self.writer.label)
                || joined.is_some_and(|time| Label::name_at(time) > before.label.name)
        })
    }

    /// The newest format that the node's agent and all servers know.
    fn format_of(&self, node: &str) -> u32 {
        let state = self.streams.replica.view();
        older_agents::older_format(&state, node)
            .unwrap_or(u32::MAX)
            .min(state.format())
    }

    async fn open(&self, inputs: Vec<Input>) -> Result<Outputs, Status> {
        Ok(hooks::open(self.streams, inputs).await?.boxed())
    }
}

/// The name of the oldest backup whose bases may be used.
fn bases_since(days: i32, now: Time) -> String {
    let age = Duration::from_hours(u64::from(days.unsigned_abs()) * 24).saturating_sub(BASE_AGE_SLACK);
    Label::name_at(Time::from_millis(
        now.as_millis() - age.as_secs().cast_signed() * 1000,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_nightly_base_of_a_week_ago_has_expired() {
        assert_eq!(
            bases_since(7, "2026-12-30T03:00:00Z".parse().unwrap()),
            "20261223-040000.000"
        );
    }
}
