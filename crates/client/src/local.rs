//! What a client without a config finds of skep on its own machine.

use std::{
    io::ErrorKind,
    path::{Path, PathBuf},
};

use anyhow::bail;

/// The default data directory of the daemons.
pub(crate) const DATA_DIR: &str = "/var/lib/skep";

/// The socket of the machine's server: root needs no config there.
///
/// # Errors
/// If there is none; the message says how this machine reaches a cluster.
pub(crate) fn server_socket(data_dir: &Path) -> anyhow::Result<PathBuf> {
    let socket = data_dir.join("skep.sock");
    match socket.try_exists() {
        Ok(true) => return Ok(socket),
        Err(error) if error.kind() == ErrorKind::PermissionDenied => bail!(
            "no cluster is configured, and {} is not yours: use sudo, or copy an administrator's ~/.skep/config",
            data_dir.display()
        ),
        _ => {}
    }
    if data_dir.join("server/LOCK").exists() {
        bail!(
            "no cluster is configured, and this machine's server is stopped: start it, or name another with --server"
        );
    }
    // The sockets of `skep agent`, and of a `skep up` that has joined as a node.
    let agents = ["agent.sock", "agent/agent.sock"];
    if agents.iter().any(|name| data_dir.join(name).exists()) {
        bail!(
            "no cluster is configured, and this machine is a node without a server: run the command on a server, or copy ~/.skep/config from there"
        );
    }
    bail!("no cluster is configured: run `skep up` on this machine first, or name one with --server")
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn found(files: &[&str]) -> String {
        let data = tempfile::tempdir().unwrap();
        for file in files.iter().map(|file| data.path().join(file)) {
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, "").unwrap();
        }
        match server_socket(data.path()) {
            Ok(socket) => socket.strip_prefix(data.path()).unwrap().display().to_string(),
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn only_a_machine_without_skep_is_told_to_start_it() {
        assert!(found(&[]).contains("run `skep up`"));
        assert!(found(&["agent.sock"]).contains("run the command on a server"));
        assert!(found(&["agent/agent.sock"]).contains("run the command on a server"));
        assert_eq!(found(&["agent/agent.sock", "skep.sock"]), "skep.sock");
    }

    #[test]
    fn a_stopped_server_is_not_taken_for_a_node() {
        assert!(found(&["agent/agent.sock", "server/LOCK"]).contains("server is stopped"));
        assert_eq!(found(&["server/LOCK", "skep.sock"]), "skep.sock");
    }
}
