//! Finds the networks and paths of the nodes that a stack has, or can have.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use skep_api::marks::ENGINE_POD_NAMESPACE;
use skep_api::{
    PodSecurityConfiguration, SecurityLevel, Service,
    stack::{ALLOW_NETWORKS, NetworkOptions, STACK},
};
use skep_client::{Context, Header, errors::if_permitted, live, reads};
use skep_deploy_compose::{ExistingNetwork, ExistingWorkload, MOUNTED_FILES, Surroundings};

use super::{
    docker,
    former::{Former, Undo},
    inventory::{self, Item},
};

const ENFORCE: &str = "pod-security.kubernetes.io/enforce";

/// The part that the cluster knows.
pub(super) async fn of_cluster(
    ctx: &Context,
    stack: &str,
    namespace: &Value,
    workloads: &[Item],
    is_administrator: bool,
) -> anyhow::Result<Surroundings> {
    let selector = inventory::selector(stack);
    let (services, defaults) = tokio::join!(
        live::list_as::<Service>(ctx, stack, &selector),
        reads::list::<PodSecurityConfiguration>(ctx)
    );
    let defaults = if_permitted(defaults)?
        .and_then(|mut all| all.pop())
        .unwrap_or_default()
        .spec;
    let level = namespace["metadata"]["labels"][ENFORCE]
        .as_str()
        .and_then(|level| level.parse().ok());
    let granted = Header::of(namespace)
        .annotation(ALLOW_NETWORKS)
        .unwrap_or_default();
    let granted: BTreeSet<String> = granted.split(',').map(|name| name.trim().to_owned()).collect();
    let networks_of = |service: &Service| {
        (
            service.metadata.name.clone(),
            service.stack_networks().map(str::to_owned).collect(),
        )
    };
    Ok(Surroundings {
        allowed_networks: Some(granted).filter(|granted| !is_administrator && !granted.contains("*")),
        named_on: services?.iter().map(networks_of).collect(),
        workloads: workloads.iter().filter_map(workload).collect(),
        forbids_host_paths: level.unwrap_or(defaults.enforce) > SecurityLevel::Privileged
            && !defaults
                .exemptions
                .namespaces
                .iter()
                .any(|exempt| exempt == stack),
        ..Surroundings::default()
    })
}

fn workload(item: &Item) -> Option<(String, ExistingWorkload)> {
    let template = item.template()?;
    let networks = NetworkOptions::of(&template.metadata).ok()?.engine_networks;
    let paths = template.spec.volumes.iter().flat_map(|volume| &volume.host_path);
    let workload = ExistingWorkload {
        networks: networks.into_iter().map(|network| network.name).collect(),
        has_copies: template
            .spec
            .volumes
            .iter()
            .any(|volume| volume.secret.is_some() || volume.config_map.is_some()),
        mounted_files: template.metadata.annotations.get(MOUNTED_FILES).cloned(),
        paths: paths.map(|source| source.path.clone()).collect(),
    };
    Some((item.id.name.clone(), workload))
}

/// The local engine's networks, with the running containers that stay on them when `former` has been adopted.
pub(super) async fn engine_networks(
    stack: &str,
    former: &[Former],
) -> anyhow::Result<BTreeMap<String, ExistingNetwork>> {
    let [service, namespace] = ["com.docker.swarm.service.id", ENGINE_POD_NAMESPACE].map(label_column);
    let columns = [
        "--format={{.ID}}",
        &service,
        &namespace,
        "{{.Names}}|{{.Networks}}",
    ]
    .join("|");
    let running = ["container", "ls", "--no-trunc", &columns];
    let (networks, containers) = tokio::try_join!(
        docker::run(&["network", "ls", "--format={{.Scope}} {{.Name}}"]),
        docker::run(&running)
    )?;
    let mut found = BTreeMap::new();
    for (scope, name) in networks.lines().filter_map(|line| line.split_once(' ')) {
        found.insert(
            name.to_owned(),
            ExistingNetwork {
                is_local: scope == "local",
                neighbours: BTreeSet::new(),
            },
        );
    }
    let adopted: BTreeSet<&str> = former
        .iter()
        .flat_map(|former| &former.undo)
        .map(|(Undo::Container { id, .. } | Undo::Service { id })| id.as_str())
        .collect();
    for line in containers.lines() {
        let [id, service, namespace, name, joined] = Vec::from_iter(line.split('|'))[..] else {
            continue;
        };
        if adopted.contains(id) || adopted.contains(service) || namespace == stack {
            continue;
        }
        for network in joined.split(',') {
            if let Some(network) = found.get_mut(network) {
                network.neighbours.insert(name.to_owned());
            }
        }
    }
    Ok(found)
}

/// Removes the networks that an agent has created in the local engine for these workloads, which have ended.
pub(super) async fn remove_networks(ctx: &Context, stack: &str, removed: &[Item]) -> anyhow::Result<()> {
    let options = removed
        .iter()
        .filter_map(|item| NetworkOptions::of(&item.template()?.metadata).ok());
    let own = options
        .flat_map(|options| options.engine_networks)
        .filter(|network| network.labels.contains_key(STACK));
    let names: BTreeSet<String> = own.map(|network| network.name).collect();
    for name in names {
        if remove_network(stack, &name).await.unwrap_or(false) {
            ctx.print(&format!("network {name} deleted\n"))?;
        } else {
            ctx.print(&format!(
                "network {name} kept: once it is unused, `docker network rm` on its node removes it\n"
            ))?;
        }
    }
    Ok(())
}

/// False if the network is not the stack's, or has a container, which could not start again without it.
async fn remove_network(stack: &str, name: &str) -> anyhow::Result<bool> {
    let own = docker::run(&[
        "network",
        "ls",
        "--format={{.Name}}",
        &format!("--filter=label={STACK}={stack}"),
    ])
    .await?;
    let users = docker::run(&[
        "container",
        "ls",
        "--all",
        &format!("--format=in {}", label_column(ENGINE_POD_NAMESPACE)),
        &format!("--filter=network={name}"),
    ])
    .await?;
    let is_unused = own.lines().any(|own| own == name)
        && users.lines().all(|user| user.strip_prefix("in ") == Some(stack));
    if is_unused {
        docker::run(&["network", "rm", "--", name]).await?;
    }
    Ok(is_unused)
}

/// A label in the template of `docker container ls`.
fn label_column(key: &str) -> String {
    format!(r#"{{{{.Label "{key}"}}}}"#)
}
