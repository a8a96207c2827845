//! Detects whether the cluster of a snapshot is still running.

use std::{path::Path, time::Duration};

use futures::future::join_all;
use skep_api::{ObjectKey, Secret};
use skep_pki::{Bundle, CaHash, Connector, pinned_client_config};
use skep_state::State;
use skep_store::Member;
use tokio::{task::spawn_blocking, time::timeout};

use super::SnapshotSummary;
use crate::{Opener, ServerError, join::CA_SECRET};

/// Timeout for a server's answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

/// The summary of a snapshot, and the servers of its cluster that still run, as name and `host:port`: those that answer at
/// the address in the snapshot with a certificate of the cluster's CA. Servers that listen only on a Unix socket are not
/// found.
///
/// # Errors
/// If the file cannot be decrypted or is damaged.
pub async fn survey(
    file: &Path,
    opener: &Opener,
) -> Result<(SnapshotSummary, Vec<(String, String)>), ServerError> {
    let file = file.to_owned();
    let vault = opener.vault();
    let loaded = spawn_blocking(move || skep_store::load(&file, vault)).await;
    let (summary, state) = loaded.expect("a file is read without a panic")?;
    let Some(ca) = ca_in(&state) else {
        return Ok((summary.into(), Vec::new()));
    };
    let probes = summary.members.clone().into_iter().map(|member| async move {
        let is_running = is_running(&member, ca).await;
        is_running.then_some((member.name, member.address))
    });
    let living = join_all(probes).await.into_iter().flatten().collect();
    Ok((summary.into(), living))
}

async fn is_running(member: &Member, ca: CaHash) -> bool {
    let connector = Connector::new(pinned_client_config(ca));
    let answers = timeout(ANSWER_TIMEOUT, connector.connect(&member.address)).await;
    !member.address.is_empty() && matches!(answers, Ok(Ok(_)))
}

/// The active CA of a cluster; certificates of its successors lead back to it.
fn ca_in(state: &State) -> Option<CaHash> {
    let secret = state.get::<Secret>(&ObjectKey::new(CA_SECRET.0, CA_SECRET.1))?;
    let pem = secret.bytes("ca.crt")?;
    Bundle::from_pem(&String::from_utf8(pem).ok()?)
        .ok()?
        .hashes()
        .next()
}
