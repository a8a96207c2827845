//! `skep port-forward`: forwards local TCP ports to a pod. Each connection is a stream of its own.

mod backend;
mod forwarder;
mod mapping;

use std::{
    io::ErrorKind,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    process::ExitCode,
    time::Duration,
};

use anyhow::Context as _;
use clap::Args;
use forwarder::Forwarder;
use futures::{StreamExt, TryStreamExt, stream};
use mapping::Mapping;
use skep_api::{Kind, duration};
use skep_client::{Context, ResourceId};
use tokio::net::TcpListener;
use tokio_stream::wrappers::TcpListenerStream;

use crate::{args, output};

/// The most concurrent connections; further ones wait. Half of the streams that a node serves.
const CONNECTIONS_MAX: usize = 128;

/// Arguments of `skep port-forward`.
#[derive(Args, Debug)]
#[command(after_help = "\
Examples:
  skep port-forward db-0 5432
  skep port-forward service/web 8080:http
  skep port-forward deployment/web :8080 9090

Runs until it is interrupted. When the pod is restarted or replaced, new connections go to its successor.")]
pub(crate) struct PortForwardArgs {
    /// POD or TYPE/NAME
    #[arg(value_name = "POD")]
    target: String,
    /// REMOTE, LOCAL:REMOTE, or :REMOTE for a free local port; REMOTE is a number or a port's name
    #[arg(required = true, value_name = "PORT")]
    ports: Vec<Mapping>,
    /// IP addresses to listen on, or localhost
    #[arg(long, value_delimiter = ',', default_value = "localhost")]
    address: Vec<String>,
    /// How long to wait for a running pod, at the start and for each connection
    #[arg(long, value_name = "DURATION", value_parser = duration::parse, default_value = "1m")]
    pod_running_timeout: Duration,
}

/// Forwards connections until the process is ended.
///
/// # Errors
/// If there is no such pod or port, a local port is taken, or the cluster cannot forward ports at all.
pub(crate) async fn run(args: PortForwardArgs, ctx: &Context) -> anyhow::Result<ExitCode> {
    let (kind, name) = args::parse_target(&args.target, Kind::Pod)?;
    let id = ResourceId::new(kind, ctx.namespace(), name);
    let forwarder = &Forwarder::new(ctx, id, args.pod_running_timeout).await?;
    let mut incoming = Vec::new();
    let mut lines = String::new();
    for Mapping { local, remote } in &args.ports {
        let ports = forwarder.backend().ports(remote)?;
        for listener in listen(&args.address, local.unwrap_or(ports.exposed)).await? {
            lines += &format!("Forwarding from {} -> {}\n", listener.local_addr()?, ports.of_pod);
            incoming.push(TcpListenerStream::new(listener).map_ok(move |socket| (socket, remote)));
        }
    }
    output::write(&lines)?;
    let connections =
        stream::select_all(incoming).map(|accepted| accepted.context("cannot accept a connection"));
    connections
        .try_for_each_concurrent(CONNECTIONS_MAX, |(socket, remote)| {
            forwarder.serve(socket, remote)
        })
        .await?;
    Ok(ExitCode::SUCCESS)
}

/// Listens on the same port of each address; 0 chooses a free one.
async fn listen(addresses: &[String], mut port: u16) -> anyhow::Result<Vec<TcpListener>> {
    let mut listeners = Vec::new();
    let is_given = port != 0;
    for text in addresses {
        let ip: IpAddr = match text.as_str() {
            "localhost" => Ipv4Addr::LOCALHOST.into(),
            text => text
                .parse()
                .with_context(|| format!("--address: `{text}` is neither an IP address nor localhost"))?,
        };
        let address = SocketAddr::new(ip, port);
        let listener = TcpListener::bind(address)
            .await
            .with_context(|| format!("cannot listen on {address}"))?;
        port = listener.local_addr()?.port();
        listeners.push(listener);
        if text == "localhost" {
            match TcpListener::bind((Ipv6Addr::LOCALHOST, port)).await {
                // Clients of `localhost` would reach another program.
                Err(error) if is_given && error.kind() == ErrorKind::AddrInUse => {
                    return Err(error).context(format!("cannot listen on [::1]:{port}"));
                }
                // The machine may have no IPv6.
                bound => listeners.extend(bound),
            }
        }
    }
    Ok(listeners)
}
