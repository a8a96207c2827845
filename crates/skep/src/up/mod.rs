//! Runs server and agent in one process: as a single machine, or with the role that the machine has in a larger cluster.

mod advertised;
pub(crate) mod args;
pub(crate) mod checks;
mod client_config;
mod greeting;
mod join;
pub(crate) mod listen;
pub(crate) mod logging;
pub(crate) mod naming;
pub(crate) mod networks;
pub(crate) mod notify;
pub(crate) mod parts;
mod plan;
mod readiness;
mod record;
mod token;

use std::{
    fs::DirBuilder,
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::Context as _;
use skep_agent::{AgentConfig, ServerAddress, TlsFiles};
use skep_server::{Ready, ServerConfig};
use skep_upgrade::Host;

pub(crate) use self::record::{Role, has_record};
use self::{
    args::UpArgs,
    join::JoinLine,
    parts::{Parts, has_left},
    record::Record,
};
use crate::daemon;

/// How long the start waits for the client's config, which needs a quorum.
const CONFIG_WAIT: Duration = Duration::from_secs(5);

/// Runs the machine's server and agent until a signal; writes the client's config once the server answers.
///
/// # Errors
/// If the data directory cannot be used, the cluster refuses the machine, the server does not start, or a part fails.
pub(crate) async fn run(args: &UpArgs, config_path: &Path) -> anyhow::Result<()> {
    logging::start(&args.log_level)?;
    args.node.check()?;
    let data_dir = data_dir(&args.data_dir)?;
    let host = daemon::launch(&data_dir).await?;
    let before = Record::load(&data_dir)?;
    let line = JoinLine::pending(args, &before, &data_dir)?;
    let mut agent = agent_config(args, &data_dir, host.clone())?;
    let record = plan::record(args, before.clone(), line.as_ref(), &agent.node_ip, &data_dir)?;
    let joined = Record {
        token_id: line
            .as_ref()
            .map_or(record.token_id.as_str(), |line| line.token.id())
            .to_owned(),
        network: args.network.or(&record.network),
        ..record.clone()
    };
    if record.role.is_some() {
        let own = record.advertised.iter().map(|own| own.address.clone());
        agent.server = ServerAddress::Tls {
            addresses: own.chain(args.join.iter().cloned()).collect(),
            files: TlsFiles::in_data_dir(&agent.data_dir),
            join_token: None,
        };
    }
    if record.role != Some(Role::Witness) {
        checks::warn_of_missing(&agent);
        if line.is_some() {
            skep_agent::check_data_dir(&agent).context("this machine has not joined")?;
        }
    }
    if !record.has_server() {
        if let Some(line) = &line {
            line.join_as_node(&args.join, &agent, &data_dir).await?;
        }
        joined.save(&data_dir)?;
        return run_node(agent).await;
    }
    let server = ServerConfig {
        token: token::load_or_make(&data_dir.join("token"))?,
        ..plan::server(args, &record, line.as_ref(), &agent, &data_dir)
    };
    record.save(&data_dir)?;
    match run_server(server, agent, &joined, (&data_dir, config_path)).await {
        Err(error) if has_left(&error) => stay_as_node(joined, &data_dir, &host),
        // The machine has not joined.
        ended if line.is_some() && !skep_server::holds_cluster(&data_dir.join("server"))? => {
            before.save(&data_dir).and(ended)
        }
        ended => ended,
    }
}

async fn run_node(agent: AgentConfig) -> anyhow::Result<()> {
    tracing::info!(node = agent.node_name, "skep is up, as a node of its cluster");
    let parts = Parts::agent(agent);
    notify::ready();
    parts.watch(async |_: &Ready| {}).await
}

/// Runs the server and, unless it is a witness, the agent. `record` is saved once the server is a member.
async fn run_server(
    server: ServerConfig,
    mut agent: AgentConfig,
    record: &Record,
    (data_dir, config_path): (&Path, &Path),
) -> anyhow::Result<()> {
    if let (Some(cluster), Some(host)) = (&server.cluster, &server.host) {
        agent.server_name.clone_from(&cluster.name);
        host.set_companion_ready(server.is_witness);
        tokio::spawn(futures::future::OptionFuture::from(
            record.advertised.clone().map(|own| own.follow(host.clone())),
        ));
    }
    let token = server.token.clone();
    let config_path = config_path.to_owned();
    let is_witness = server.is_witness;
    let is_member = server.cluster.is_some();
    let parts = if is_witness {
        Parts::server(server)
    } else {
        Parts::start(server, agent.clone())
    };
    let up = async move |ready: &Ready| {
        if let Err(error) = record.save(data_dir) {
            tracing::warn!("{error:#}");
        }
        if !is_witness {
            tokio::spawn(readiness::log_changes(
                ready.socket.clone(),
                agent.node_name.clone(),
                agent.server.clone(),
            ));
        }
        let ready = ready.clone();
        let greeted = tokio::spawn(async move {
            let context = client_config::write(&config_path, &ready, &token).await;
            greeting::print(&ready, &agent, context.as_ref());
            if let Some(written) = context.filter(|_| is_member) {
                tokio::spawn(client_config::follow(config_path, ready.socket.clone(), written));
            }
        });
        drop(tokio::time::timeout(CONFIG_WAIT, greeted).await);
        notify::ready();
    };
    parts.watch(up).await
}

/// After the machine's server has left the cluster, its node goes on.
fn stay_as_node(record: Record, data_dir: &Path, host: &Host) -> anyhow::Result<()> {
    if record.role == Some(Role::Witness) {
        tracing::info!("this witness has left its cluster");
        return Ok(());
    }
    let node = Record {
        role: Some(Role::Node),
        token_id: record.token_id,
        ..Record::default()
    };
    node.save(data_dir)?;
    tracing::info!("this machine's server has left the cluster: it goes on as a node");
    Err(host.restart()).context("cannot restart")
}

/// The absolute path of the data directory, which is created if it is missing.
///
/// # Errors
/// If it cannot be created or written to.
pub(crate) fn data_dir(path: &Path) -> anyhow::Result<PathBuf> {
    let refused = || {
        let hint = "run as root (`sudo skep up`) or choose another with --data-dir";
        format!("cannot use the data directory {}: {hint}", path.display())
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

fn agent_config(args: &UpArgs, data_dir: &Path, host: Host) -> anyhow::Result<AgentConfig> {
    let mut config = AgentConfig {
        data_dir: data_dir.join("agent"),
        server: ServerAddress::Unix(data_dir.join("skep.sock")),
        docker_host: args.docker_host.clone(),
        host: Some(host),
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
    fn the_data_directory_is_for_its_owner_only() {
        let directory = tempfile::tempdir().unwrap();
        let made = data_dir(&directory.path().join("a/b")).unwrap();
        assert_eq!(made.metadata().unwrap().permissions().mode() & 0o777, 0o700);
        assert!(made.is_absolute());
    }

    #[test]
    fn an_unusable_data_directory_gets_a_hint() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let error = data_dir(&file.path().join("below")).unwrap_err().to_string();
        assert!(error.contains("--data-dir"), "{error}");
    }
}
