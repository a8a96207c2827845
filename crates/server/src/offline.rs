//! Operations on the files of a stopped server: recovery, restore, inspection.

mod probe;

use std::path::Path;

use skep_api::{Kind, ObjectKey, Service};
use skep_pki::Keys;
use skep_store::{Member, StoreConfig, Successor, Summary};

pub use self::probe::survey;
use crate::{Opener, ServerError, identity, seal};

/// Summary of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotSummary {
    /// The revision of the state.
    pub revision: u64,
    /// Number of objects by plural kind, such as `pods`; kinds without objects are omitted.
    pub objects: Vec<(&'static str, usize)>,
    /// Id of the cluster; empty if unknown.
    pub cluster_id: String,
    /// The servers of that cluster at the time: name and `host:port`.
    pub servers: Vec<(String, String)>,
    /// The file's size.
    pub bytes: u64,
}

/// A server that was recovered as the only one of its cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recovered {
    /// Its number.
    pub id: u64,
    /// Its name; empty for a server of `skep up`.
    pub name: String,
    /// The revision of its state.
    pub revision: u64,
}

/// Checks that the directories belong to a server. Blocks.
///
/// # Errors
/// If they do not, or cannot be read.
pub fn check_home(home: &Path, data_dir: &Path) -> Result<(), ServerError> {
    server_of(home, data_dir).map(drop)
}

/// The server of this home directory; without a home, the single server of `skep up`.
fn server_of(home: &Path, data_dir: &Path) -> Result<Member, ServerError> {
    match identity::member_of(home) {
        Err(_) if skep_store::is_in_use(data_dir)? => Ok(Member::new(1, "", "")),
        member => member,
    }
}

/// True if the data directory holds a cluster's state; false if it is missing or empty, or the cluster was never created.
/// Blocks.
///
/// # Errors
/// If it cannot be read, or does not belong to a store.
pub fn holds_cluster(data_dir: &Path) -> Result<bool, ServerError> {
    Ok(skep_store::is_in_use(data_dir)?)
}

/// Encrypts the secrets in a server's home directory, such as the key of its certificate, with the newest of these keys. The
/// server must not run. Blocks.
///
/// # Errors
/// If a file cannot be read, decrypted or written.
pub fn seal_home(home: &Path, keys: &Keys) -> Result<(), ServerError> {
    identity::reseal(home, &keys.sealer())
}

/// Turns a server whose cluster has lost its quorum into the only one of its cluster. It must not be running, and the other
/// servers must never run again. Blocks.
///
/// # Errors
/// If there is no server's data, it is damaged, or the server runs.
pub fn recover(home: &Path, data_dir: &Path, keys: &mut Keys) -> Result<Recovered, ServerError> {
    let member = server_of(home, data_dir)?;
    let vault = seal::vault(keys);
    let config = StoreConfig::new(data_dir).member(member.clone());
    let kept = skep_store::recover(&config.vault(vault.clone()))?;
    let Member { id, name, address } = member;
    if !address.is_empty() {
        identity::reseal(home, &keys.sealer())?;
        identity::mark_entered(home)?;
    }
    seal::forget_old(keys, data_dir, &vault)?;
    Ok(Recovered {
        id,
        name,
        revision: kept.revision,
    })
}

/// Reads and verifies a snapshot file. Blocks.
///
/// # Errors
/// If the file cannot be read or decrypted, or is damaged.
pub fn inspect(file: &Path, opener: &Opener) -> Result<SnapshotSummary, ServerError> {
    Ok(skep_store::inspect(file, opener.vault())?.into())
}

/// The private keys of SealedSecrets in an unencrypted snapshot, in PEM; empty if it has none. Blocks.
///
/// # Errors
/// If the file cannot be read, or is damaged.
pub fn sealing_keys(file: &Path) -> Result<String, ServerError> {
    let (_, state) = skep_store::load(file, None)?;
    Ok(skep_server_secrets::KeyRing::of(&state).export())
}

/// The IPv4 range of cluster IPs in an unencrypted snapshot. It is a flag of each server, which a new machine has to be given. Blocks.
///
/// # Errors
/// If the file cannot be read, or is damaged.
pub fn service_range(file: &Path) -> Result<Option<String>, ServerError> {
    let (_, state) = skep_store::load(file, None)?;
    let ranges = state.object(Kind::ServiceCIDR, &ObjectKey::cluster(Service::api_key().name));
    let ranges = ranges.map_or_default(|object| object.to_value());
    Ok(ranges["spec"]["cidrs"][0]
        .as_str()
        .filter(|range| !range.contains(':'))
        .map(str::to_owned))
}

/// Creates the data directory of a single-server cluster from a snapshot, encrypted with these keys. A machine with a server's
/// home directory keeps its identity. Blocks.
///
/// # Errors
/// If the file cannot be decrypted or is damaged, or the directory is not empty.
pub fn restore(
    file: &Path,
    opener: &Opener,
    (home, data_dir): (&Path, &Path),
    keys: &Keys,
    successor: Successor,
) -> Result<SnapshotSummary, ServerError> {
    let mut config = StoreConfig::new(data_dir).vault(seal::vault(keys));
    // Name and address are set when the server is started.
    let known = identity::member_of(home).ok();
    if let Some(known) = &known {
        config.member.id = known.id;
    }
    let kept = skep_store::restore(file, opener.vault(), &config, successor)?;
    if known.is_some() {
        identity::mark_entered(home)?;
    }
    Ok(kept.into())
}

impl From<Summary> for SnapshotSummary {
    fn from(summary: Summary) -> Self {
        let objects = summary.objects.into_iter();
        let servers = summary.members.into_iter();
        Self {
            revision: summary.revision,
            objects: objects.map(|(kind, count)| (kind.plural(), count)).collect(),
            cluster_id: summary.cluster_id,
            servers: servers.map(|member| (member.name, member.address)).collect(),
            bytes: summary.bytes,
        }
    }
}
