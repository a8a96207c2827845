//! Writes the cluster's context to the client's config file, and keeps its addresses current.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use skep_client::{
    config::{ClusterEntry, Config, UserEntry, admin_request, entries, may_go},
    members::server_urls,
    target::Target,
};
use skep_grpc::{members_client::MembersClient, trust_client::TrustClient};
use skep_pki::KeyPairFile;
use skep_proto::ListMembersRequest;
use skep_server::Ready;

/// Name of cluster, user and context.
const NAME: &str = "skep";

/// Interval between requests for a certificate while there is no quorum.
const QUORUM_PAUSE: Duration = Duration::from_secs(1);

/// Interval between requests for the addresses of the API and the servers.
const REFRESH_EVERY: Duration = Duration::from_secs(10);

/// The context of the new cluster.
pub(super) struct Written {
    /// Its name.
    pub(super) context: String,
    /// False if the config file has another current context.
    pub(super) current: bool,
}

/// Adds the cluster to the config file. If that fails, only prints the remedy.
pub(super) async fn write(path: &Path, ready: &Ready, token: &str) -> Option<Written> {
    let socket = &ready.socket;
    let entries = match ready.address {
        Some(_) => over_tls(socket, token).await,
        None => Ok(over_socket(socket, token)),
    };
    match entries.and_then(|entries| merge(path, entries)) {
        Ok(written) => Some(written),
        Err(error) => {
            let address = server_address(socket);
            tracing::warn!("the client's config is not written: {error:#}; use `skep --server {address}`");
            None
        }
    }
}

/// Updates the written entry whenever the addresses of the API or the servers change, for ever.
pub(super) async fn follow(path: PathBuf, socket: PathBuf, written: Written) {
    let mut known = Vec::new();
    loop {
        tokio::time::sleep(REFRESH_EVERY).await;
        if let Ok(servers) = list_servers(&socket).await
            && servers != known
        {
            known.clone_from(&servers);
            if let Err(error) = refresh(&path, &written.context, &socket, servers) {
                tracing::warn!("the client's config keeps its old addresses: {error:#}");
            }
        }
    }
}

async fn list_servers(socket: &Path) -> anyhow::Result<Vec<String>> {
    let channel = Target::socket(socket).channel(Duration::ZERO).await?;
    let listed = MembersClient::new(channel).list(ListMembersRequest {}).await?;
    Ok(server_urls(listed.get_ref()))
}

/// An entry that was removed or replaced since the start is left alone.
fn refresh(path: &Path, name: &str, socket: &Path, servers: Vec<String>) -> anyhow::Result<()> {
    let mut config = Config::load(path)?.unwrap_or_default();
    let own = config
        .cluster_mut(name)
        .filter(|cluster| cluster.socket() == Some(socket) && cluster.server.starts_with("https://"));
    if own.is_some_and(|cluster| cluster.set_servers(servers)) {
        config.save(path)?;
    }
    Ok(())
}

/// Entries that kubectl can use too. The token takes over for `skep` once the certificate has expired.
async fn over_tls(socket: &Path, token: &str) -> anyhow::Result<(ClusterEntry, UserEntry)> {
    let mut trust = TrustClient::new(Target::socket(socket).channel(Duration::from_secs(30)).await?);
    let key = KeyPairFile::generate();
    let issued = loop {
        match trust.issue_user(admin_request(&key)).await {
            // The other servers may start later.
            Err(status) if status.code() == tonic::Code::Unavailable => {
                tokio::time::sleep(QUORUM_PAUSE).await;
            }
            issued => break issued?,
        }
    };
    let (mut cluster, user) = entries(issued.get_ref(), &key);
    cluster.set_socket(Some(socket));
    Ok((
        cluster,
        UserEntry {
            token: token.to_owned(),
            ..user
        },
    ))
}

fn over_socket(socket: &Path, token: &str) -> (ClusterEntry, UserEntry) {
    let cluster = ClusterEntry {
        server: server_address(socket),
        ..ClusterEntry::default()
    };
    (
        cluster,
        UserEntry {
            token: token.to_owned(),
            ..UserEntry::default()
        },
    )
}

fn merge(path: &Path, (own, user): (ClusterEntry, UserEntry)) -> anyhow::Result<Written> {
    let before = Config::load(path)?.unwrap_or_default();
    let mut config = before.clone();
    // Entries for another cluster are kept.
    let name = config.name_for(NAME, |cluster, user| {
        cluster.socket() == own.socket() || may_go(cluster, user)
    });
    config.set_entries(&name, own, user);
    if config != before {
        config.save(path)?;
    }
    Ok(Written {
        current: config.current_context == name,
        context: name,
    })
}

fn server_address(socket: &Path) -> String {
    format!("unix://{}", socket.display())
}

#[cfg(test)]
mod tests {
    use std::{fs, os::unix::fs::PermissionsExt};

    use super::*;

    #[test]
    fn a_new_config_reaches_the_cluster() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("new/config");
        let written = merge(&path, over_socket(Path::new("/data/skep.sock"), "secret")).unwrap();
        assert!(written.current);
        let config = Config::load(&path).unwrap().unwrap();
        assert_eq!(config.cluster(NAME).unwrap().server, "unix:///data/skep.sock");
        assert_eq!(config.user(NAME).unwrap().token, "secret");
        assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    }

    #[test]
    fn other_clusters_stay_and_keep_being_current() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("config");
        let mut other = Config::default();
        other.set_cluster("elsewhere", "unix:///elsewhere.sock", "");
        other.save(&path).unwrap();
        let written = merge(&path, over_socket(Path::new("/data/skep.sock"), "secret")).unwrap();
        assert!(!written.current);
        let config = Config::load(&path).unwrap().unwrap();
        assert_eq!(config.current_context, "elsewhere");
        assert!(config.cluster("elsewhere").is_some() && config.cluster(NAME).is_some());
    }

    #[test]
    fn only_the_machines_own_entry_gets_new_addresses() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("config");
        let old = "https://10.0.0.100:443";
        let new = "https://10.1.0.100:443";
        let mut cluster = ClusterEntry {
            server: old.to_owned(),
            ..ClusterEntry::default()
        };
        cluster.set_socket(Some(Path::new("/data/skep.sock")));
        merge(&path, (cluster, UserEntry::default())).unwrap();
        for (socket, expected) in [("/other/skep.sock", old), ("/data/skep.sock", new)] {
            refresh(&path, NAME, Path::new(socket), vec![new.to_owned()]).unwrap();
            let config = Config::load(&path).unwrap().unwrap();
            assert_eq!(config.cluster(NAME).unwrap().server, expected);
        }
    }

    #[test]
    fn a_broken_config_is_left_alone() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("config");
        fs::write(&path, "clusters: 7\n").unwrap();
        assert!(merge(&path, over_socket(Path::new("/data/skep.sock"), "secret")).is_err());
        assert_eq!(fs::read_to_string(&path).unwrap(), "clusters: 7\n");
    }
}
