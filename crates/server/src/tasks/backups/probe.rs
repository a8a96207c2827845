//! Tries a backup without a schedule's repository, for the trial of an upgrade.

use std::{error::Error, path::Path, sync::Arc};

use skep_state::State;
use skep_upgrade::Finding;
use skep_volume_backup::{Label, Outcome, PASSWORD, Repository};

use super::writer::Writer;
use crate::{clock::now, replica::Replica, stamp::uid};

/// Makes a backup of the cluster's state in a new repository below `scratch`, whose password nobody keeps.
pub(crate) async fn run(replica: &Arc<Replica>, scratch: &Path) -> Finding {
    match back_up(replica, scratch).await {
        Ok(()) => Finding::Works,
        // Any failure may be that of restic or of the disk.
        Err(error) => Finding::Unavailable(error.to_string()),
    }
}

async fn back_up(replica: &Arc<Replica>, scratch: &Path) -> Result<(), Box<dyn Error + Send + Sync>> {
    let directory = tempfile::tempdir_in(scratch)?;
    let password = uid();
    let credential = |key: &str| (key == PASSWORD).then(|| password.clone());
    let repository = Repository::new(&directory.path().to_string_lossy(), credential)?;
    repository.open_or_create().await?;
    let label = Label {
        name: Label::name_at(now()),
        cluster: replica.store.cluster_id().to_owned(),
        schedule: "probe".to_owned(),
    };
    let state = State::clone(&replica.view());
    Writer::new(&repository, &label).add_state(replica, state).await?;
    let outcome = Outcome {
        errors: &[],
        failed: None,
        number: 1,
        series_age: std::time::Duration::ZERO,
        author: "",
        is_damaged: false,
    };
    repository.commit(&label, outcome).await?;
    if repository.open().await?.iter().any(|backup| backup.is_complete) {
        Ok(())
    } else {
        Err("a backup that was made is not listed as good".into())
    }
}
