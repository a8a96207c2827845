//! Decides from the flags and the machine's record what `skep up` runs, and configures its server.

use std::{net::TcpListener, path::Path, sync::Arc};

use anyhow::{Context as _, bail, ensure};
use skep_agent::{AgentConfig, NodeIp, TlsFiles};
use skep_server::{ClusterConfig, OpenHook, ServerConfig, StartMode, holds_cluster};
use skep_upgrade::Host;

use super::{
    advertised::Advertised,
    args::UpArgs,
    join::JoinLine,
    networks,
    record::{Record, Role},
};
use crate::args::address::PORT;

/// The record for this start.
///
/// # Errors
/// If the cluster's data is missing, its address ranges collide with the machine's, or a server has no address.
pub(super) fn record(
    args: &UpArgs,
    mut record: Record,
    line: Option<&JoinLine>,
    node_ip: &NodeIp,
    data_dir: &Path,
) -> anyhow::Result<Record> {
    if let Some(line) = line {
        (record.role, record.network) = (Some(line.role), args.network.clone());
        if line.role != Role::Witness {
            networks::check_joined(&record.network)?;
        }
    } else if record.role.is_none() || record.is_first {
        check_cluster(data_dir)?;
        if !holds_cluster(&data_dir.join("server"))? {
            record.network = args.network.or(&networks::choose(&args.network)?);
        }
    }
    let known = record.advertised.take();
    let known_port = known.as_ref().map(|known| known.listen().port());
    let port = known_port.unwrap_or_else(|| port(args));
    let stated = args.advertise.as_ref().map(|text| Advertised::stated(text, port));
    match (record.role, stated.transpose()?.or(known)) {
        (None, None) => {}
        (None, Some(advertised)) => record.open(advertised),
        (Some(Role::Node), stated) => {
            if stated.is_some() {
                tracing::warn!(
                    "--advertise is the address of a server, and this machine is only a node: see --node-ip"
                );
            }
        }
        (Some(_), Some(known)) => record.advertised = known.successor().or(Some(known)),
        (Some(_), None) => record.advertised = Some(Advertised::detect(node_ip, &args.join, port)?),
    }
    Ok(record)
}

/// That of `--listen`, if it names one.
fn port(args: &UpArgs) -> u16 {
    let port = args.address().map(|address| address.port());
    port.filter(|port| *port != 0).unwrap_or(PORT)
}

/// Checks that the cluster of this machine's pods still exists: otherwise the agent would attach to a new, empty one.
fn check_cluster(data_dir: &Path) -> anyhow::Result<()> {
    let server = data_dir.join("server");
    let agent = data_dir.join("agent");
    // The agent starts after the server has answered: if its directory exists, there was a cluster.
    if !agent.exists() || holds_cluster(&server)? {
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

/// The server's configuration, without its token.
pub(super) fn server(
    args: &UpArgs,
    record: &Record,
    line: Option<&JoinLine>,
    agent: &AgentConfig,
    data_dir: &Path,
) -> ServerConfig {
    let mut config = ServerConfig {
        data_dir: data_dir.join("server"),
        socket: data_dir.join("skep.sock"),
        listen: args.address(),
        host: agent.host.clone(),
        open: agent
            .host
            .clone()
            .map(|host| open_hook(args, host, agent.node_ip.clone(), data_dir)),
        hints: args.join.clone(),
        ..ServerConfig::new("")
    };
    args.network.or(&record.network).apply(&mut config);
    args.policy.apply(&mut config);
    args.access.apply(&mut config);
    args.history.apply(&mut config);
    args.recovery.apply(&mut config);
    if record.role == Some(Role::Witness) {
        (config.is_witness, config.history) = (true, None);
    }
    let needs_certificate = !config.is_witness && !TlsFiles::in_data_dir(&agent.data_dir).has_joined();
    config.cluster = record.advertised.as_ref().map(|advertised| ClusterConfig {
        home: data_dir.to_owned(),
        begin: match line {
            Some(line) => StartMode::Join {
                servers: args.join.clone(),
                token: line.token.to_string(),
            },
            None if record.is_first => StartMode::Init,
            None => StartMode::Resume,
        },
        name: skep_server::server_name_in(data_dir).unwrap_or_else(|| agent.node_name.clone()),
        listen: advertised.listen(),
        advertise: advertised.address.clone(),
        learner: false,
        new_node: needs_certificate.then(|| agent.node_name.clone()),
    });
    config
}

/// Records that the server is open, and restarts it. What would keep it from starting again is refused before.
fn open_hook(args: &UpArgs, host: Host, node_ip: NodeIp, data_dir: &Path) -> OpenHook {
    let port = port(args);
    let loopback = args.address();
    let data_dir = data_dir.to_owned();
    let open = move |stated: &str| {
        let advertised = match stated {
            "" => Advertised::detect(&node_ip, &[], port)?,
            stated => Advertised::stated(stated, port)?,
        };
        ensure!(
            !host.needs_passphrase(),
            "the server has to restart, and then needs its passphrase: start it once with `skep up --advertise {}`, and unlock it",
            advertised.address
        );
        let listen = advertised.listen();
        if loopback.is_none_or(|own| own.port() != listen.port()) {
            TcpListener::bind(listen).with_context(|| {
                format!("choose another port with --advertise: cannot listen on {listen}")
            })?;
        }
        let mut record = Record::load(&data_dir)?;
        record.open(advertised);
        record.save(&data_dir)?;
        host.request_restart();
        Ok(())
    };
    OpenHook(Arc::new(move |stated| {
        open(stated).map_err(|error| format!("{error:#}"))
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cluster_whose_state_is_gone_is_not_begun_anew() {
        let directory = tempfile::tempdir().unwrap();
        check_cluster(directory.path()).unwrap();
        std::fs::create_dir_all(directory.path().join("server")).unwrap();
        check_cluster(directory.path()).unwrap();
        std::fs::create_dir_all(directory.path().join("agent")).unwrap();
        let error = check_cluster(directory.path()).unwrap_err().to_string();
        assert!(
            error.contains("mount it") && error.contains("snapshot restore"),
            "{error}"
        );
    }
}
