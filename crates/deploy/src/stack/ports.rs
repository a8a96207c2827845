//! Refuses published ports that another stack or a program of this machine has, before anything is changed.

use std::{
    io::ErrorKind,
    net::{IpAddr, Ipv4Addr, TcpListener, UdpSocket},
    time::Duration,
};

use anyhow::ensure;
use skep_api::{
    AddressPool, Event, Exposure, Protocol, Service, ServicePort, ServiceType,
    marks::ALLOW_PORTS,
    stack::{LOCALHOST, SERVICE, STACK},
};
use skep_client::{Context, errors::if_permitted, live};
use skep_deploy_plan::{Plan, stack::words::name_of};
use tokio::time::{Instant, sleep};

use super::{
    deploy::Deploy,
    inventory::{Item, POLL, selector},
    run_state::is_stopped,
    status,
};

/// The cluster and the node take a moment to close the port of a service that has just been stopped.
const RELEASE_DELAY: Duration = Duration::from_secs(2);

/// As under Compose, a taken port is an error. A dry run warns, and so does Swarm's form for a program of this machine.
pub(super) async fn check(deploy: &Deploy<'_>, wanted: &[Item], live: &[Item]) -> anyhow::Result<()> {
    let Deploy {
        ctx,
        stack,
        survey,
        options,
    } = *deploy;
    for item in wanted
        .iter()
        .filter(|item| !survey.site.opens_localhost && item.annotation(LOCALHOST).is_none())
    {
        if live
            .iter()
            .any(|old| old.id == item.id && old.annotation(LOCALHOST).is_some())
        {
            ctx.warn(format_args!(
                "{} is no longer at 127.0.0.1: only an administrator's deployment opens ports there",
                name_of(item)
            ));
        }
    }
    let new = closed_ports(wanted, live);
    // Compose's containers have their ports until they are adopted, and a grant takes a port from its program.
    let looks_here = survey.site.node.is_some() && survey.running().is_empty();
    let is_granted = live.iter().any(|old| old.annotation(ALLOW_PORTS).is_some());
    let (of_stacks, of_programs) = conflicts(ctx, stack, &new, looks_here).await?;
    let refuses_programs = survey.scope.is_compose && !is_granted;
    for (lines, is_error) in [(of_stacks, true), (of_programs, refuses_programs)] {
        ensure!(
            lines.is_empty() || !is_error || options.dry_run,
            "{}; nothing was changed",
            lines.join("\n")
        );
        lines.iter().for_each(|line| ctx.warn(line));
    }
    Ok(())
}

/// Fails if another stack has taken a port of the stopped ones among these services.
pub(super) async fn check_start(
    ctx: &Context,
    stack: &str,
    services: &[&status::Service],
) -> anyhow::Result<()> {
    let stopped = services.iter().filter(|service| is_stopped(&service.workload));
    let published = Vec::from_iter(stopped.flat_map(|service| service.published.iter().cloned()));
    let (lines, _) = conflicts(ctx, stack, &closed_ports(&published, &published), false).await?;
    ensure!(lines.is_empty(), "{}", lines.join("\n"));
    Ok(())
}

/// After an adoption, which has freed the project's own ports.
pub(super) fn warn_of_programs(deploy: &Deploy<'_>, plan: &Plan) {
    let wanted = Vec::from_iter(plan.steps.iter().filter_map(|step| step.written().cloned()));
    let live = Vec::from_iter(plan.steps.iter().filter_map(|step| step.old.clone()));
    for line in closed_ports(&wanted, &live)
        .into_iter()
        .filter_map(held_by_program)
    {
        deploy.ctx.warn(line);
    }
}

/// A port with the name of its service.
type Port<'a> = (&'a str, &'a ServicePort);

/// The wanted ports that the stack does not have open yet.
fn closed_ports<'a>(wanted: &'a [Item], live: &[Item]) -> Vec<Port<'a>> {
    let open = live
        .iter()
        .filter_map(load_balancer)
        .filter(|old| !old.status.load_balancer.ingress.is_empty());
    let open = Vec::from_iter(open.flat_map(|old| &old.spec.ports));
    let ports = wanted
        .iter()
        .filter_map(|item| Some((item.label(SERVICE)?, load_balancer(item)?)));
    let ports = ports.flat_map(|(name, service)| service.spec.ports.iter().map(move |port| (name, port)));
    ports
        .filter(|(_, port)| !open.iter().any(|held| is_same(held, port)))
        .collect()
}

