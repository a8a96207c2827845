//! Disaster recovery: all servers are lost and replaced from a snapshot, while pods keep running.

use std::{fs, path::Path, time::Duration};

use skep_pki::KeyFile;
use skep_proto::JoinRole;
use skep_server::{Opener, StartMode, Successor};

use super::Cluster;
use crate::trace::note;

/// Saves a snapshot, lets the user continue for a while, and restores it on the first server; the others join that one.
pub(super) async fn start_over(cluster: &mut Cluster, root: &Path) {
    let file = root.join("state.snapshot");
    fs::write(&file, cluster.user.snapshot(&cluster.sockets()).await).unwrap();
    let notes = cluster.notes.clone();
    note!("a snapshot was saved");
    cluster.change_deployment().await;
    cluster.write_note().await;
    tokio::time::sleep(Duration::from_secs(5)).await;

    let servers = cluster.servers.all();
    for name in &servers {
        cluster.servers.lose(name);
    }
    let (first, others) = servers.split_first().unwrap();
    let home = cluster.servers.directory(first);
    let data_dir = home.join("server");
    fs::create_dir_all(&data_dir).unwrap();
    let keys = KeyFile::open(&skep_server::key_file(&data_dir)).unwrap();
    let keys = keys.unlock(None).unwrap();
    let paths = (&*home, &*data_dir);
    skep_server::restore(&file, &Opener::default(), paths, &keys, Successor::SameCluster).unwrap();
    note!("the snapshot was restored");
    cluster.is_restored = true;
    cluster.notes = notes;
    cluster.copies.wanted_again();
    cluster.servers.set_start_mode(first, StartMode::Init);
    cluster.servers.run(std::slice::from_ref(first)).await;

    let socket = cluster.servers.socket(first);
    let uses = u32::try_from(others.len()).unwrap();
    let begin = StartMode::Join {
        servers: vec![cluster.servers.addresses()[first].clone()],
        token: cluster.user.token(&socket, JoinRole::Server, uses).await,
    };
    for name in others {
        cluster.servers.set_start_mode(name, begin.clone());
    }
    cluster.servers.run(others).await;
}
