//! Runs the server as a process.

use std::{
    path::{Path, PathBuf},
    process::ExitCode,
};

use skep_server::{ClusterConfig, Ready, ServerConfig, StartMode};

use super::RunArgs;
use crate::{
    args::address::with_port,
    up::{
        data_dir, logging, networks, notify,
        parts::{Parts, has_left},
    },
};

mod admin_config;

/// Runs the server until a signal, or until it is removed from its cluster.
///
/// # Errors
/// If it does not start, or fails.
pub(super) async fn run(args: &RunArgs, config_path: &Path) -> anyhow::Result<ExitCode> {
    logging::start(&args.log_level)?;
    let directory = data_dir(&args.data_dir)?;
    let host = Some(crate::daemon::launch(&directory).await?);
    let config = ServerConfig {
        host,
        ..config(args, &directory)
    };
    let name = server_name(args);
    let init = args.init;
    if init {
        networks::check(&config, &config.data_dir)?;
    }
    let ended = Parts::server(config)
        .watch(async |ready: &Ready| {
            tracing::info!(
                name,
                address = ready.address.map(|address| address.to_string()),
                "skep server is up"
            );
            if init {
                admin_config::write(config_path, &ready.socket).await;
            }
            notify::ready();
        })
        .await;
    match ended {
        Err(error) if has_left(&error) => {
            tracing::info!("{error:#}");
            Ok(ExitCode::SUCCESS)
        }
        ended => ended.map(|()| ExitCode::SUCCESS),
    }
}

fn config(args: &RunArgs, directory: &Path) -> ServerConfig {
    let mut config = ServerConfig {
        data_dir: directory.join("server"),
        socket: directory.join("skep.sock"),
        is_witness: args.witness,
        hints: args.join.clone(),
        cluster: Some(cluster(args, directory.to_owned())),
        ..ServerConfig::new("")
    };
    args.network.apply(&mut config);
    args.policy.apply(&mut config);
    args.access.apply(&mut config);
    args.history.apply(&mut config);
    args.recovery.apply(&mut config);
    config.history.take_if(|_| args.witness);
    config
}

fn cluster(args: &RunArgs, home: PathBuf) -> ClusterConfig {
    let begin = match (&args.token, args.init) {
        (_, true) => StartMode::Init,
        (Some(token), _) if !args.join.is_empty() => StartMode::Join {
            servers: args.join.clone(),
            token: token.clone(),
        },
        _ => StartMode::Resume,
    };
    let advertise = args.advertise.clone().unwrap_or_else(skep_agent::host_name);
    let advertise = with_port(&advertise, args.listen.port());
    let mut listen = args.listen;
    // A socket for all addresses of IPv6 takes those of IPv4 too.
    if advertise.starts_with('[') && listen.ip().is_unspecified() {
        listen.set_ip(std::net::Ipv6Addr::UNSPECIFIED.into());
    }
    ClusterConfig {
        home,
        begin,
        name: server_name(args),
        listen,
        advertise,
        learner: args.learner,
        new_node: None,
    }
}

fn server_name(args: &RunArgs) -> String {
    args.name.clone().unwrap_or_else(skep_agent::host_name)
}
