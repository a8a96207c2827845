//! Switches a cluster between IPv4, dual-stack and IPv6.

use anyhow::{bail, ensure};
use skep_api::{
    IpFamily, Ipv6Prefix, Node, ObjectKey, Pod, PrimaryFamily, Service, ServiceType,
    tunnels::{Tunnels, is_awaited},
    well_known::POD_NETWORK,
};
use skep_client::{Context, reads};
use tokio::time::{Instant, sleep};

use super::setting::{self, POLL_INTERVAL, TIMEOUT, check_releases, check_since, problems};

/// The most Services or nodes that a message names.
const NAMED_MAX: usize = 5;

/// The first release whose servers and agents can do without IPv4.
const ONLY_SINCE: (u32, u32) = (0, 10);

/// The cluster's IP families.
#[derive(Clone, Copy, Debug, Default)]
pub struct Families {
    /// The prefix of pods and Services; `None` without IPv6.
    pub prefix: Option<Ipv6Prefix>,
    /// True if pods and Services have no IPv4.
    pub is_only: bool,
}

/// Makes the cluster dual-stack; by default with a random unique local prefix.
///
/// # Errors
/// If a machine cannot follow, or the server cannot be reached or refuses.
pub async fn enable_dual_stack(ctx: &Context, prefix: Option<Ipv6Prefix>) -> anyhow::Result<()> {
    setting::check_permission(ctx).await?;
    switch_on(ctx, prefix).await?;
    set_primary(ctx, IpFamily::IPv4).await
}

/// Gives pods and Services IPv6 alone; the cluster must not have any yet.
///
/// # Errors
/// If a machine cannot follow, or the server cannot be reached or refuses.
pub async fn enable_single_stack(ctx: &Context, prefix: Option<Ipv6Prefix>) -> anyhow::Result<()> {
    setting::check_permission(ctx).await?;
    let (families, nodes) = read(ctx).await?;
    if !families.is_only {
        check_since(ctx, &nodes, ONLY_SINCE).await?;
        check_no_pods(ctx).await?;
        check_no_services(
            ctx,
            IpFamily::IPv4,
            "delete them, and create them again afterwards",
        )
        .await?;
    }
    switch_on(ctx, prefix).await?;
    set_primary(ctx, IpFamily::IPv6).await
}

/// Takes the IPv6 addresses from all pods.
///
/// # Errors
/// If a machine cannot follow, or the server cannot be reached or refuses.
pub async fn disable(ctx: &Context) -> anyhow::Result<()> {
    setting::check_permission(ctx).await?;
    switch_off(ctx).await
}

/// The cluster's families, and a line for each node that cannot have IPv6.
///
/// # Errors
/// If the server cannot be reached or refuses.
pub async fn status(ctx: &Context) -> anyhow::Result<(Families, Vec<String>)> {
    let (families, nodes) = read(ctx).await?;
    Ok((families, obstacles(&nodes)))
}

async fn switch_on(ctx: &Context, requested: Option<Ipv6Prefix>) -> anyhow::Result<()> {
    let (families, nodes) = read(ctx).await?;
    if let Some(present) = families.prefix {
        ensure!(
            requested.is_none_or(|requested| requested == present),
            "the cluster has the prefix {present}: run `skep ipv6 off` first"
        );
        return wait(ctx).await.map(drop);
    }
    let has_engine_network = |node: &Node| node.metadata.annotations.contains_key(POD_NETWORK);
    ensure!(
        nodes.is_empty() || !nodes.iter().all(has_engine_network),
        "all nodes have --pod-network engine, which has IPv4 only"
    );
    check_releases(ctx, &nodes, "IPv6").await?;
    let mut found = obstacles(&nodes);
    if found.is_empty() {
        let prefix = requested.unwrap_or_else(|| Ipv6Prefix::unique_local(rand::random()));
        setting::set(ctx, Ipv6Prefix::ANNOTATION, Some(prefix.to_string())).await?;
        // Some obstacles show only with the prefix.
        found = wait(ctx).await?;
        if !found.is_empty() {
            switch_off(ctx).await?;
        }
    }
    ensure!(found.is_empty(), "IPv6 stays off\n{}", found.join("\n"));
    Ok(())
}

async fn switch_off(ctx: &Context) -> anyhow::Result<()> {
    let remedy = "delete them, or set their ipFamilyPolicy to SingleStack if IPv4 is their first family";
    check_no_services(ctx, IpFamily::IPv6, remedy).await?;
    set_primary(ctx, IpFamily::IPv4).await?;
    setting::set(ctx, Ipv6Prefix::ANNOTATION, None).await?;
    wait(ctx).await.map(drop)
}

