//! Applies the changes of an incremental backup to its unpacked base.

use std::{path::Path, pin::pin};

use futures::{Stream, StreamExt, stream};
use skep_agent_runtime::blocking::blocking;

use super::unchanged::Unchanged;
use crate::{Result, StorageError, archive};

/// Changes a base that is unpacked in a directory which nobody else uses. The volume never holds both versions of a file, and tar unpacks
/// into an empty directory, where no symlink can lead it out.
pub(crate) async fn apply(data: &Path, changes: impl Stream<Item = Result<Vec<u8>>>) -> Result<()> {
    let mut changes = pin!(changes);
    let (unchanged, first) = Unchanged::read(&mut changes).await?;
    let directory = data.to_owned();
    let aside = data.with_file_name("unchanged");
    let (unchanged, directory, aside) = blocking(move || {
        unchanged.set_aside(&directory, &aside)?;
        Ok::<_, StorageError>((unchanged, directory, aside))
    })
    .await?;
    archive::unpack(data, stream::iter([Ok(first)]).chain(changes)).await?;
    blocking(move || unchanged.put_back(&directory, &aside)).await
}
