//! Opens the repository of a schedule with the credentials of its Secret.

use std::path::Path;

use skep_api::{BackupSchedule, ObjectKey, Secret};
use skep_backup::{Backup, CREDENTIALS, PASSWORD, Repository};
use skep_controllers::SYSTEM_NAMESPACE;

use crate::replica::Replica;

/// Returns its backups too, and removes stale locks. A repository that has had a backup is not created again: its disk may only be unmounted.
pub(super) async fn open(
    replica: &Replica,
    schedule: &BackupSchedule,
) -> Result<(Repository, Vec<Backup>), String> {
    let (spec, name) = (&schedule.spec, &schedule.spec.secret_name);
    let has_password = |secret: &Secret| {
        secret
            .text(PASSWORD)
            .is_some_and(|password| !password.trim().is_empty())
    };
    let secret = replica
        .view()
        .get::<Secret>(&ObjectKey::new(SYSTEM_NAMESPACE, name))
        .cloned();
    let secret = secret.filter(has_password).ok_or_else(|| {
        format!("spec.secretName: {SYSTEM_NAMESPACE} has no Secret {name} with the key {PASSWORD}")
    })?;
    if spec.has_folder() && !Path::new(&spec.repository).is_dir() {
        return Err(format!(
            "spec.repository: the server of the backups has no folder {}: create it, or mount its disk",
            spec.repository
        ));
    }
    let repository = Repository::new(&spec.repository, |key| secret.text(key));
    let opened = async {
        match &schedule.status.last_success {
            Some(last) if last.repository == spec.repository => {
                tokio::try_join!(repository.open(), repository.unlock())
            }
            _ => Ok((repository.open_or_create().await?, repository.unlock().await?)),
        }
    };
    let (backups, ()) = opened.await.map_err(|error| with_unused_keys(&error, &secret))?;
    Ok((repository, backups))
}

fn with_unused_keys(error: &skep_backup::Error, secret: &Secret) -> String {
    let keys = secret.data.keys().map(String::as_str);
    let unused = Vec::from_iter(keys.filter(|key| !CREDENTIALS.contains(key)));
    if unused.is_empty() {
        return error.to_string();
    }
    format!(
        "{error}; restic gets only {} from the Secret, not {}",
        CREDENTIALS.join(", "),
        unused.join(", ")
    )
}
