//! Opens the repository of a schedule with the credentials of its Secret.

use std::path::Path;

use skep_api::{BackupSchedule, ObjectKey, Secret};
use skep_controllers::SYSTEM_NAMESPACE;
use skep_volume_backup::{Backup, CREDENTIALS, PASSWORD, Repository, SSH_KEYS};

use crate::replica::Replica;

/// The repository, which has not been contacted yet, and the keys of the Secret that restic does not get.
pub(super) fn of(replica: &Replica, schedule: &BackupSchedule) -> Result<(Repository, Vec<String>), String> {
    let spec = &schedule.spec;
    let name = &spec.secret_name;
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
    if spec.has_directory() && !Path::new(&spec.repository).is_dir() {
        return Err(format!(
            "spec.repository: the server of the backups has no directory {}: create it, or mount its disk",
            spec.repository
        ));
    }
    let lacking = SSH_KEYS.iter().find(|key| !secret.data.contains_key(key));
    if let Some(key) = lacking.filter(|_| spec.repository.starts_with("sftp:")) {
        return Err(format!(
            "spec.secretName: Secret {name} lacks the key {key}: sftp needs ssh-privatekey, and known_hosts as `ssh-keyscan HOST` prints it"
        ));
    }
    let repository =
        Repository::new(&spec.repository, |key| secret.text(key)).map_err(|error| error.to_string())?;
    let unused = secret
        .data
        .keys()
        .filter(|key| !CREDENTIALS.contains(&key.as_str()));
    Ok((repository, unused.cloned().collect()))
}

/// Returns its backups, and removes stale locks. A repository that has had a backup is not created again: its disk may only be unmounted.
pub(super) async fn open(
    repository: &Repository,
    schedule: &BackupSchedule,
    unused_keys: &[String],
) -> Result<Vec<Backup>, String> {
    let opened = async {
        match &schedule.status.last_success {
            Some(last) if last.repository == schedule.spec.repository => {
                tokio::try_join!(repository.open(), repository.unlock())
            }
            _ => Ok((repository.open_or_create().await?, repository.unlock().await?)),
        }
    };
    match opened.await {
        Ok((backups, ())) => Ok(backups),
        Err(error) if unused_keys.is_empty() => Err(error.to_string()),
        Err(error) => Err(format!(
            "{error}; restic gets only {} from the Secret, not {}",
            CREDENTIALS.join(", "),
            unused_keys.join(", ")
        )),
    }
}
