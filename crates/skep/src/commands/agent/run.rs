//! Runs the agent as a process.

use std::{path::Path, process::ExitCode};

use anyhow::bail;
use skep_agent::{AgentConfig, ServerAddress, TlsFiles};
use skep_server::Ready;

use super::RunArgs;
use crate::up::{checks, data_dir, logging, naming::name_node, notify, parts::Parts};

/// Runs the agent until a signal.
///
/// # Errors
/// If it cannot join or start, or fails.
pub(super) async fn run(args: &RunArgs) -> anyhow::Result<ExitCode> {
    logging::start(&args.log_level)?;
    args.node.check()?;
    let directory = data_dir(&args.data_dir)?;
    let host = Some(crate::daemon::launch(&directory).await?);
    let config = AgentConfig {
        host,
        ..config(args, &directory)?
    };
    checks::warn_of_missing(&config);
    tracing::info!(node = config.node_name, "skep agent starts");
    let parts = Parts::agent(config);
    notify::ready();
    parts.watch(async |_: &Ready| {}).await?;
    Ok(ExitCode::SUCCESS)
}

fn config(args: &RunArgs, directory: &Path) -> anyhow::Result<AgentConfig> {
    let files = TlsFiles::in_data_dir(directory);
    if !files.has_joined() && (args.join.is_empty() || args.token.is_none()) {
        bail!(
            "this machine has not joined a cluster yet: run `skep token create --role agent` on a server, \
             then here `skep agent --join SERVER --token TOKEN`"
        );
    }
    let mut config = AgentConfig {
        data_dir: directory.to_owned(),
        server: ServerAddress::Tls {
            addresses: args.join.clone(),
            files,
            join_token: args.token.clone(),
        },
        docker_host: args.docker_host.clone(),
        ..AgentConfig::default()
    };
    args.node.apply(&mut config);
    name_node(&mut config, args.node.node_name.as_deref())?;
    Ok(config)
}
