//! Saves the data of one claim: as a whole archive, or as the changes since a base.

use std::{sync::Arc, time::Duration};

use futures::{Stream, StreamExt, TryStreamExt, stream, stream::BoxStream};
use skep_api::{BackupSchedule, ObjectKey, Pod, Time, format};
use skep_backup::{Backup, Label, Part};
use skep_policy::older_agents;
use skep_proto::{
    ArchiveForm, LISTING_BYTES_MAX, VolumeOperation, VolumeStart, exec_input::Input, exec_output::Output,
};

use super::{hooks, run::Writer};
use crate::streams::{self, Streams};

/// A node first copies a volume that is in use, and sends nothing meanwhile.
const SILENCE_MAX: Duration = Duration::from_hours(2);

/// A base expires this much early, as backups of the same hour do not begin at the same second.
const BASE_AGE_SLACK: Duration = Duration::from_hours(1);

const MESSAGE_BYTES: usize = 64 << 10;

type Outputs = BoxStream<'static, Result<Output, String>>;

/// The claims of one backup.
pub(super) struct Claims<'a> {
    pub streams: &'a Arc<Streams>,
    pub writer: &'a Writer<'a>,
    /// The backup before this one.
    pub previous: Option<&'a Backup>,
    /// The name of the oldest backup whose bases may be used; `None` for whole archives.
    pub bases_since: Option<String>,
}

/// A base in the repository.
struct Base {
    /// Of the backup that has made it.
    name: String,
    listing: Vec<u8>,
}

/// [`Claims::bases_since`] for a backup that begins now.
pub(super) fn bases_since(schedule: &BackupSchedule, now: Time) -> Option<String> {
    let days = u64::try_from(schedule.spec.full_every_days?).ok()?;
    let age = Duration::from_hours(days * 24).saturating_sub(BASE_AGE_SLACK);
    let millis = now.as_millis() - i64::try_from(age.as_millis()).ok()?;
    Some(Label::name_at(Time::from_millis(millis)))
}

impl Claims<'_> {
    /// The inner error is that of a command after the copy; the claim is saved then.
    pub(super) async fn save(&self, claim: &ObjectKey) -> Result<Result<(), String>, String> {
        let (part, inputs) = match self.base(claim).await? {
            None => (
                Part::Claim(claim.clone()),
                vec![Input::Volume(start(claim, ArchiveForm::Whole))],
            ),
            Some(Base { name, listing }) => {
                let listing = listing
                    .chunks(MESSAGE_BYTES)
                    .map(|chunk| Input::Stdin(chunk.to_vec()));
                let first = [Input::Volume(start(claim, ArchiveForm::Changes))];
                let inputs = first.into_iter().chain(listing).chain([Input::StdinClosed(true)]);
                (Part::Changes(claim.clone(), name), inputs.collect())
            }
        };
        let pods: Vec<Pod> = self
            .streams
            .replica
            .view()
            .pods_mounting(claim)
            .cloned()
            .collect();
        // The first answer comes when the node has made its copy, so the pods' commands need not wait for the upload.
        let copied = async {
            hooks::run(self.streams, &pods, BackupSchedule::BEFORE).await?;
            let mut archive = Box::pin(file(hooks::open(self.streams, inputs).await?.boxed()));
            let first = archive.try_next().await?;
            Ok::<_, String>(stream::iter(first.map(Ok)).chain(archive))
        }
        .await;
        let resumed = hooks::run(self.streams, &pods, BackupSchedule::AFTER).await;
        self.writer.add(&part, copied?).await.map(|()| resumed)
    }

    /// That of the previous backup, or a new one.
    async fn base(&self, claim: &ObjectKey) -> Result<Option<Base>, String> {
        let Some(since) = self.bases_since.as_deref().filter(|_| self.takes_changes(claim)) else {
            return Ok(None);
        };
        if let Some(previous) = self.previous
            && let Some(name) = previous.reusable_base(claim)
            && (since..self.writer.label.name.as_str()).contains(&name)
            && self
                .volume_created(claim)
                .is_some_and(|created| created.as_str() < name)
            && let Ok(Some(listing)) = self
                .writer
                .repository
                .read(previous, &Part::Listing(claim.clone()))
            && let Ok(listing) = listing.try_concat().await
        {
            let name = name.to_owned();
            return Ok(Some(Base { name, listing }));
        }
        self.new_base(claim).await.map(Some)
    }

    async fn new_base(&self, claim: &ObjectKey) -> Result<Base, String> {
        let inputs = vec![Input::Volume(start(claim, ArchiveForm::Base))];
        let mut outputs: Outputs = hooks::open(self.streams, inputs).await?.boxed();
        self.writer
            .add(&Part::Base(claim.clone()), file(&mut outputs))
            .await?;
        let (mut chunks, mut listing) = (Box::pin(file(outputs)), Vec::new());
        while let Some(chunk) = chunks.try_next().await? {
            listing.extend(chunk);
            if listing.len() > LISTING_BYTES_MAX {
                return Err("its node has sent too long a listing".to_owned());
            }
        }
        let content = stream::iter([Ok(listing.clone())]);
        self.writer.add(&Part::Listing(claim.clone()), content).await?;
        let name = self.writer.label.name.clone();
        Ok(Base { name, listing })
    }

    /// The creation of the claim's volume, as a backup's name. An earlier base is of another volume, which may have been larger.
    fn volume_created(&self, claim: &ObjectKey) -> Option<String> {
        let state = self.streams.replica.view();
        let volume = state.volume_of(state.get(claim)?)?;
        volume.metadata.creation_timestamp.map(Label::name_at)
    }

    /// False if the claim's node has an older agent.
    fn takes_changes(&self, claim: &ObjectKey) -> bool {
        let state = self.streams.replica.view();
        let node = streams::volume_node(&state, &start(claim, ArchiveForm::Whole));
        node.and_then(|node| older_agents::older_format(&state, &node))
            .is_none_or(|known| known >= format::VOLUME_CHANGES_SINCE)
    }
}

fn start(claim: &ObjectKey, form: ArchiveForm) -> VolumeStart {
    VolumeStart {
        namespace: claim.namespace.clone(),
        claim: claim.name.clone(),
        operation: VolumeOperation::Backup.into(),
        uncompressed: true,
        form: form.into(),
        ..VolumeStart::default()
    }
}

/// The node's next file. Ends with an error unless the node has confirmed its end.
fn file(
    outputs: impl Stream<Item = Result<Output, String>> + Unpin,
) -> impl Stream<Item = Result<Vec<u8>, String>> {
    stream::try_unfold(outputs, |mut outputs| async move {
        let output = tokio::time::timeout(SILENCE_MAX, outputs.next()).await;
        match output.ok().flatten().transpose()? {
            Some(Output::Stdout(chunk)) => Ok(Some((chunk, outputs))),
            Some(Output::StdoutClosed(_) | Output::ExitCode(0)) => Ok(None),
            _ => Err("its node broke off".to_owned()),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_nightly_base_of_a_week_ago_has_expired() {
        let mut schedule = BackupSchedule::default();
        let now = "2026-12-30T03:00:00Z".parse().unwrap();
        assert_eq!(bases_since(&schedule, now), None);
        schedule.spec.full_every_days = Some(7);
        assert_eq!(bases_since(&schedule, now).unwrap(), "20261223-040000.000");
    }
}