/// Takes IPv4 from a cluster with IPv6, or gives it back.
async fn set_primary(ctx: &Context, family: IpFamily) -> anyhow::Result<()> {
    let (families, nodes) = read(ctx).await?;
    let is_only = family == IpFamily::IPv6;
    if families.is_only == is_only {
        return Ok(());
    }
    let found = obstacles(&nodes);
    ensure!(
        !is_only || found.is_empty(),
        "the cluster keeps IPv4\n{}",
        found.join("\n")
    );
    check_no_pods(ctx).await?;
    setting::set(ctx, PrimaryFamily::ANNOTATION, is_only.then(|| true.to_string())).await?;
    wait(ctx).await?;
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let services: Vec<Service> = reads::list(ctx).await?;
        if services
            .iter()
            .any(|service| service.is_api() && service.families() == [family])
        {
            return Ok(());
        }
        ensure!(
            Instant::now() < deadline,
            "the Service kubernetes has not followed: delete it, and a server creates it again"
        );
        sleep(POLL_INTERVAL).await;
    }
}

/// A running pod cannot change its first address, its name server and its variables.
async fn check_no_pods(ctx: &Context) -> anyhow::Result<()> {
    let pods: Vec<Pod> = reads::list(ctx).await?;
    let running = pods
        .iter()
        .filter(|pod| !pod.is_terminal() && !pod.spec.node_name.is_empty());
    let names = named(running.map(|pod| pod.metadata.key()));
    ensure!(
        names.is_empty(),
        "pods are running, such as {names}, and their first address cannot change: delete them or scale them to 0"
    );
    Ok(())
}

async fn check_no_services(ctx: &Context, family: IpFamily, remedy: &str) -> anyhow::Result<()> {
    let services: Vec<Service> = reads::list(ctx).await?;
    let is_blocking = |service: &&Service| {
        let is_standard =
            service.is_api() || service.metadata.key() == ObjectKey::new("kube-system", "kube-dns");
        // Servers replace their own, and those without addresses and pods have both families in any cluster.
        let follows = is_standard && service.spec.r#type == ServiceType::ClusterIP || service.is_headless();
        let has_addresses = service.spec.r#type != ServiceType::ExternalName;
        has_addresses
            && service.families().contains(&family)
            && !(follows && service.spec.selector.is_empty())
    };
    if services.iter().filter(is_blocking).any(Service::is_api) {
        bail!("the API has an address of {family:?}: run `skep api-address none` first");
    }
    let names = named(
        services
            .iter()
            .filter(is_blocking)
            .map(|service| service.metadata.key()),
    );
    ensure!(
        names.is_empty(),
        "Services have {family:?}, such as {names}: {remedy}"
    );
    Ok(())
}

fn named(keys: impl Iterator<Item = ObjectKey>) -> String {
    Vec::from_iter(keys.take(NAMED_MAX).map(|key| key.to_string())).join(", ")
}

/// Waits until each node has followed the setting, and returns what keeps some from IPv6.
async fn wait(ctx: &Context) -> anyhow::Result<Vec<String>> {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let (families, nodes) = read(ctx).await?;
        let wanted = families.prefix.map_or_default(|prefix| prefix.to_string());
        let is_behind = |node: &&Node| {
            let report = Tunnels::of(node).unwrap_or_default();
            is_awaited(node) && (report.ipv6 != wanted || report.ipv6_only != families.is_only)
        };
        let behind = nodes.iter().filter(is_behind).take(NAMED_MAX);
        let behind = Vec::from_iter(behind.map(|node| node.metadata.name.as_str()));
        if behind.is_empty() {
            return Ok(obstacles(&nodes));
        }
        if Instant::now() >= deadline {
            bail!(
                "still waiting for {}; the change goes on once these nodes follow",
                behind.join(", ")
            );
        }
        sleep(POLL_INTERVAL).await;
    }
}

fn obstacles(nodes: &[Node]) -> Vec<String> {
    problems(nodes.iter().filter(|node| is_awaited(node)), |report| {
        report.no_ipv6
    })
}

async fn read(ctx: &Context) -> anyhow::Result<(Families, Vec<Node>)> {
    let (namespace, nodes) = setting::read(ctx).await?;
    let families = Families {
        prefix: Ipv6Prefix::of(Some(&namespace)),
        is_only: PrimaryFamily::of(Some(&namespace)).is_ipv6(),
    };
    Ok((families, nodes))
}
