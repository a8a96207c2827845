//! Runs the server as a process.

use std::{
    path::{Path, PathBuf},
    process::ExitCode,
};

use skep_server::{StartMode, ClusterConfig, Ready, ServerConfig, ServerError};

use super::RunArgs;
use crate::up::{data_dir, logging, networks, notify, parts::Parts};

mod admin_config;

pub(crate) const PORT: u16 = 7443;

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

pub(crate) fn has_left(error: &anyhow::Error) -> bool {
    matches!(error.downcast_ref::<ServerError>(), Some(ServerError::Left))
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
    config.heartbeat = args.heartbeat_interval;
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

/// Adds the default port if only the host is given; an IPv6 address gets brackets.
pub(crate) fn with_port(address: &str, port: u16) -> String {
    if address.parse::<std::net::Ipv6Addr>().is_ok() {
        return format!("[{address}]:{port}");
    }
    let after_host = address.rsplit(']').next().unwrap_or(address);
    if after_host.contains(':') {
        address.to_owned()
    } else {
        format!("{address}:{port}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_that_is_none_is_refused_before_anybody_is_asked() {
        use super::super::server_address;
        assert_eq!(server_address("10.0.0.1").as_deref(), Ok("10.0.0.1:7443"));
        for wrong in ["bad addr", "", "a:x", "a:0", ":7443", "https://a:7443"] {
            assert!(server_address(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_port_is_added_where_there_is_none() {
        for (given, whole) in [
            ("a.example", "a.example:7443"),
            ("10.0.0.1", "10.0.0.1:7443"),
            ("10.0.0.1:9", "10.0.0.1:9"),
            ("fd00::1", "[fd00::1]:7443"),
            ("[fd00::1]", "[fd00::1]:7443"),
            ("[fd00::1]:9", "[fd00::1]:9"),
        ] {
            assert_eq!(with_port(given, PORT), whole);
        }
    }
}
