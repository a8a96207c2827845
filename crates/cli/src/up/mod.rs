//! Runs server and agent in one process.

pub(crate) mod checks;
mod client_config;
mod greeting;
pub(crate) mod listen;
pub(crate) mod logging;
pub(crate) mod naming;
pub(crate) mod networks;
pub(crate) mod notify;
pub(crate) mod parts;
mod readiness;
mod token;

use std::{
    fs::DirBuilder,
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, bail};
use skep_agent::{AgentConfig, ServerAddress};
use skep_server::ServerConfig;

use crate::{commands::up::UpArgs, daemon};

/// Runs server and agent until a signal; writes the client's config once the server answers.
///
/// # Errors
/// If the data folder cannot be used, the server does not start, or a part fails.
pub(crate) async fn run(args: &UpArgs, config_path: &Path) -> anyhow::Result<()> {
    logging::start(&args.log_level)?;
    args.node.check()?;
    let data_dir = data_dir(&args.data_dir)?;
    let host = daemon::launch(&data_dir).await?;
    check_cluster(&data_dir)?;
    let token = token::load_or_make(&data_dir.join("token"))?;
    let server = ServerConfig {
        host: Some(host.clone()),
        ..server_config(args, &data_dir, &token)
    };
    networks::check(&server, &server.data_dir)?;
    let agent = AgentConfig {
        host: Some(host),
        ..agent_config(args, &data_dir)?
    };
    checks::warn_of_missing_rights(&args.docker_host);
    let parts = parts::Parts::start(server, agent.clone());
    parts
        .watch(async |ready| {
            let context = client_config::write(config_path, ready, &token).await;
            greeting::print(ready, &agent, context.as_ref());
            notify::ready();
            tokio::spawn(readiness::tell(ready.socket.clone(), agent.node_name.clone()));
        })
        .await
}

/// The absolute path of the data folder, which is created if it is missing.
///
/// # Errors
/// If it cannot be created or written to.
pub(crate) fn data_dir(path: &Path) -> anyhow::Result<PathBuf> {
    let refused = || {
        let hint = "run as root (`sudo skep up`) or choose another with --data-dir";
        format!("cannot use the data folder {}: {hint}", path.display())
    };
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(path)
        .with_context(refused)?;
    let path = path.canonicalize().with_context(refused)?;
    tempfile::tempfile_in(&path).with_context(refused)?;
    Ok(path)
}

/// Checks that the cluster of this machine's pods still exists: otherwise the agent would attach to a new, empty one.
fn check_cluster(data_dir: &Path) -> anyhow::Result<()> {
    let (server, agent) = (data_dir.join("server"), data_dir.join("agent"));
    // The agent starts after the server has answered: if its folder exists, there was a cluster.
    if !agent.exists() || skep_server::holds_cluster(&server)? {
        return Ok(());
    }
    bail!(
        "{} holds what a cluster runs on this machine, and {} nothing of that cluster: where that is a mount, mount it; or \
         restore a copy (`skep snapshot restore FILE --data-dir {}`); to start over, take the old cluster off this machine \
         first (`skep reset --data-dir {}`)",
        agent.display(),
        server.display(),
        data_dir.display(),
        data_dir.display()
    )
}

fn server_config(args: &UpArgs, data_dir: &Path, token: &str) -> ServerConfig {
    let mut config = ServerConfig {
        data_dir: data_dir.join("server"),
        socket: data_dir.join("skep.sock"),
        listen: args.address(),
        token: token.to_owned(),
        pod_cidr: args.pod_cidr.clone(),
        ..ServerConfig::new("")
    };
    args.network.apply(&mut config);
    args.policy.apply(&mut config);
    args.access.apply(&mut config);
    args.history.apply(&mut config);
    args.recovery.apply(&mut config);
    config
}

fn agent_config(args: &UpArgs, data_dir: &Path) -> anyhow::Result<AgentConfig> {
    let mut config = AgentConfig {
        data_dir: data_dir.join("agent"),
        server: ServerAddress::Unix(data_dir.join("skep.sock")),
        docker_host: args.docker_host.clone(),
        ..AgentConfig::default()
    };
    args.node.apply(&mut config);
    naming::name_node(&mut config, args.node.node_name.as_deref())?;
    Ok(config)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn the_data_folder_is_for_its_owner_only() {
        let folder = tempfile::tempdir().unwrap();
        let made = data_dir(&folder.path().join("a/b")).unwrap();
        assert_eq!(made.metadata().unwrap().permissions().mode() & 0o777, 0o700);
        assert!(made.is_absolute());
    }

    #[test]
    fn a_cluster_whose_state_is_gone_is_not_begun_anew() {
        let folder = tempfile::tempdir().unwrap();
        check_cluster(folder.path()).unwrap();
        std::fs::create_dir_all(folder.path().join("server")).unwrap();
        check_cluster(folder.path()).unwrap();
        std::fs::create_dir_all(folder.path().join("agent")).unwrap();
        let error = check_cluster(folder.path()).unwrap_err().to_string();
        assert!(
            error.contains("mount it") && error.contains("snapshot restore"),
            "{error}"
        );
    }

    #[test]
    fn a_data_folder_that_cannot_be_says_what_to_do() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let error = data_dir(&file.path().join("below")).unwrap_err().to_string();
        assert!(error.contains("--data-dir"), "{error}");
    }
}
