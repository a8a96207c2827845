//! One address that leads to any server, as that of a load balancer for the Service `kubernetes`.

use std::{
    collections::BTreeSet,
    io,
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use anyhow::{bail, ensure};
use serde_json::json;
use skep_api::{AddressPool, Cidr, Kind, Node, Service};
use skep_client::{
    Context, LocalNetwork, ResourceId, live, local_networks,
    members::{list, remember},
    reads, writes,
};
use skep_proto::{DeleteRequest, ListMembersResponse, MemberInfo, Validation};
use tokio::{
    net::TcpStream,
    time::{Instant, sleep, timeout},
};

/// The pool for an address that no other pool has.
const POOL: &str = "skep-api";

/// Timeout for the Service to get or lose its address.
const TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// How long a machine on the link may take to answer a connection.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a node may go on answering for an address that it has just lost.
const WITHDRAWAL: Duration = Duration::from_secs(3);
const HTTPS_PORT: u16 = 443;

/// Sets or removes the address, waits for the servers, and updates the client's config. Returns the servers with the address.
///
/// # Errors
/// If the address is in use, or the server cannot be reached or refuses.
pub async fn set(ctx: &Context, wanted: Option<IpAddr>) -> anyhow::Result<ListMembersResponse> {
    let pool = ResourceId::new(Kind::AddressPool, "", POOL);
    let before = list(ctx).await?;
    let spec = match wanted {
        Some(address) => {
            let nodes = reads::list::<Node>(ctx).await?;
            check_unused(address, &nodes, &before.members)?;
            check_link(ctx, address, &nodes, &local_networks())?;
            provide(ctx, address, &pool).await?;
            json!({ "type": "LoadBalancer", "loadBalancerIP": address, "allocateLoadBalancerNodePorts": false })
        }
        None => {
            json!({ "type": "ClusterIP", "loadBalancerIP": null, "loadBalancerClass": null, "allocateLoadBalancerNodePorts": null, "externalTrafficPolicy": null })
        }
    };
    // The address is about to go, and this command may be using it.
    let direct = ListMembersResponse {
        api_address: String::new(),
        ..before
    };
    remember(ctx, &direct)?;
    let ctx = &ctx.reloaded()?;
    let key = Service::api_key();
    let service = ResourceId::new(Kind::Service, &key.namespace, key.name);
    live::merge(ctx, &service, "", json!({ "spec": spec })).await?;
    let listed = wait_for(ctx, wanted).await?;
    if wanted.is_none() {
        let request = DeleteRequest {
            r#ref: Some(pool.to_ref()),
            ..DeleteRequest::default()
        };
        writes::delete_if_present(ctx, request).await?;
    } else if is_reached(listed.api_address.parse()?).await {
        // The config's first server stays the first while it is listed.
        ctx.remember_servers(vec![format!("https://{}", listed.api_address)])?;
        remember(&ctx.reloaded()?, &listed)?;
    } else {
        ctx.warn(
            "this machine does not reach the address, so its config keeps its server; if the address is wrong, run \
             `skep api-address none`",
        );
    }
    Ok(listed)
}

/// An announced address takes the traffic of whoever else has it.
fn check_unused(address: IpAddr, nodes: &[Node], members: &[MemberInfo]) -> anyhow::Result<()> {
    for node in nodes {
        let mut addresses = node.status.addresses.iter();
        ensure!(
            !addresses.any(|one| one.address.parse() == Ok(address)),
            "{address} is the address of node {}: choose one that no machine has",
            node.metadata.name
        );
    }
    for member in members {
        ensure!(
            !member
                .address
                .parse::<SocketAddr>()
                .is_ok_and(|own| own.ip() == address),
            "{address} is the address of server {}: choose one that no machine has",
            member.name
        );
        for (flag, value) in &member.settings {
            ensure!(
                !value.parse::<Cidr>().is_ok_and(|range| range.contains(address)),
                "{address} is within --{flag} {value}: choose an unused address of the nodes' network"
            );
        }
    }
    Ok(())
}

/// The announced addresses of pools that are outside this machine's networks, as after the site was renumbered, each with the nodes'
/// network. Empty if this machine is not in that network, or if the pools or nodes cannot be listed.
pub async fn stranded(ctx: &Context) -> Vec<(IpAddr, Cidr)> {
    if reads::list::<AddressPool>(ctx)
        .await
        .unwrap_or_default()
        .is_empty()
    {
        return Vec::new();
    }
    let nodes = reads::list::<Node>(ctx).await.unwrap_or_default();
    let own = local_networks();
    let Some(link) = link_of(&nodes, &own) else {
        return Vec::new();
    };
    let announced = nodes
        .iter()
        .filter(|node| node.is_ready())
        .flat_map(|node| &node.status.load_balancer_ips);
    let mut addresses = BTreeSet::from_iter(announced.filter_map(|text| text.parse::<IpAddr>().ok()));
    addresses.retain(|address| is_outside(*address, &own));
    addresses.into_iter().map(|address| (address, link)).collect()
}

/// The first of this machine's networks that has a node.
fn link_of(nodes: &[Node], own: &[LocalNetwork]) -> Option<Cidr> {
    let addresses = nodes.iter().flat_map(|node| &node.status.addresses);
    let addresses = Vec::from_iter(addresses.filter_map(|one| one.address.parse::<IpAddr>().ok()));
    let has_nodes = |block: &Cidr| block.prefix < 31 && addresses.iter().any(|one| block.contains(*one));
    own.iter().map(|network| network.block).find(has_nodes)
}

/// Only this machine's IPv4 networks are known.
fn is_outside(address: IpAddr, own: &[LocalNetwork]) -> bool {
    address.is_ipv4() && !own.iter().any(|network| network.block.contains(address))
}

/// Judges the address by this machine's networks, if the nodes are in one of them.
fn check_link(ctx: &Context, address: IpAddr, nodes: &[Node], own: &[LocalNetwork]) -> anyhow::Result<()> {
    let Some(link) = link_of(nodes, own).filter(|_| address.is_ipv4()) else {
        return Ok(());
    };
    ensure!(
        link.index_of(address)
            .is_none_or(|place| 0 < place && place < link.blocks(32) - 1),
        "{address} is the network or broadcast address of {link}: choose one between them that no machine has"
    );
    if is_outside(address, own) {
        ctx.warn(format!(
            "{address} is outside the nodes' network {link}: other machines need a route for it to that link"
        ));
    }
    Ok(())
}

/// True if some machine accepts or refuses connections at the address. One whose firewall drops them is not found.
async fn is_answered(address: IpAddr) -> bool {
    let end = Instant::now() + WITHDRAWAL;
    while Instant::now() < end {
        if !matches!(
            connect((address, HTTPS_PORT).into()).await,
            Ok(()) | Err(io::ErrorKind::ConnectionRefused)
        ) {
            return false;
        }
        sleep(POLL_INTERVAL).await;
    }
    true
}

/// Waits until a connection to the address succeeds.
async fn is_reached(address: SocketAddr) -> bool {
    let tries = async {
        while connect(address).await.is_err() {
            sleep(POLL_INTERVAL).await;
        }
    };
    timeout(TIMEOUT, tries).await.is_ok()
}

async fn connect(address: SocketAddr) -> Result<(), io::ErrorKind> {
    let connected = timeout(ANSWER_TIMEOUT, TcpStream::connect(address)).await;
    let connected = connected.map_err(|_| io::ErrorKind::TimedOut)?;
    connected.map(drop).map_err(|error| error.kind())
}

/// Makes sure that a pool has the address.
async fn provide(ctx: &Context, address: IpAddr, own: &ResourceId) -> anyhow::Result<()> {
    let key = Service::api_key();
    let service: Service =
        live::get_as(ctx, &ResourceId::new(Kind::Service, &key.namespace, key.name)).await?;
    let family = service.families()[0];
    ensure!(
        family.has(address),
        "the API's Service has {family:?}: choose an address of that family; it has IPv6 after `skep ipv6 only`"
    );
    let pools = reads::list::<AddressPool>(ctx).await?;
    if pools.iter().any(|pool| pool.spec.contains(address)) {
        return Ok(());
    }
    ensure!(
        !is_answered(address).await,
        "a machine answers at {address}: choose an address that none has; if it is free all the same, add it to an AddressPool first"
    );
    let spec = json!({ "addresses": [address], "autoAssign": false });
    if pools.iter().any(|pool| pool.metadata.name == POOL) {
        return live::merge(ctx, own, "", json!({ "spec": spec })).await.map(drop);
    }
    let kind = Kind::AddressPool;
    let pool = json!({ "apiVersion": kind.api_version(), "kind": kind.as_str(), "metadata": { "name": POOL }, "spec": spec });
    let options = writes::write_options(Validation::Strict, false);
    writes::create(ctx, pool, options).await.map(drop)
}

async fn wait_for(ctx: &Context, wanted: Option<IpAddr>) -> anyhow::Result<ListMembersResponse> {
    let deadline = Instant::now() + TIMEOUT;
    while Instant::now() < deadline {
        let listed = list(ctx).await?;
        let address = listed.api_address.parse::<SocketAddr>().ok();
        // Clients refuse a server at this address until its certificate has it.
        let mut certified = listed
            .members
            .iter()
            .filter_map(|member| member.certified_api_address.as_ref());
        if address.map(|address| address.ip()) == wanted && certified.all(|one| *one == listed.api_address) {
            return Ok(listed);
        }
        sleep(POLL_INTERVAL).await;
    }
    bail!("the address has not changed: `skep describe service kubernetes -n default` says why")
}