/// A sentence for each port that another stack has, and for each that a program has, as far as the user may know.
async fn conflicts(
    ctx: &Context,
    stack: &str,
    ports: &[Port<'_>],
    looks_here: bool,
) -> anyhow::Result<(Vec<String>, Vec<String>)> {
    if ports.is_empty() {
        return Ok(Default::default());
    }
    // A pool gives each service an address of its own.
    let pools = if_permitted(live::list_as::<AddressPool>(ctx, "", "").await)?;
    let has_nodes_ports = pools.is_some_and(|pools| pools.is_empty());
    let deadline = Instant::now() + RELEASE_DELAY;
    loop {
        let mut others: Vec<Service> = Vec::new();
        if has_nodes_ports {
            others =
                if_permitted(live::list_as(ctx, "", &format!("{STACK}!={stack}")).await)?.unwrap_or_default();
        }
        let (mut of_stacks, mut of_programs) = (Vec::new(), Vec::new());
        for &port in ports {
            match held_by_service(port, &others) {
                Some(line) => of_stacks.push(line),
                None => of_programs.extend(
                    (looks_here && has_nodes_ports)
                        .then(|| held_by_program(port))
                        .flatten(),
                ),
            }
        }
        if of_stacks.is_empty() && of_programs.is_empty() || Instant::now() > deadline {
            return Ok((of_stacks, of_programs));
        }
        sleep(POLL * 3).await;
    }
}

fn held_by_service((name, port): Port<'_>, others: &[Service]) -> Option<String> {
    let has_it = |other: &&Service| {
        other.exposure() == Some(Exposure::Nodes) && other.spec.ports.iter().any(|held| is_same(held, port))
    };
    let meta = &others.iter().find(has_it)?.metadata;
    let holder = match meta.labels.get(STACK).zip(meta.labels.get(SERVICE)) {
        Some((stack, service)) => {
            format!("service {service} of stack {stack}: run `skep stack stop {stack} {service}`")
        }
        None => format!("the Service {} in {}: delete that", meta.name, meta.namespace),
    };
    Some(format!(
        "port {} of {name} is taken by {holder}, or publish another port",
        port.port
    ))
}

fn held_by_program((name, port): Port<'_>) -> Option<String> {
    is_in_use(Ipv4Addr::UNSPECIFIED.into(), port).then(|| {
        format!("port {} of this machine is in use, and may not lead to {name}: end its program, or publish another one", port.port)
    })
}

fn is_same(one: &ServicePort, other: &ServicePort) -> bool {
    (one.port, one.protocol) == (other.port, other.protocol)
}

/// A sentence for each published port of a stack that a program of this machine keeps. The node's event says that the program
/// has won, and a trial that it still listens.
///
/// # Errors
/// If the server refuses.
pub async fn port_conflicts(ctx: &Context, stack: &str) -> anyhow::Result<Vec<String>> {
    let mut conflicts = Vec::new();
    for Service {
        metadata,
        spec,
        status,
    } in live::list_as::<Service>(ctx, stack, &selector(stack)).await?
    {
        let addresses = || {
            status
                .load_balancer
                .ingress
                .iter()
                .filter_map(|entry| entry.ip.parse().ok())
        };
        for port in spec
            .ports
            .iter()
            .filter(|port| addresses().any(|address| is_in_use(address, port)))
        {
            let events = if_permitted(live::list_as::<Event>(ctx, stack, "").await)?.unwrap_or_default();
            let reports = |event: &Event| {
                event.reason == "MachinePortInUse" && event.involved_object.name == metadata.name
            };
            if events.iter().any(reports) {
                conflicts.push(format!(
                    "port {} leads to a program of this machine, not to service/{}: end that program, or publish another port",
                    port.port, metadata.name
                ));
            }
        }
    }
    Ok(conflicts)
}

fn load_balancer(item: &Item) -> Option<&Service> {
    item.get::<Service>()
        .filter(|service| service.spec.r#type == ServiceType::LoadBalancer)
}

fn is_in_use(address: IpAddr, port: &ServicePort) -> bool {
    let address = (address, u16::try_from(port.port).unwrap_or(0));
    let error = match port.protocol {
        Protocol::Tcp => TcpListener::bind(address).err(),
        Protocol::Udp => UdpSocket::bind(address).err(),
        Protocol::Sctp => None,
    };
    error.is_some_and(|error| error.kind() == ErrorKind::AddrInUse)
}
