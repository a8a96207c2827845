//! The messages that request archives from a node, and the streams of its responses.

use std::time::Duration;

use futures::{
    Stream, StreamExt,
    stream::{self, BoxStream},
};
use skep_proto::{ArchiveForm, VolumeOperation, VolumeStart, exec_input::Input, exec_output::Output};
use skep_volume_backup::Source;
use tonic::Status;

use super::hooks::message;

/// A node first copies a volume that is in use, and sends nothing meanwhile.
const SILENCE_MAX: Duration = Duration::from_hours(2);

const MESSAGE_BYTES: usize = 64 << 10;

pub(super) type Outputs = BoxStream<'static, Result<Output, Status>>;

/// A source that its node can read.
pub(super) struct Member {
    pub source: Source,
    pub base: Option<Base>,
    /// `None` from an older agent.
    pub has_files: Option<bool>,
}

/// A base in the repository.
pub(super) struct Base {
    /// Of the backup that has made it.
    pub name: String,
    pub listing: Vec<u8>,
}

/// The request for the members' files. That for a single one is the same for agents of every release.
pub(super) fn inputs(members: &[Member]) -> Vec<Input> {
    let form = |member: &Member| {
        if member.base.is_some() {
            ArchiveForm::Changes
        } else {
            ArchiveForm::Whole
        }
    };
    let first = match members {
        [single] => start(&single.source, form(single)),
        _ => VolumeStart {
            operation: VolumeOperation::BackupTogether.into(),
            members: members
                .iter()
                .map(|member| start(&member.source, form(member)))
                .collect(),
            ..VolumeStart::default()
        },
    };
    let mut inputs = vec![Input::Volume(first)];
    for base in members.iter().filter_map(|member| member.base.as_ref()) {
        inputs.extend(
            base.listing
                .chunks(MESSAGE_BYTES)
                .map(|chunk| Input::Stdin(chunk.to_vec())),
        );
        inputs.push(Input::StdinClosed(true));
    }
    inputs
}

pub(super) fn start(source: &Source, form: ArchiveForm) -> VolumeStart {
    VolumeStart {
        uncompressed: true,
        form: form.into(),
        ..source.start(VolumeOperation::Backup)
    }
}

pub(super) async fn next(outputs: &mut Outputs) -> Result<Output, Status> {
    let output = tokio::time::timeout(SILENCE_MAX, outputs.next()).await;
    output
        .ok()
        .flatten()
        .unwrap_or_else(|| Err(Status::unavailable("its node broke off")))
}

/// The node's next file. Ends with an error unless the node has confirmed its end.
pub(super) fn file(outputs: &mut Outputs) -> impl Stream<Item = Result<Vec<u8>, String>> + Send {
    stream::try_unfold(outputs, |outputs| async move {
        match next(outputs).await.map_err(message)? {
            Output::Stdout(chunk) => Ok(Some((chunk, outputs))),
            Output::StdoutClosed(_) | Output::ExitCode(0) => Ok(None),
            _ => Err("its node broke off".to_owned()),
        }
    })
}
